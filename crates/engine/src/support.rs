//! Answers questions about customers: their purchases, their charges and the refunds that they are owed.

pub mod customer_search;
pub mod find_charge;
pub mod inquiry;
pub mod payer;
mod payers_charges;
pub mod refunds;
