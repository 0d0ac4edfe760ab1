//! Snapshots of a payment database, and the alarms and causes that are derived from them.
//!
//! The console and `unstuck check` share this crate, so both report the same facts in the same
//! words. It does no IO and reads no clock.

pub mod alarm;
pub mod approvals;
pub mod backlog;
pub mod cause;
pub mod checking;
pub mod combined;
mod corrections;
pub mod document;
pub mod incident;
pub mod locks;
pub mod outcomes;
pub mod plans;
pub mod rates;
pub mod readiness;
pub mod remark;
pub mod report;
pub mod responses;
pub mod route;
pub mod situation;
pub mod snapshot;
mod stated;
pub mod store_error;
pub mod survey;
pub mod traffic;
pub mod trend;
pub mod work;

/// Joins words as in `a, b and c`.
fn join_with_and<S: std::borrow::Borrow<str>>(words: &[S]) -> String {
    match words {
        [] | [_] => words.concat(),
        [others @ .., last] => format!("{} and {}", others.join(", "), last.borrow()),
    }
}
