//! Everything that reads from or writes to a database or a provider, without any user interface.
//!
//! The console and the commands are two front ends of this crate. It owns the clock, and it reports
//! through its own result and event types. Each module uses only those that are listed above it.

// Plumbing
pub mod batches;
pub mod clock;
#[cfg(debug_assertions)]
mod fault;

// One database
pub mod service_store;

// What is kept between runs
pub mod item_storage;

// The list of charges
pub mod charges;

// One account at a provider
pub mod account;

// Long periods of that list
mod stretches;

// Comparisons and lookups
pub mod live;
pub mod lookup;

// Tickets and polls
pub mod support;
pub mod watch;

// Changes
pub mod act;
pub mod group;

// Rehearsals
pub mod rehearse;

// What is concluded from all of these
pub mod readiness;
pub mod report;
