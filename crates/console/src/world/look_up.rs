//! The look-up that the operator has started. It runs while the screens stay usable.

use chrono::TimeDelta;

use crate::effect::Run;
use guard::saved_plan::Progress;
use payments::ids::RecordId;
use payments::time::{Instant, Now};

/// The maximum number of payments in one look-up. The console has to keep each record to show its result.
pub const MOST_AT_ONCE: usize = 400;

/// A look-up starts this long after its key, so that the first letter of a pasted text starts none.
const DELAY: TimeDelta = TimeDelta::milliseconds(100);

#[derive(Debug)]
pub struct RunningLookUp {
    pub run: Run,
    /// The payments, until the request is sent.
    pub unsent: Option<Vec<RecordId>>,
    pub starts_at: Instant,
    /// The number of payments beyond [`MOST_AT_ONCE`].
    pub left_out: usize,
    pub progress: Progress,
    /// For each payment so far, the provider's response in a few words, or the reason why there is none.
    pub responses: Vec<Result<String, String>>,
}

impl RunningLookUp {
    pub fn new(run: Run, mut ids: Vec<RecordId>, now: Now) -> Self {
        let left_out = ids.len().saturating_sub(MOST_AT_ONCE);
        ids.truncate(MOST_AT_ONCE);
        Self {
            run,
            starts_at: now.0.checked_add_signed(DELAY).unwrap_or(now.0),
            left_out,
            progress: Progress::start(ids.len()),
            unsent: Some(ids),
            responses: Vec::new(),
        }
    }

    /// Returns the line that is shown while it runs.
    pub fn status(&self) -> String {
        if self.progress.all == 1 {
            return "Asking the provider. This changes no payment.".to_owned();
        }
        format!("Asking the provider: {}. Esc stops.", self.progress)
    }
}
