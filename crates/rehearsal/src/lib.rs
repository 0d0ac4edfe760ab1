//! Rehearses a resume on payments that the service has finished itself, whose right outcome is known.
//!
//! It answers two questions apart: whether `[finish]` writes the rows that the service wrote, and whether a payment is
//! found without its charge's id. Many providers can be asked only by that id, and their payments can still be resumed.
//!
//! The crate is pure. The store reads a [`history::PaymentHistorySample`] and evaluates `[finish]`, the engine
//! makes the lookups, and this crate compares both with what the service did:
//!
//! - [`crash`] hides what a crash would have lost, and [`look_up`] judges the lookup and the recovery table;
//! - [`changes`] finds the columns that the service sets when it finishes, and [`writes`] compares `[finish]` with them;
//! - [`footprint`] finds the other tables that the service writes, which [`writes`] compares too;
//! - [`report`] counts the results, and [`summary`] is what is kept of them.
//!
//! Before all that, [`comparison`] sets the mapping itself beside the provider's charges.

pub mod changes;
pub mod comparison;
pub mod crash;
mod example;
pub mod footprint;
pub mod history;
pub mod look_up;
pub mod paid_orders;
pub mod paid_statuses;
pub mod report;
pub mod resend;
pub mod summary;
pub mod value;
pub mod writes;
