//! Keeps the last successful snapshot, its age, and the polls that have failed since.
//!
//! It also handles pausing, and estimates the database's clock between polls.

use std::collections::VecDeque;
use std::sync::Arc;

use monitor::situation::Situation;
use monitor::snapshot::Snapshot;
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use payments::record::Record;
use payments::time::{Instant, Now, Seconds, age, clock, format_duration};

/// Errors kept for the banner.
const ERRORS_SHOWN: usize = 4;
/// Polls in a row that must fail before the database counts as lost.
const LOST_AFTER: u32 = 2;
/// Numbers older than this are "as of".
const STALE_AFTER: Seconds = Seconds(15);

/// The age of the data on the screen, and whether it is still usable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Freshness {
    /// No poll has come back yet.
    Waiting,
    /// At most two polls old.
    Fresh(Seconds),
    /// Older, but not stale.
    Ageing(Seconds),
    /// Too old to act on.
    Stale(Seconds),
    /// The database is unreachable. The age is that of the last snapshot, if there was one.
    Lost(Option<Seconds>),
    /// The operator has paused the display.
    Paused(Seconds),
}

impl Freshness {
    /// True when numbers must say "as of" and trend words must go.
    pub fn is_old(self) -> bool {
        matches!(self, Self::Stale(_) | Self::Lost(_) | Self::Paused(_))
    }
}

/// A snapshot and the time at which it arrived.
#[derive(Debug, Clone)]
pub struct ReceivedSnapshot {
    pub situation: Situation,
    /// When it came, by the console's clock.
    pub at: Now,
}

/// A poll that failed.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Failed {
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
    pub errors: VecDeque<Failed>,
    /// When the next poll is due, as reported by the poller.
    pub next_try: Option<Instant>,
}

impl LatestPoll {
    /// Returns the snapshot that is on the screen.
    pub fn shown(&self) -> Option<&ReceivedSnapshot> {
        self.shown.as_ref()
    }

    /// The snapshot on screen.
    pub fn snapshot(&self) -> Option<&Snapshot> {
        self.shown.as_ref().map(|seen| seen.situation.snapshot())
    }

    /// Polls that failed in a row.
    pub fn failures(&self) -> u32 {
        self.failures
    }

    /// When polls began to fail.
    pub fn lost_since(&self) -> Option<Now> {
        self.lost_since
    }

    /// Accepts a successful poll, unless a newer one has already arrived.
    pub fn take(&mut self, generation: u64, snapshot: Arc<Snapshot>, now: Now) -> PollAccepted {
        if generation < self.generation {
            return PollAccepted::Outdated;
        }
        self.generation = generation;
        self.failures = 0;
        self.lost_since = None;
        self.next_try = None;
        let situation = match &self.shown {
            Some(last) => last.situation.followed_by(snapshot),
            None => Situation::new(snapshot),
        };
        let seen = ReceivedSnapshot { situation, at: now };
        if self.paused.is_some() {
            self.newer = Some(seen);
            PollAccepted::Held
        } else {
            self.shown = Some(seen);
            PollAccepted::Shown
        }
    }

    /// Takes a failed poll.
    pub fn fail(
        &mut self,
        generation: u64,
        why: StoreError,
        next_try: Option<Instant>,
        now: Now,
    ) -> PollAccepted {
        if generation < self.generation {
            return PollAccepted::Outdated;
        }
        self.generation = generation;
        self.failures = self.failures.saturating_add(1);
        self.lost_since.get_or_insert(now);
        self.next_try = next_try;
        self.errors.push_back(Failed { at: now, why });
        while self.errors.len() > ERRORS_SHOWN {
            self.errors.pop_front();
        }
        PollAccepted::Shown
    }

    /// Pauses the display, or returns to the newest snapshot.
    pub fn toggle_pause(&mut self, now: Now) {
        if self.paused.take().is_some() {
            if let Some(newer) = self.newer.take() {
                self.shown = Some(newer);
            }
        } else if self.shown.is_some() {
            self.paused = Some(now);
        }
    }

    /// Returns true while the display is paused.
    pub fn is_paused(&self) -> bool {
        self.paused.is_some()
    }

    /// Returns how old the data on the screen is.
    pub fn freshness(&self, poll_every: Seconds, now: Now) -> Freshness {
        // A standby's data can be old even if the poll is recent.
        let old = self.shown.as_ref().map(|seen| {
            Seconds(
                age(seen.at.0, now.0)
                    .0
                    .saturating_add(seen.situation.snapshot().behind.0),
            )
        });
        if self.failures >= LOST_AFTER {
            return Freshness::Lost(old);
        }
        let stale = STALE_AFTER.max(Seconds(poll_every.0.saturating_mul(3)));
        match old {
            None => Freshness::Waiting,
            Some(old) if self.paused.is_some() => Freshness::Paused(old),
            Some(old) if old > stale => Freshness::Stale(old),
            Some(old) if old.0 > poll_every.0.saturating_mul(2) => Freshness::Ageing(old),
            Some(old) => Freshness::Fresh(old),
        }
    }

    /// Estimates the database's current time: its time at the last poll plus the time elapsed
    /// since.
    pub fn db_now(&self, now: Now) -> Instant {
        match &self.shown {
            Some(seen) => age(seen.at.0, now.0).after(seen.situation.snapshot().db_now),
            None => now.0,
        }
    }

    /// The moment the numbers on screen were true: `14:03:27Z`.
    pub fn as_of(&self) -> String {
        self.snapshot()
            .map_or_else(|| "never".to_owned(), |s| clock(s.behind.before(s.db_now)))
    }

    /// A record of the lists, by id.
    pub fn record(&self, id: &RecordId) -> Option<&Record> {
        self.shown.as_ref()?.situation.record(id)
    }

    /// Returns the reason why actions are not possible on this data, if there is one.
    pub fn why_no_action(&self, poll_every: Seconds, now: Now) -> Option<String> {
        match self.freshness(poll_every, now) {
            Freshness::Fresh(_) | Freshness::Ageing(_) => None,
            Freshness::Waiting => Some("Actions are off until the first poll has returned.".into()),
            Freshness::Paused(_) => {
                Some("Actions are off while the display is paused. Press p to continue.".into())
            }
            Freshness::Stale(old)
                if self.snapshot().is_some_and(|seen| seen.behind > poll_every) =>
            {
                Some(format!(
                    "Actions are off: this standby's data is {} old. Connect to the primary.",
                    format_duration(old)
                ))
            }
            Freshness::Stale(old) => Some(format!(
                "Actions are off: the data is {} old. The next successful poll turns them \
                 back on.",
                format_duration(old)
            )),
            Freshness::Lost(_) => {
                Some("Actions are off: the database does not respond. Nothing is queued.".into())
            }
        }
    }
}

/// Says what was done with the result of a poll.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PollAccepted {
    /// The poll is on screen.
    Shown,
    /// The poll waits until the pause ends.
    Held,
    /// A newer one was there already.
    Outdated,
}
