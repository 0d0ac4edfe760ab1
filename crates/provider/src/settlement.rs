//! Reads the settlement reports of payment providers.

pub mod batch;
pub mod format;
pub mod line;
pub mod report;
