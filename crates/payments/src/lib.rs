//! The payment domain: ids, money, time, records, evidence, policy and the recovery table.
//!
//! This crate does no I/O and reads no clock; the current time is passed in as a value.

pub mod answer;
pub mod application;
pub mod balance;
pub mod calibration;
pub mod command_line;
pub mod environment;
pub mod evidence;
pub mod finding;
pub mod fingerprint;
pub mod ids;
pub mod links;
pub mod money;
pub mod names;
pub mod next_step;
pub mod payment;
pub mod policy;
pub mod query;
pub mod record;
pub mod recovery;
pub mod refusal;
pub mod resume;
#[cfg(any(test, feature = "samples"))]
pub mod samples;
pub mod spelling;
pub mod terms;
pub mod time;
pub mod timeline;
