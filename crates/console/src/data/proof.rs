//! The wait between the two lookups that prove that records have no charge.
//!
//! No task runs meanwhile, because the first lookups are stored. The plan is simply made again when the time is over.

use crate::effect::ProofAttempt;
use payments::time::{Instant, Now, format_duration, time_until};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProofCountdown {
    /// The plan that opens afterwards.
    pub next: ProofAttempt,
    pub records: usize,
    pub until: Instant,
}

impl ProofCountdown {
    pub fn is_over(&self, now: Now) -> bool {
        self.until <= now.0
    }

    pub fn sentence(&self, now: Now) -> String {
        format!(
            "{} without a charge so far. The next lookup follows in {}. Once they are proven, the plan opens by itself. Esc cancels.",
            self.records,
            format_duration(time_until(self.until, now.0))
        )
    }
}
