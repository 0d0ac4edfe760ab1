//! How the newest payments have ended. A service that fails every payment cleanly leaves nothing stuck.

use serde::{Deserialize, Serialize};

use payments::time::{Instant, format_hh_mm_dated_unless_today};

/// The number of finished payments that are read.
pub const MAX_OUTCOMES: u64 = 200;
/// This many failures in a row are no longer taken for declined cards.
const FAILING_STREAK: u64 = 20;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecentOutcomes {
    /// When the newest paid payment was created, if it is among those that were read.
    pub last_paid_at: Option<Instant>,
    pub failed_in_a_row: u64,
}

impl RecentOutcomes {
    /// Returns a sentence without its full stop if every payment is failing.
    pub fn describe_failures(self) -> Option<String> {
        let count = self.failed_in_a_row;
        (count >= FAILING_STREAK).then(|| format!("The last {count} finished payments all failed"))
    }

    pub fn describe_last_paid(self, now: Instant) -> Option<String> {
        match self.last_paid_at {
            Some(at) => Some(format!(
                "last paid {}",
                format_hh_mm_dated_unless_today(at, now)
            )),
            None if self.failed_in_a_row < MAX_OUTCOMES => Some("none paid yet".to_owned()),
            None => None,
        }
    }
}
