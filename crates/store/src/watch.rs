//! Reads the state of all payments: full lists, rules and background work.

pub mod background;
pub(crate) mod backlog;
pub(crate) mod recent_payments;
pub mod rule_queries;
pub(crate) mod set_aside;
pub(crate) mod traffic;
