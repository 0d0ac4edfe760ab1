//! The only place in this crate that reads the clock. Evidence records when its lookup began.

use payments::time::Instant;

/// Returns the current time.
#[expect(
    clippy::disallowed_methods,
    reason = "evidence records the start of its lookup; this is the crate's only clock"
)]
pub fn now() -> Instant {
    chrono::Utc::now()
}
