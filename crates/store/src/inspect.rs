//! Finds out what a database has: its tables, privileges and history.

pub(crate) mod introspection;
pub mod readiness;
pub mod record_checks;
pub mod service_history;
