//! Reads the state of all payments: polls, full lists and background work.

pub mod background;
pub(crate) mod backlog;
pub(crate) mod poll;
pub(crate) mod recent_payments;
pub mod rule_queries;
pub(crate) mod set_aside;
pub(crate) mod traffic;
