//! Everything between a wish and a change: the plan, its approval, the log of actions and its hash chain.
//!
//! Only [`plan`] makes an `Armed`, and the store changes a record for nothing else.

pub mod acknowledgement;
pub mod action;
mod application;
pub mod approval;
pub mod chain;
pub mod log;
pub mod plan;
pub mod plan_line;
pub mod record_facts;
#[cfg(any(test, feature = "samples"))]
pub mod samples;
pub mod saved_plan;
pub mod server;
