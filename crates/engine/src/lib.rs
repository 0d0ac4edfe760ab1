//! Everything that reads from or writes to a database or a provider, without any user interface.
//!
//! The console and the commands are two front ends of this crate. It owns the clock, and it reports
//! through its own result and event types.

pub mod account;
mod acknowledged_violations;
pub mod ask_provider;
pub mod background_lookups;
pub mod batches;
pub mod calibration;
pub mod changes;
pub mod clock;
pub mod customer_search;
pub mod executor;
#[cfg(debug_assertions)]
mod fault;
pub mod find_charge;
mod finish_command;
pub mod group;
pub mod inquiry;
pub mod item_storage;
pub mod live;
pub mod lookup;
mod missed_event;
pub mod observer;
pub mod open_violations;
mod other_purchases;
mod paid_siblings;
pub mod payer;
pub mod poller;
pub mod readiness;
pub mod refunds;
pub mod rehearse;
pub mod report;
pub mod resend;
pub mod responses;
pub mod rowless;
mod screen_details;
pub mod session;
pub mod sources;
pub mod worker;
