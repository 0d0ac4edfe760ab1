//! The lookup that the operator has started. It runs while the screens stay usable.

use chrono::TimeDelta;

use crate::effect::DialogRunNumber;
use guard::saved_plan::BulkTaskProgress;
use payments::ids::RecordId;
use payments::time::{Instant, Now};

/// The maximum number of payments in one provider lookup. The console has to cache each payment record to show its
/// result.
pub const MAX_PAYMENTS_PER_LOOK_UP: usize = 400;

/// The delay between the key press and the start of a provider lookup, so that the first letter of pasted text does
/// not start one.
const LOOK_UP_START_DELAY: TimeDelta = TimeDelta::milliseconds(100);

#[derive(Debug)]
pub struct RunningProviderLookUp {
    pub run: DialogRunNumber,
    /// The payments to look up, or `None` once the request has been sent.
    pub unsent: Option<Vec<RecordId>>,
    /// The payments that the console looks up by itself, because their retry has finished.
    pub after_retry: Vec<RecordId>,
    pub starts_at: Instant,
    /// The number of payments that were left out of the provider lookup because they exceed
    /// [`MAX_PAYMENTS_PER_LOOK_UP`].
    pub left_out: usize,
    pub progress: BulkTaskProgress,
    /// For each payment so far, the provider's response in a few words, or the reason why there is none.
    pub responses: Vec<Result<String, String>>,
}

impl RunningProviderLookUp {
    pub fn new(run: DialogRunNumber, mut ids: Vec<RecordId>, now: Now) -> Self {
        let left_out = ids.len().saturating_sub(MAX_PAYMENTS_PER_LOOK_UP);
        ids.truncate(MAX_PAYMENTS_PER_LOOK_UP);
        Self {
            run,
            starts_at: now
                .0
                .checked_add_signed(LOOK_UP_START_DELAY)
                .unwrap_or(now.0),
            left_out,
            progress: BulkTaskProgress::with_total(ids.len()),
            unsent: Some(ids),
            after_retry: Vec::new(),
            responses: Vec::new(),
        }
    }

    /// Returns the status line that is shown while the provider lookup runs.
    pub(crate) fn status_line(&self) -> String {
        if self.progress.all == 1 {
            return "Asking the provider. This changes no payment.".to_owned();
        }
        format!("Asking the provider: {}. Esc stops.", self.progress)
    }
}
