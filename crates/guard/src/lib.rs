//! The safeguards between a request and a change: the plan, its approval, and the audit log with
//! its hash chain.
//!
//! Only [`plan`] creates an `Armed`, and the store changes no record without one.
//!
//! A new guarded action needs its variant in `action.rs`, its plan in `plan/draw.rs`, its key in the console's key map, its
//! step in `queries/install/evidence.sql` and its line in `crates/mapping/src/calls.rs`. The tests' `database_watch/witness.rs`
//! says what it may change.

pub mod acknowledgement;
pub mod action;
pub mod advice;
mod application;
pub mod approval;
pub mod chain;
pub mod log;
pub mod plan;
pub mod plan_line;
pub mod record_history;
#[cfg(any(test, feature = "samples"))]
pub mod samples;
pub mod saved_plan;
pub mod server;
pub mod standing;
pub mod uncharged;
mod underway;
