//! Reads the lists of stuck and unknown records, and decides how long and how fresh they are.
//!
//! The first read is short, so that the first screen appears at once. A list that was cut off then
//! grows with each poll, as far as the database can deliver it within a part of the poll's time.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use monitor::snapshot::{Signal, SignalCount};
use payments::answer::Answer;
use payments::live::OpenPayments;
use payments::record::Record;
use tokio::time::Instant;

use crate::clock;
use crate::connect::{Asking, Bound};
use crate::options::StoreOptions;
use crate::reading::{Given, Request};
use mapping::named_query::NamedQuery;

/// The interval between two reads while the counts stay the same. Costly lists wait up to three
/// times as long.
const SAME_LISTS: Duration = Duration::from_secs(10);

/// The interval between two reads while the checksum of the counted rows stays the same too.
pub(super) const LONGEST_REUSE: Duration = Duration::from_mins(3);

/// Lists beyond the first page are not read again for this many times their query time, even if a
/// count changes.
const LONG_LISTS_REST: u32 = 50;

/// The lists may take this fraction of the time of a poll.
pub(super) const SHARE_OF_POLL: u32 = 3;

/// The lists as they were last read.
#[derive(Clone)]
pub(super) struct Lists {
    pub stuck: Arc<Answer<Vec<Record>>>,
    pub unknown: Arc<Answer<Vec<Record>>>,
    /// The time of the next read if the counts stay the same, and the earliest if they change.
    due: Option<Instant>,
    earliest: Instant,
    page: i64,
    /// The row limit for the next read.
    next_page: i64,
    signals: Vec<SignalCount>,
    checksum: Option<String>,
    read_at: Instant,
}

impl Lists {
    /// Makes the next poll read the lists again.
    pub fn expire(&mut self) {
        self.due = None;
    }

    /// Whether these lists can be used instead of running the query. A change of a list nearly
    /// always changes a count too.
    pub fn answers(&self, query: &ListQuery, later: Duration) -> bool {
        let now = clock();
        let is_unchanged = !query.signals.is_empty() && self.signals == query.signals;
        let is_confirmed = query.checksum.is_some()
            && self.checksum == query.checksum
            && now < self.read_at + LONGEST_REUSE;
        self.page == query.page
            && self
                .due
                .is_some_and(|due| is_confirmed || now < due + later)
            && (is_unchanged || now < self.earliest)
    }
}

pub(super) struct ListQuery {
    page: i64,
    pages: RangeInclusive<i64>,
    allowed: Duration,
    signals: Vec<SignalCount>,
    checksum: Option<String>,
    stuck: [Given; 2],
    unknown: [Given; 3],
}

impl ListQuery {
    pub fn new(
        options: &StoreOptions,
        pages: RangeInclusive<i64>,
        last: Option<&Lists>,
        pulse: &Answer<Vec<SignalCount>>,
        checksum: Option<String>,
        open_payments: Option<&OpenPayments>,
    ) -> Self {
        let wanted = last.map_or(0, |last| last.next_page);
        let page = wanted.min(*pages.end()).max(*pages.start());
        let late = Given::int(options.policy.stuck_after.0);
        // The oldest transaction changes constantly, so it is left out.
        let signals = pulse.value().into_iter().flatten();
        let signals = signals.filter(|one| one.signal != Signal::Xmin);
        Self {
            page,
            pages,
            allowed: options.poll_within / SHARE_OF_POLL,
            signals: signals.cloned().collect(),
            checksum,
            stuck: [late.clone(), Given::Int(page)],
            unknown: [Given::Int(page), late, Given::json(&open_payments)],
        }
    }

    pub fn requests(&self, bound: &Bound) -> impl Iterator<Item = Request> {
        let stuck = bound.request(NamedQuery::Stuck, &self.stuck);
        stuck
            .into_iter()
            .chain(bound.request(NamedQuery::Unknown, &self.unknown))
    }

    pub async fn read(self, asking: &mut Asking<'_>) -> Lists {
        let before = asking.reading.spent;
        let stuck: Answer<Vec<Record>> = asking.panel(NamedQuery::Stuck, &self.stuck).await;
        let unknown: Answer<Vec<Record>> = asking.panel(NamedQuery::Unknown, &self.unknown).await;
        let took = asking.reading.spent.saturating_sub(before);
        let longest = [&stuck, &unknown].map(|list| list.value().map_or(0, Vec::len));
        let longest = i64::try_from(longest[0].max(longest[1])).unwrap_or(i64::MAX);
        let has_failed = stuck.unanswered().or(unknown.unanswered()).is_some();
        let next_page = if has_failed {
            *self.pages.start()
        } else if longest >= self.page {
            grown(self.page, took, self.allowed)
        } else {
            self.page
        };
        let now = clock();
        let rest = took.saturating_mul(1_000).clamp(SAME_LISTS, SAME_LISTS * 3);
        let is_long = longest > *self.pages.start();
        Lists {
            stuck: stuck.into(),
            unknown: unknown.into(),
            due: (!has_failed).then(|| now + rest),
            earliest: if is_long {
                now + took * LONG_LISTS_REST
            } else {
                now
            },
            page: self.page,
            next_page,
            signals: self.signals,
            checksum: self.checksum,
            read_at: now,
        }
    }
}

/// Returns the number of rows that can be read in `allowed`, if `page` rows took `took`.
pub(super) fn grown(page: i64, took: Duration, allowed: Duration) -> i64 {
    let factor = allowed.as_micros() / took.as_micros().max(1);
    page.saturating_mul(i64::try_from(factor).unwrap_or(i64::MAX).max(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_grows_as_far_as_its_time_allows() {
        let page = |millis| {
            grown(
                200,
                Duration::from_millis(millis),
                Duration::from_millis(500),
            )
        };
        assert_eq!(
            [page(10), page(200), page(300), page(900)],
            [10_000, 400, 200, 200]
        );
    }
}
