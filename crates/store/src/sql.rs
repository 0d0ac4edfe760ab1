//! Sends statements within a deadline, and interprets their errors.

pub(crate) mod batch;
pub(crate) mod citus;
pub(crate) mod error;
pub(crate) mod operator_role;
pub mod reading;
pub(crate) mod working_set;

pub use error::quote_identifier;
