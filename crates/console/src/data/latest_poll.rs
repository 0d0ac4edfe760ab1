//! Keeps the last successful snapshot, its age, and the polls that have failed since.
//!
//! It also handles pausing, and estimates the database's clock between polls.

use std::collections::VecDeque;
use std::sync::Arc;

use monitor::situation::SnapshotWithAlarms;
use monitor::snapshot::Snapshot;
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::record::Record;
use payments::time::{Instant, Now, Seconds, age, format_duration, format_time_of_day};

/// The maximum number of poll errors that are kept for the banner.
const MAX_POLL_ERRORS_KEPT: usize = 4;
/// The number of consecutive polls that must fail before the database counts as unreachable.
const FAILED_POLLS_UNTIL_UNREACHABLE: u32 = 2;
/// The age after which data counts as stale, and its numbers are labelled "as of" their time.
const STALE_DATA_AGE: Seconds = Seconds(15);

/// The age of the data on the screen, and whether it is still usable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum DataFreshness {
    /// No poll of the database has returned yet.
    Waiting,
    /// The data is at most two polling intervals old.
    Fresh(Seconds),
    /// The displayed data is more than two polling intervals old, but not yet too old to act on.
    Ageing(Seconds),
    /// The data is too old to act on.
    Stale(Seconds),
    /// The database is unreachable. The age is that of the last snapshot, if there was one.
    Lost(Option<Seconds>),
    /// The operator has paused the display.
    Paused(Seconds),
}

impl DataFreshness {
    /// Whether the data is outdated, so that numbers must be labelled "as of" their time and trends must not be shown.
    pub(crate) fn is_outdated(self) -> bool {
        matches!(self, Self::Stale(_) | Self::Lost(_) | Self::Paused(_))
    }
}

/// A snapshot and the time at which it arrived.
#[derive(Debug, Clone)]
pub struct ReceivedSnapshot {
    pub situation: SnapshotWithAlarms,
    /// The time at which the snapshot arrived, by the console's clock.
    pub at: Now,
}

/// A poll that failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FailedPoll {
    pub at: Now,
    pub why: StoreError,
}

#[derive(Debug, Default)]
pub struct LatestPoll {
    shown: Option<ReceivedSnapshot>,
    newer: Option<ReceivedSnapshot>,
    paused: Option<Now>,
    failures: u32,
    lost_since: Option<Now>,
    generation: u64,
    /// The last failed polls, newest last.
    pub errors: VecDeque<FailedPoll>,
    /// When the next poll is due, as reported by the poller.
    pub next_try: Option<Instant>,
}

impl LatestPoll {
    /// Returns the snapshot that is on the screen.
    pub(crate) fn displayed_snapshot(&self) -> Option<&ReceivedSnapshot> {
        self.shown.as_ref()
    }

    /// Returns the database snapshot that is on the screen.
    pub fn snapshot(&self) -> Option<&Snapshot> {
        self.shown.as_ref().map(|seen| seen.situation.snapshot())
    }

    /// Returns the number of consecutive polls that have failed.
    pub fn consecutive_failures(&self) -> u32 {
        self.failures
    }

    /// When polls began to fail.
    pub fn failing_since(&self) -> Option<Now> {
        self.lost_since
    }

    /// Accepts a successful poll, unless a newer one has already arrived.
    pub fn record_success(
        &mut self,
        generation: u64,
        snapshot: Arc<Snapshot>,
        now: Now,
    ) -> PollResultHandling {
        if generation < self.generation {
            return PollResultHandling::Outdated;
        }
        self.generation = generation;
        self.failures = 0;
        self.lost_since = None;
        self.next_try = None;
        let situation = match &self.shown {
            Some(last) => last.situation.with_next_snapshot(snapshot),
            None => SnapshotWithAlarms::new(snapshot),
        };
        let seen = ReceivedSnapshot { situation, at: now };
        if self.paused.is_some() {
            self.newer = Some(seen);
            PollResultHandling::Held
        } else {
            self.shown = Some(seen);
            PollResultHandling::Shown
        }
    }

    /// Records a failed poll.
    pub fn record_failure(
        &mut self,
        generation: u64,
        why: StoreError,
        next_try: Option<Instant>,
        now: Now,
    ) -> PollResultHandling {
        if generation < self.generation {
            return PollResultHandling::Outdated;
        }
        self.generation = generation;
        self.failures = self.failures.saturating_add(1);
        self.lost_since.get_or_insert(now);
        self.next_try = next_try;
        self.errors.push_back(FailedPoll { at: now, why });
        while self.errors.len() > MAX_POLL_ERRORS_KEPT {
            self.errors.pop_front();
        }
        PollResultHandling::Shown
    }

    /// Pauses the display, or returns to the newest snapshot.
    pub(crate) fn toggle_pause(&mut self, now: Now) {
        if self.paused.take().is_some() {
            if let Some(newer) = self.newer.take() {
                self.shown = Some(newer);
            }
        } else if self.shown.is_some() {
            self.paused = Some(now);
        }
    }

    /// Returns true while the display is paused.
    pub(crate) fn is_paused(&self) -> bool {
        self.paused.is_some()
    }

    /// Classifies the data on screen by its age, for example as fresh or stale.
    pub fn freshness(&self, poll_every: Seconds, now: Now) -> DataFreshness {
        // A standby's data can be old even if the poll is recent.
        let old = self.shown.as_ref().map(|seen| {
            Seconds(
                age(seen.at.0, now.0)
                    .0
                    .saturating_add(seen.situation.snapshot().behind.0),
            )
        });
        if self.failures >= FAILED_POLLS_UNTIL_UNREACHABLE {
            return DataFreshness::Lost(old);
        }
        let stale = STALE_DATA_AGE.max(Seconds(poll_every.0.saturating_mul(3)));
        match old {
            None => DataFreshness::Waiting,
            Some(old) if self.paused.is_some() => DataFreshness::Paused(old),
            Some(old) if old > stale => DataFreshness::Stale(old),
            Some(old) if old.0 > poll_every.0.saturating_mul(2) => DataFreshness::Ageing(old),
            Some(old) => DataFreshness::Fresh(old),
        }
    }

    /// Estimates the database's current time: its time at the last poll plus the time elapsed
    /// since.
    pub fn estimated_database_time(&self, now: Now) -> Instant {
        match &self.shown {
            Some(seen) => age(seen.at.0, now.0).after(seen.situation.snapshot().db_now),
            None => now.0,
        }
    }

    /// Formats the time at which the numbers on screen were current, such as `14:03:27Z`.
    pub fn as_of_time_label(&self) -> String {
        self.snapshot().map_or_else(
            || "never".to_owned(),
            |s| format_time_of_day(s.behind.before(s.db_now)),
        )
    }

    /// Finds a payment record by id in the lists of the displayed database snapshot.
    pub(crate) fn find_listed_record(&self, id: &RecordId) -> Option<&Record> {
        self.shown.as_ref()?.situation.find_record(id)
    }

    /// Returns the reason why actions are disabled, such as stale data or a paused display, if there is one.
    pub fn actions_disabled_reason(&self, poll_every: Seconds, now: Now) -> Option<String> {
        match self.freshness(poll_every, now) {
            DataFreshness::Fresh(_) | DataFreshness::Ageing(_) => None,
            DataFreshness::Waiting => {
                Some("Actions are off until the first poll has returned.".into())
            }
            DataFreshness::Paused(_) => {
                Some("Actions are off while the display is paused. Press p to continue.".into())
            }
            DataFreshness::Stale(old)
                if self.snapshot().is_some_and(|seen| seen.behind > poll_every) =>
            {
                Some(format!(
                    "Actions are off: this standby's data is {} old. Connect to the primary.",
                    format_duration(old)
                ))
            }
            DataFreshness::Stale(old) => Some(format!(
                "Actions are off: the data is {} old. The next successful poll turns them \
                 back on.",
                format_duration(old)
            )),
            DataFreshness::Lost(_) => {
                Some("Actions are off: the database does not respond. Nothing is queued.".into())
            }
        }
    }
}

/// Says whether the result of a database poll was displayed, held back or ignored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PollResultHandling {
    /// The snapshot from the database poll is now displayed.
    Shown,
    /// The poll's result is held back until the operator unpauses the display.
    Held,
    /// The poll's result was ignored, because the result of a newer poll had already arrived.
    Outdated,
}
