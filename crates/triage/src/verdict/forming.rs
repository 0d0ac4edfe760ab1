//! Forms the purchases of a case, and gives each to the balance with its doubts.

pub(super) mod by_purchase;
pub(super) mod charge_state;
pub(super) mod doubts;
pub(super) mod events;
pub(super) mod grouping;
pub(super) mod instalments;
pub(super) mod merge_rows;
pub(super) mod names;
mod order_scopes;
pub(super) mod owners;
pub(super) mod purchase;
pub(super) mod report;
pub(super) mod report_evidence;
pub(super) mod selection;
mod settlement;
mod webhooks;
