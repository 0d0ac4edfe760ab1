//! Everything that reads from or writes to a database or a provider, without any user interface.
//!
//! The console and the commands are two front ends of this crate. It owns the clock, and it reports
//! through its own result and event types.

pub mod act;
pub mod batches;
pub mod clock;
#[cfg(debug_assertions)]
mod fault;
pub mod group;
pub mod live;
pub mod lookup;
pub mod readiness;
pub mod rehearse;
pub mod report;
pub mod service_store;
pub mod support;
pub mod watch;
