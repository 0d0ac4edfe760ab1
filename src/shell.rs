//! The terminal side of the console: input, signals, the event loop, exports and recordings.
//!
//! It holds no rule about payments. It passes the console's effects to the engine, and returns the
//! results as messages.

pub mod act;
pub mod document;
pub mod export;
#[cfg(debug_assertions)]
mod fault;
pub(crate) mod group;
pub mod input;
pub mod open;
pub mod poll;
pub mod recording;
pub mod refund_sheet;
pub mod replay;
pub mod report;
pub mod run;
pub mod signals;
pub mod terminal;
