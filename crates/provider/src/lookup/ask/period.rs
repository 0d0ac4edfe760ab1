//! Reads the list of a period for lookups. A long list is read in parallel slices, and a very long
//! one is left unread if ids have already found the charges.

use futures_util::future::{join, join_all};
use futures_util::stream::{self, StreamExt as _};
use sha2::{Digest as _, Sha256};

use payments::evidence::{LookupSubject, LookupTraceEntry, ResponseUse};
use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::time::{Instant, Seconds, age};

use super::pages::ChargeList;
use super::together::{MAX_CONCURRENT_LOOKUPS, SearchesToPrefetch};
use super::{Completeness, LookupRunner};
use crate::adapter::{ChargeListTimeFilter, LookupDefinition};
use crate::clock;
use crate::lookup::reply::AttemptPeriodListing;
use crate::lookup::window::ChargeListPeriod;

/// The number of pages that are read one after another before a list counts as long.
const INITIAL_SEQUENTIAL_PAGES: usize = 2;

/// The number of time slices in which a long charge list is read in parallel.
const PARALLEL_SLICE_COUNT: usize = 8;

/// The maximum number of pages that are read from one charge list, however many payments the list covers.
const MAX_PAGES_PER_LIST: usize = 2_000;

/// One time slice of a period, and the charges that have been listed for it so far.
struct PeriodSlice {
    window: TimeWindow,
    listed: ChargeList,
}

impl ChargeList {
    /// Appends the pages of `next`, which continue this list.
    fn append_pages(&mut self, mut next: Self) {
        self.charges.append(&mut next.charges);
        self.steps.append(&mut next.steps);
        self.completeness = next.completeness;
        self.cursor = next.cursor;
    }
}

impl PeriodSlice {
    /// Estimates how many pages of charges this time slice has, from the period that its first page covers.
    fn estimated_page_count(&self, now: Instant) -> u64 {
        match self.listed.extent {
            Some(page) if self.listed.has_more_pages() => {
                age(self.window.from, self.window.to.min(now)).0 / age(page.from, page.to).0.max(1)
            }
            _ => 1,
        }
    }
}

impl<'a> LookupRunner<'a> {
    pub(super) async fn list_charges_in_period(
        &mut self,
        lookup: &LookupDefinition,
        period: ChargeListPeriod,
    ) -> ChargeList {
        let window = period.window;
        let key = (self.account.clone(), window.from);
        if self.cut_short.contains(&key) {
            return self.list_of_time(lookup, window, None, 1).await;
        }
        let per_payment = self.limits.pages;
        let budget = per_payment
            .saturating_mul(period.records)
            .min(MAX_PAGES_PER_LIST.max(per_payment));
        let in_a_row = if budget < PARALLEL_SLICE_COUNT * 2
            || lookup.sorting == ChargeListTimeFilter::NewestFirst
        {
            budget
        } else {
            INITIAL_SEQUENTIAL_PAGES
        };
        let mut first = self.list_of_time(lookup, window, None, in_a_row).await;
        if !first.has_more_pages() || in_a_row == budget {
            return first;
        }
        let covered: Vec<&ProviderLookUpQuery> = self
            .queries
            .iter()
            .filter(|query| {
                query.account == self.account && self.periods.covering(query) == Some(period)
            })
            .collect();
        let runner = self.for_account(self.account.clone());
        let searching = self.prefetch_searches(&covered, SearchesToPrefetch::All);
        let (mut slices, mut searched) =
            join(runner.read_first_pages(lookup, window), searching).await;
        self.lists.append(&mut searched);
        if slices
            .iter()
            .any(|slice| slice.listed.completeness == Completeness::FilterIgnored)
        {
            // The provider does not filter so finely, so the list is read as a whole.
            let rest = self
                .list_of_time(lookup, window, first.cursor.take(), budget - in_a_row)
                .await;
            first.append_pages(rest);
            return note_page_limit(first, budget);
        }
        let now = clock::now();
        let share = u64::try_from(per_payment / PARALLEL_SLICE_COUNT).unwrap_or(u64::MAX);
        let long = slices
            .iter()
            .filter(|slice| slice.estimated_page_count(now) > share);
        // The rest of a very long list is not worth its requests once ids have found a charge for every payment.
        if long.count() > PARALLEL_SLICE_COUNT / 2 && self.are_all_found_by_id(&covered).await {
            self.cut_short.insert(key);
            let mut list = merge_slices(first, slices);
            let pages = list.steps.len();
            list.completeness = list.completeness.max(Completeness::TooLong(pages));
            return summarize_steps(list, in_a_row);
        }
        runner
            .read_remaining_pages(lookup, &mut slices, budget - PARALLEL_SLICE_COUNT)
            .await;
        summarize_steps(
            note_page_limit(merge_slices(first, slices), budget),
            in_a_row,
        )
    }

    /// Reads the first page of each slice. Adjacent slices share their boundary, so that no charge
    /// is missed.
    async fn read_first_pages(
        &self,
        lookup: &LookupDefinition,
        window: TimeWindow,
    ) -> Vec<PeriodSlice> {
        let count = u64::try_from(PARALLEL_SLICE_COUNT).unwrap_or(1);
        let length = age(window.from, window.to.min(clock::now())).0;
        let edge = |nth: u64| {
            if nth == count {
                window.to
            } else {
                Seconds(length / count * nth).after(window.from)
            }
        };
        let mut reads = Vec::new();
        for nth in 0..count {
            let window = TimeWindow {
                from: edge(nth),
                to: edge(nth + 1),
            };
            reads.push(async move {
                PeriodSlice {
                    window,
                    listed: self.list_of_time(lookup, window, None, 1).await,
                }
            });
        }
        join_all(reads).await
    }

    /// Reads further pages until every time slice has ended, one has failed, or `budget` more pages were read.
    async fn read_remaining_pages(
        &self,
        lookup: &LookupDefinition,
        slices: &mut [PeriodSlice],
        mut budget: usize,
    ) {
        let is_sound = |slice: &PeriodSlice| {
            slice.listed.has_more_pages() || slice.listed.completeness == Completeness::Complete
        };
        while budget > 0 && slices.iter().all(is_sound) {
            let open = slices
                .iter_mut()
                .filter(|slice| slice.listed.has_more_pages());
            let open: Vec<&mut PeriodSlice> = open.take(budget).collect();
            let Some(pages) = budget.checked_div(open.len()) else {
                return;
            };
            let mut reads = Vec::new();
            for slice in open {
                reads.push(async move {
                    let next = self
                        .list_of_time(lookup, slice.window, slice.listed.cursor.take(), pages)
                        .await;
                    let read = next.steps.len().max(1);
                    slice.listed.append_pages(next);
                    read
                });
            }
            budget = budget.saturating_sub(join_all(reads).await.into_iter().sum());
        }
    }

    /// Whether a charge that took money has been found by id for every one of these payments.
    async fn are_all_found_by_id(&self, queries: &[&'a ProviderLookUpQuery]) -> bool {
        let mut stored = Vec::new();
        for query in queries {
            if self.has_found_money(query) {
                continue;
            }
            let Some(id) = &query.provider_ref else {
                return false;
            };
            stored.push(async move {
                let found = self.fetch_by_id(id, &mut Vec::new()).await;
                matches!(found, Ok(Some(charge)) if charge.class.has_ever_moved_money())
            });
        }
        let found: Vec<bool> = stream::iter(stored)
            .buffer_unordered(MAX_CONCURRENT_LOOKUPS)
            .collect()
            .await;
        !found.contains(&false)
    }

    /// Whether the list for the period of a payment's attempts was skipped or not read to its end.
    pub(super) fn is_period_unread(&self, query: &ProviderLookUpQuery) -> bool {
        if self.attempt_period == AttemptPeriodListing::Skip {
            return true;
        }
        self.periods.covering(query).is_some_and(|period| {
            let key = (self.account.clone(), period.window.from);
            self.cut_short.contains(&key)
        })
    }
}

/// Merges the first pages of a charge list with the time slices that were read in parallel. An object that appears more
/// than once is kept in the version that was read last.
fn merge_slices(mut first: ChargeList, slices: Vec<PeriodSlice>) -> ChargeList {
    first.completeness = Completeness::Complete;
    for PeriodSlice { mut listed, .. } in slices {
        first.completeness = first.completeness.max(listed.completeness);
        first.charges.append(&mut listed.charges);
        first.steps.append(&mut listed.steps);
    }
    first.charges.reverse();
    first.remove_repeats();
    first
}

fn note_page_limit(mut list: ChargeList, pages: usize) -> ChargeList {
    if list.has_more_pages() {
        list.completeness = Completeness::TooLong(pages);
    }
    list
}

/// Replaces the successful requests after the first `kept` by one summary line in the trace, because hundreds of them
/// would not fit into a stored provider lookup.
fn summarize_steps(mut list: ChargeList, kept: usize) -> ChargeList {
    let later = list.steps.split_off(kept.min(list.steps.len()));
    let (read, failed): (Vec<LookupTraceEntry>, Vec<LookupTraceEntry>) = later
        .into_iter()
        .partition(|step| step.response == Some(ResponseUse::Read));
    let mut digest = Sha256::new();
    for step in &read {
        digest.update(step.body_sha256.as_deref().unwrap_or_default());
    }
    if let Some(example) = read.first() {
        list.steps.push(LookupTraceEntry {
            asked: LookupSubject::Described(format!(
                "{} and {} more pages of that period",
                example.asked,
                read.len() - 1
            )),
            answered: "200".to_owned(),
            response: Some(ResponseUse::Read),
            body_sha256: Some(hex::encode(digest.finalize())),
            ..LookupTraceEntry::default()
        });
    }
    list.steps.extend(failed);
    list
}
