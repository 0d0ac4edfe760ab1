//! The payments of each minute, and the latest ones.
//!
//! A payment counts in the minute in which it was created. A past minute is read again only while it has open payments.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::rates::start_of_minute;
use payments::ids::{OrderId, RecordId};
use payments::money::Money;
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds, age};

/// The most payments that are listed as the latest.
pub const LATEST_PAYMENTS: u64 = 30;
/// The longest period that one query counts.
const LONGEST_READ: Seconds = Seconds(3_660);
/// A row has the time of its transaction, and may become visible this much later.
const COMMIT_DELAY: Seconds = Seconds(60);
const KEPT_FOR: Seconds = Seconds(90_000);

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrafficRequest {
    /// The period to count. It begins on a whole minute.
    pub period: TimeWindow,
    /// The period that holds the latest payments, if they are wanted.
    pub latest: Option<TimeWindow>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TrafficReading {
    pub period: TimeWindow,
    pub minutes: Vec<MinuteCount>,
    pub latest: Option<Vec<LatestPayment>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct MinuteCount {
    pub minute: Instant,
    pub payments: u64,
    pub paid: u64,
    pub failed: u64,
}

impl MinuteCount {
    fn has_open_payments(self) -> bool {
        self.paid + self.failed < self.payments
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct CountedMinute {
    count: MinuteCount,
    read_at: Instant,
}

impl CountedMinute {
    /// Whether its open payments may have ended. The older a minute is, the less often it is read.
    fn is_outdated(self, now: Instant) -> bool {
        let interval = Seconds(age(self.count.minute, now).0 / 10).max(COMMIT_DELAY);
        self.count.has_open_payments() && age(self.read_at, now) > interval
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LatestPayment {
    pub id: RecordId,
    pub order_number: Option<OrderId>,
    pub money: Option<Money>,
    pub created_at: Instant,
    /// The status as the application writes it.
    pub status: Option<String>,
    pub is_paid: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Traffic {
    minutes: BTreeMap<Instant, CountedMinute>,
    /// The period that was counted without a gap.
    counted: Option<TimeWindow>,
    latest: Option<Vec<LatestPayment>>,
}

impl Traffic {
    pub fn add(&mut self, reading: TrafficReading) {
        let TimeWindow { from, to } = reading.period;
        let mut counted = match self.counted {
            Some(old) if from <= old.to && old.from <= to => TimeWindow {
                from: from.min(old.from),
                to: to.max(old.to),
            },
            Some(_) | None => reading.period,
        };
        counted.from = counted
            .from
            .max(start_of_minute(KEPT_FOR.before(counted.to)));
        self.minutes
            .retain(|minute, _| *minute >= counted.from && !(from..to).contains(minute));
        let read_at = counted.to;
        for count in reading.minutes {
            self.minutes
                .insert(count.minute, CountedMinute { count, read_at });
        }
        self.counted = Some(counted);
        if to == counted.to {
            self.latest = reading.latest;
        }
    }

    pub fn counted_until(&self) -> Option<Instant> {
        Some(self.counted?.to)
    }

    /// Returns the latest payments, newest first, if the newest reading has them.
    pub fn latest(&self) -> Option<&[LatestPayment]> {
        self.latest.as_deref()
    }

    /// Returns the payments of the minute that begins at `minute`, or `None` if it was not counted.
    pub fn in_minute(&self, minute: Instant) -> Option<MinuteCount> {
        let counted = self.counted?;
        if !(counted.from..=counted.to).contains(&minute) {
            return None;
        }
        let empty = MinuteCount {
            minute,
            payments: 0,
            paid: 0,
            failed: 0,
        };
        Some(self.minutes.get(&minute).map_or(empty, |known| known.count))
    }

    /// Returns the next period after `since` whose open payments are to be counted again.
    pub fn outdated_period(&self, since: Instant) -> Option<TimeWindow> {
        let now = self.counted?.to;
        let (from, _) = self
            .minutes
            .range(since..)
            .find(|(_, known)| known.is_outdated(now))?;
        let to = start_of_minute(LONGEST_READ.after(*from).min(COMMIT_DELAY.before(now)));
        (*from < to).then_some(TimeWindow { from: *from, to })
    }

    /// Returns the first counted minute that has a payment.
    pub fn first_busy_minute(&self) -> Option<Instant> {
        self.minutes.keys().next().copied()
    }

    /// Returns the period that brings the counts up to `now`.
    pub fn newest_period(&self, now: Instant) -> TimeWindow {
        let earliest = LONGEST_READ.before(now);
        let from = self.counted.map_or(earliest, |counted| {
            COMMIT_DELAY.before(counted.to.min(now)).max(earliest)
        });
        TimeWindow {
            from: start_of_minute(from),
            to: now,
        }
    }

    /// Returns the next older period to count, until the counts reach back to `since`.
    pub fn older_period(&self, since: Instant) -> Option<TimeWindow> {
        let to = self.counted?.from;
        let from = start_of_minute(since.max(LONGEST_READ.before(to)));
        (from < to).then_some(TimeWindow { from, to })
    }

    /// Returns the shortest period that is known to hold the latest payments, or else the last hour.
    pub fn period_of_latest(&self, now: Instant) -> TimeWindow {
        let earliest = LONGEST_READ.before(now);
        let mut payments = 0;
        for (minute, known) in self.minutes.range(earliest..).rev() {
            payments += known.count.payments;
            if payments >= LATEST_PAYMENTS {
                return TimeWindow {
                    from: *minute,
                    to: now,
                };
            }
        }
        TimeWindow {
            from: earliest,
            to: now,
        }
    }
}
