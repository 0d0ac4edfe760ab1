//! Counts a service's HTTP responses from its access log or from Prometheus.
//!
//! Bytes become lines in [`split`], lines become responses in [`mod@line`], and responses become
//! counts in [`tally`]. [`follow`] reads a file through its rotations, and [`prometheus`] asks a
//! server instead. Nothing here reads the clock: the caller passes the time.
//!
//! Log text is written by whoever sends a request. Every buffer and table therefore has a limit,
//! and no message repeats a line.

mod clients;
pub mod filter;
pub mod follow;
mod key_in_use;
pub mod line;
pub mod prometheus;
pub mod source;
pub mod split;
pub mod tally;

use monitor::rates::ResponseCountsPerMinute;
use monitor::snapshot::RejectedClient;
use payments::time::Seconds;

pub use key_in_use::KeyInUseStatuses;

/// How far back in time HTTP responses are counted.
const RESPONSE_COUNT_WINDOW: Seconds = Seconds(3_600);

/// The HTTP response counts from one access log or Prometheus server at one moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpResponseCounts {
    pub rates: ResponseCountsPerMinute,
    /// The clients, routes and keys that got 409 or 422 lately, the most frequent first.
    pub offenders: Vec<RejectedClient>,
    /// The commonest reason why lines of the last hour could not be parsed.
    pub commonest_fault: Option<line::LogLineError>,
}

/// The placeholder for a client's scope or route when the log or the metrics do not have one.
pub const MISSING_VALUE_PLACEHOLDER: &str = "-";
