//! Keeps the picture of a database current, for the console and for `check`.

pub(crate) mod acknowledged_violations;
pub mod background_lookups;
pub mod changes;
mod exported_findings;
pub mod observer;
pub mod open_violations;
pub mod poller;
pub mod responses;
pub mod rule_checker;
pub(crate) mod screen_details;
pub mod sources;
