//! Reads and writes the audit log, and what rests on it.

pub(crate) mod approvals;
pub mod chain;
pub mod contradictions;
pub(crate) mod documents;
pub(crate) mod history;
