//! A short message about what just happened. It disappears by itself and never consumes a key.

use crate::ui::Role;
use payments::time::{Instant, Now, Seconds};

/// The time for which a notice is shown.
const STAYS: Seconds = Seconds(8);

/// The time for which the result of slow work is shown, because nobody watches for it.
const SLOW_RESULT_DURATION: Seconds = Seconds(120);

/// A message that is shown for a limited time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notice {
    pub text: String,
    pub role: Role,
    until: Instant,
}

impl Notice {
    pub fn info(text: impl Into<String>, now: Now) -> Self {
        Self {
            text: text.into(),
            role: Role::Info,
            until: STAYS.after(now.0),
        }
    }

    /// Creates the message that slow work has ended, such as writing a report.
    pub fn slow_result(text: impl Into<String>, now: Now) -> Self {
        Self {
            until: SLOW_RESULT_DURATION.after(now.0),
            ..Self::info(text, now)
        }
    }

    /// Creates a warning, such as the reason why something was not done.
    pub fn caution(text: impl Into<String>, now: Now) -> Self {
        Self {
            text: text.into(),
            role: Role::Caution,
            until: STAYS.after(now.0),
        }
    }

    /// Whether it is still to be shown.
    pub fn is_current(&self, now: Now) -> bool {
        now.0 < self.until
    }

    pub fn until(&self) -> Instant {
        self.until
    }
}
