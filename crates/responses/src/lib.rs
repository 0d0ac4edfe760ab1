//! Counts a service's HTTP responses from its access log or from Prometheus.
//!
//! Bytes become lines in [`split`], lines become responses in [`mod@line`], and responses become
//! counts in [`tally`]. [`follow`] reads a file through its rotations, and [`prometheus`] asks a
//! server instead. Nothing here reads the clock: the caller passes the time.
//!
//! Log text is written by whoever sends a request. Every buffer and table therefore has a limit,
//! and no message repeats a line.

pub mod filter;
pub mod follow;
mod key_in_use;
pub mod line;
pub mod prometheus;
pub mod split;
pub mod tally;

use monitor::snapshot::Offender;
use payments::rates::Rates;
use payments::time::Seconds;

pub use key_in_use::KeyInUse;

/// How far back the counts go.
const HOUR: Seconds = Seconds(3_600);

/// The counts of one source at one moment.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Counts {
    pub rates: Rates,
    /// The clients, routes and keys that got 409 or 422 lately, the most frequent first.
    pub offenders: Vec<Offender>,
    /// The commonest reason why lines of the last hour could not be parsed.
    pub commonest_fault: Option<line::Fault>,
}

/// How many offenders are listed, and for how far back. A table of responses has the same limits.
const OFFENDERS_LISTED: usize = 50;
const OFFENDERS_WINDOW: Seconds = Seconds(900);

/// The placeholder for a scope or a route that the source does not have.
pub const ABSENT: &str = "-";

fn most_frequent(offenders: impl IntoIterator<Item = Offender>) -> Vec<Offender> {
    let mut offenders: Vec<Offender> = offenders.into_iter().collect();
    offenders.sort_by_key(|one| std::cmp::Reverse(one.conflicts.saturating_add(one.mismatches)));
    offenders.truncate(OFFENDERS_LISTED);
    offenders
}
