//! The rules about money. This crate does no IO and reads no clock: the time is passed in as a value.
//!
//! The modules are listed from the plainest to the one that decides last. Each uses only those above it, which a test
//! checks.

// Values
pub mod ids;
pub mod money;
pub mod time;

// Small types that are built from those
pub mod answer;
pub mod cause;
pub mod command_line;
pub mod environment;
pub mod finding;
pub mod fingerprint;
pub mod links;
pub mod names;
pub mod payment;
pub mod query;
pub mod refusal;
pub mod resume;
pub mod spelling;
pub mod timeline;
pub mod undecided;

// What a team configures, and how it writes the values
pub mod setting;

pub mod policy;

// What the provider shows
pub mod evidence;

pub mod calibration;

// What the mapping says, and what our rows show
pub mod terms;

pub mod record;

// How the team's application finishes a payment
pub mod application;

// The decisions
pub mod balance;

pub mod pool;

pub mod recovery;

pub mod next_step;

#[cfg(any(test, feature = "samples"))]
pub mod samples;
