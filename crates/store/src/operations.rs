//! Reads single operations and purchases, and searches for them.

pub mod attribution;
pub(crate) mod case;
pub mod key_senders;
pub mod known_ids;
pub mod names;
pub(crate) mod other_purchases;
pub(crate) mod record_history;
pub mod reported_charges;
mod rules_of_record;
pub(crate) mod search;
pub mod statements;
