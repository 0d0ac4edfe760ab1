//! The safeguards between a request and a change: the plan, its approval, and the audit log with
//! its hash chain.
//!
//! Only [`plan`] creates an `Armed`, and the store changes no record without one.

pub mod acknowledgement;
pub mod action;
mod application;
pub mod approval;
pub mod chain;
pub mod log;
pub mod payment_state;
pub mod plan;
pub mod plan_line;
pub mod record_history;
#[cfg(any(test, feature = "samples"))]
pub mod samples;
pub mod saved_plan;
pub mod server;
