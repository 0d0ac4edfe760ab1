//! Reads the lists of stuck and unknown records, and decides how long and how fresh they are.
//!
//! The first read is short, so that the first screen appears at once. A list that was cut off then
//! grows with each poll, as far as the database can deliver it within a part of the poll's time.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::time::Duration;

use monitor::snapshot::{Signal, SignalCount};
use payments::answer::DatabaseQueryOutcome;
use payments::payment::PaymentStatus;
use payments::record::Record;
use reconcile::HarmlessOpenPaymentCriteria;
use tokio::time::Instant;

use crate::connect::{DatabaseInspection, QueryTransaction};
use crate::monotonic_now;
use crate::options::StoreOptions;
use crate::sql::reading::{SqlParameter, StatementRequest};
use mapping::named_query::NamedQuery;

/// The interval between two reads of the stuck and unknown lists while the health signal counts stay the same. Costly
/// lists wait up to three times as long.
const UNCHANGED_LIST_REFRESH_INTERVAL: Duration = Duration::from_secs(10);

/// The maximum age of the cached lists of stuck payments and of payments with an unknown outcome. The cache is kept
/// this long only while the health signal counts and the checksum of the counted rows stay the same.
pub(super) const MAX_LIST_CACHE_AGE: Duration = Duration::from_mins(3);

/// A record list that is longer than one page is not read again until its query time, multiplied by this factor, has
/// passed. This applies even if a monitored count changes.
const LONG_LIST_REFRESH_DELAY_FACTOR: u32 = 50;

/// The poll's timeout is divided by this number to get the time limit for reading the lists of stuck and
/// unknown-outcome payments.
pub(super) const POLL_TO_LIST_TIMEOUT_RATIO: u32 = 3;

/// The lists of stuck and unknown records as they were last read.
#[derive(Clone)]
pub(super) struct CachedRecordLists {
    pub stuck: Arc<DatabaseQueryOutcome<Vec<Record>>>,
    pub unknown: Arc<DatabaseQueryOutcome<Vec<Record>>>,
    /// The time at which the record lists are next read if the health signal counts, such as the number of stuck
    /// payments, stay the same. If the counts change, the field `earliest` applies instead.
    due: Option<Instant>,
    earliest: Instant,
    page: i64,
    /// The row limit for the next read of the lists of stuck and unknown records.
    next_page: i64,
    signals: Vec<SignalCount>,
    checksum: Option<String>,
    read_at: Instant,
}

impl CachedRecordLists {
    /// Returns lists that were not read, and that no later poll reuses.
    pub fn unread(
        stuck: DatabaseQueryOutcome<Vec<Record>>,
        unknown: DatabaseQueryOutcome<Vec<Record>>,
    ) -> Self {
        Self {
            stuck: stuck.into(),
            unknown: unknown.into(),
            due: None,
            earliest: monotonic_now(),
            page: 0,
            next_page: 0,
            signals: Vec::new(),
            checksum: None,
            read_at: monotonic_now(),
        }
    }

    /// Returns the first `most` records of each list, without the payments that are in flight since `late`.
    pub fn oldest_unresolved(&self, late: payments::time::Instant, most: usize) -> Vec<&Record> {
        let stuck = self.stuck.value().into_iter().flatten().take(most);
        let open = self.unknown.value().into_iter().flatten().take(most);
        let unknown = open.filter(|record| {
            record.created_at < late || record.payment_status == Some(PaymentStatus::Unknown)
        });
        stuck.chain(unknown).collect()
    }

    /// Marks the cached lists of stuck and unknown records as expired, so that the next poll reads them again.
    pub fn force_reload_on_next_poll(&mut self) {
        self.due = None;
    }

    /// Whether these cached record lists can be reused instead of running `query`. The check relies on the health
    /// signal counts, which nearly always change when a list changes.
    pub fn is_reusable_for(&self, query: &RecordListQuery, later: Duration) -> bool {
        let now = monotonic_now();
        let is_unchanged = !query.signals.is_empty() && self.signals == query.signals;
        let is_confirmed = query.checksum.is_some()
            && self.checksum == query.checksum
            && now < self.read_at + MAX_LIST_CACHE_AGE;
        self.page == query.page
            && self
                .due
                .is_some_and(|due| is_confirmed || now < due + later)
            && (is_unchanged || now < self.earliest)
    }
}

pub(super) struct RecordListQuery {
    page: i64,
    pages: RangeInclusive<i64>,
    allowed: Duration,
    signals: Vec<SignalCount>,
    checksum: Option<String>,
    stuck: [SqlParameter; 2],
    unknown: [SqlParameter; 3],
}

impl RecordListQuery {
    pub fn new(
        options: &StoreOptions,
        pages: RangeInclusive<i64>,
        last: Option<&CachedRecordLists>,
        pulse: &[SignalCount],
        checksum: Option<String>,
        open_payments: Option<&HarmlessOpenPaymentCriteria>,
    ) -> Self {
        let wanted = last.map_or(0, |last| last.next_page);
        let page = wanted.min(*pages.end()).max(*pages.start());
        let late = SqlParameter::int(options.policy.stuck_after.0);
        // The oldest transaction changes constantly, so it is left out.
        let signals = pulse.iter().filter(|count| count.signal != Signal::Xmin);
        Self {
            page,
            pages,
            allowed: options.poll_within / POLL_TO_LIST_TIMEOUT_RATIO,
            signals: signals.cloned().collect(),
            checksum,
            stuck: [late.clone(), SqlParameter::Int(page)],
            unknown: [
                SqlParameter::Int(page),
                late,
                SqlParameter::json(&open_payments),
            ],
        }
    }

    pub fn statement_requests(
        &self,
        bound: &DatabaseInspection,
    ) -> impl Iterator<Item = StatementRequest> {
        let stuck = bound.named_query_request(NamedQuery::Stuck, &self.stuck);
        stuck
            .into_iter()
            .chain(bound.named_query_request(NamedQuery::Unknown, &self.unknown))
    }

    pub async fn read_stuck_and_unknown(
        self,
        asking: &mut QueryTransaction<'_>,
    ) -> CachedRecordLists {
        let before = asking.reading.spent;
        let stuck: DatabaseQueryOutcome<Vec<Record>> =
            asking.run_panel_query(NamedQuery::Stuck, &self.stuck).await;
        let unknown: DatabaseQueryOutcome<Vec<Record>> = asking
            .run_panel_query(NamedQuery::Unknown, &self.unknown)
            .await;
        let took = asking.reading.spent.saturating_sub(before);
        let longest = [&stuck, &unknown].map(|list| list.value().map_or(0, Vec::len));
        let longest = i64::try_from(longest[0].max(longest[1])).unwrap_or(i64::MAX);
        let has_failed = stuck
            .not_known_reason()
            .or(unknown.not_known_reason())
            .is_some();
        let next_page = if has_failed {
            *self.pages.start()
        } else if longest >= self.page {
            scaled_page_size(self.page, took, self.allowed)
        } else {
            self.page
        };
        let now = monotonic_now();
        let rest = took.saturating_mul(1_000).clamp(
            UNCHANGED_LIST_REFRESH_INTERVAL,
            UNCHANGED_LIST_REFRESH_INTERVAL * 3,
        );
        let is_long = longest > *self.pages.start();
        CachedRecordLists {
            stuck: stuck.into(),
            unknown: unknown.into(),
            due: (!has_failed).then(|| now + rest),
            earliest: if is_long {
                now + took * LONG_LIST_REFRESH_DELAY_FACTOR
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
pub(super) fn scaled_page_size(page: i64, took: Duration, allowed: Duration) -> i64 {
    let factor = allowed.as_micros() / took.as_micros().max(1);
    page.saturating_mul(i64::try_from(factor).unwrap_or(i64::MAX).max(1))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn record_list_page_size_grows_within_its_time_budget() {
        let page = |millis| {
            scaled_page_size(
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
