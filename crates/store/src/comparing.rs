//! The stored side of reconciliation: the rows to compare, its progress, open items and settlement reports.

pub(crate) mod choices;
pub(crate) mod live;
pub(crate) mod live_state;
pub mod sample;
pub mod settlement;
pub mod stored_items;
