//! A short message about what just happened. It disappears by itself and never consumes a key.

use crate::ui::StyleRole;
use payments::time::{Instant, Now, Seconds};

/// The time for which a notice is shown.
const NOTICE_DURATION: Seconds = Seconds(8);

/// How long a notice about the result of slow work is shown. It is long because nobody watches for the result.
const SLOW_TASK_NOTICE_DURATION: Seconds = Seconds(120);

/// A message that is shown for a limited time.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Notice {
    pub text: String,
    pub role: StyleRole,
    pub(crate) topic: Option<NoticeTopic>,
    until: Instant,
}

/// Names a notice that changes what the next key does, or that a later dialog removes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NoticeTopic {
    Cancelled,
    DeleteRefused,
    ExportInProgress,
}

impl Notice {
    pub fn info(text: impl Into<String>, now: Now) -> Self {
        Self {
            text: text.into(),
            role: StyleRole::Info,
            topic: None,
            until: NOTICE_DURATION.after(now.0),
        }
    }

    /// Creates the notice that a slow task, such as writing a report, has finished.
    pub(crate) fn for_finished_slow_task(text: impl Into<String>, now: Now) -> Self {
        Self {
            until: SLOW_TASK_NOTICE_DURATION.after(now.0),
            ..Self::info(text, now)
        }
    }

    /// Creates a warning, such as the reason why something was not done.
    pub fn caution(text: impl Into<String>, now: Now) -> Self {
        Self {
            text: text.into(),
            role: StyleRole::Caution,
            topic: None,
            until: NOTICE_DURATION.after(now.0),
        }
    }

    pub(crate) fn is_about(&self, topic: NoticeTopic) -> bool {
        self.topic == Some(topic)
    }

    /// Whether the notice is still to be shown.
    pub(crate) fn is_visible(&self, now: Now) -> bool {
        now.0 < self.until
    }

    pub fn expires_at(&self) -> Instant {
        self.until
    }
}
