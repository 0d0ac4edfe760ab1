//! The only place where the demo reads the clock. The rest of the crate is given times.

use std::time::Instant;

use chrono::{DateTime, Utc};

/// Returns the current wall-clock time in UTC.
#[expect(
    clippy::disallowed_methods,
    reason = "the demo simulates the outside world, which has a clock"
)]
pub fn now() -> DateTime<Utc> {
    Utc::now()
}

/// The monotonic clock, for deadlines.
#[expect(
    clippy::disallowed_methods,
    reason = "deadlines for the programs that the demo starts"
)]
pub fn monotonic_now() -> Instant {
    Instant::now()
}
