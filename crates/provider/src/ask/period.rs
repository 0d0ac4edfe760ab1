//! Reads the list of a period for look-ups. A long list is read in parallel slices, and a very long
//! one is left unread if ids have already found the charges.

use std::collections::BTreeSet;

use futures_util::future::{join, join_all};
use futures_util::stream::{self, StreamExt as _};
use sha2::{Digest as _, Sha256};

use payments::evidence::LookupStep;
use payments::query::{Query, Window};
use payments::text::hex;
use payments::time::{Instant, Seconds, age};

use super::super::adapter::{LookUp, Sorting};
use super::super::clock;
use super::super::reply::AttemptPeriod;
use super::super::window::Span;
use super::together::{AT_ONCE, Searches};
use super::{Asking, Completeness, Listed};

/// The number of pages that are read one after another before a list counts as long.
const FIRST_PAGES: usize = 2;

/// The number of parts in which a long list is read.
const SLICES: usize = 8;

/// The most pages of one list, however many payments it covers.
const MOST_PAGES: usize = 2_000;

/// One part of a period, and what has been read of it.
struct Slice {
    window: Window,
    listed: Listed,
}

impl Listed {
    pub(super) fn extend_to(&mut self, at: Option<Instant>) {
        let Some(at) = at else { return };
        let extent = self.extent.get_or_insert(Window { from: at, to: at });
        extent.from = extent.from.min(at);
        extent.to = extent.to.max(at);
    }

    fn has_more(&self) -> bool {
        matches!(self.rest, Completeness::TooLong(_))
    }

    /// Adds the pages that followed.
    fn continue_with(&mut self, mut next: Self) {
        self.charges.append(&mut next.charges);
        self.steps.append(&mut next.steps);
        self.rest = next.rest;
        self.cursor = next.cursor;
    }
}

impl Slice {
    /// Estimates the number of pages from the time that the first one covers.
    fn pages(&self, now: Instant) -> u64 {
        match self.listed.extent.filter(|_| self.listed.has_more()) {
            Some(page) => {
                age(self.window.from, self.window.to.min(now)).0 / age(page.from, page.to).0.max(1)
            }
            None => 1,
        }
    }
}

impl<'a> Asking<'a> {
    pub(super) async fn read_period(&mut self, look_up: &LookUp, span: Span) -> Listed {
        let window = span.window;
        let period = (self.account.clone(), window.from);
        if self.cut_short.contains(&period) {
            return self.list_of_time(look_up, window, None, 1).await;
        }
        let one = self.limits.pages;
        let budget = one.saturating_mul(span.records).min(MOST_PAGES.max(one));
        let in_a_row = if budget < SLICES * 2 || look_up.sorting == Sorting::NewestFirst {
            budget
        } else {
            FIRST_PAGES
        };
        let mut first = self.list_of_time(look_up, window, None, in_a_row).await;
        if !first.has_more() || in_a_row == budget {
            return first;
        }
        let queries = self.queries;
        let is_covered = |query: &&Query| {
            query.account == self.account && self.spans.holding(query) == Some(span)
        };
        let covered: Vec<&Query> = queries.iter().filter(is_covered).collect();
        let own = self.fork(self.account.clone());
        let searching = self.search_ahead(&covered, Searches::All);
        let (mut slices, mut searched) = join(own.begin_slices(look_up, window), searching).await;
        self.lists.append(&mut searched);
        if slices
            .iter()
            .any(|slice| slice.listed.rest == Completeness::FilterIgnored)
        {
            // The provider does not filter so finely, so the list is read as a whole.
            let rest = self
                .list_of_time(look_up, window, first.cursor.take(), budget - in_a_row)
                .await;
            first.continue_with(rest);
            return with_limit(first, budget);
        }
        let now = clock::now();
        let share = u64::try_from(one / SLICES).unwrap_or(u64::MAX);
        let long = slices.iter().filter(|slice| slice.pages(now) > share);
        if long.count() > SLICES / 2 && self.are_found_by_id(&covered).await {
            self.cut_short.insert(period);
            let mut list = joined(first, slices);
            let pages = list.steps.len();
            list.rest = list.rest.max(Completeness::TooLong(pages));
            return with_summary(list, in_a_row);
        }
        own.finish_slices(look_up, &mut slices, budget - SLICES)
            .await;
        with_summary(with_limit(joined(first, slices), budget), in_a_row)
    }

    /// Reads the first page of each slice. Adjacent slices share their boundary, so that no charge
    /// is missed.
    async fn begin_slices(&self, look_up: &LookUp, window: Window) -> Vec<Slice> {
        let count = u64::try_from(SLICES).unwrap_or(1);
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
            let window = Window {
                from: edge(nth),
                to: edge(nth + 1),
            };
            reads.push(async move {
                Slice {
                    window,
                    listed: self.list_of_time(look_up, window, None, 1).await,
                }
            });
        }
        join_all(reads).await
    }

    /// Reads on until every slice has ended, one has failed, or `budget` more pages were read.
    async fn finish_slices(&self, look_up: &LookUp, slices: &mut [Slice], mut budget: usize) {
        let is_sound =
            |slice: &Slice| slice.listed.has_more() || slice.listed.rest == Completeness::Complete;
        while budget > 0 && slices.iter().all(is_sound) {
            let open = slices.iter_mut().filter(|slice| slice.listed.has_more());
            let open: Vec<&mut Slice> = open.take(budget).collect();
            let Some(pages) = budget.checked_div(open.len()) else {
                return;
            };
            let mut reads = Vec::new();
            for slice in open {
                reads.push(async move {
                    let next = self
                        .list_of_time(look_up, slice.window, slice.listed.cursor.take(), pages)
                        .await;
                    let read = next.steps.len().max(1);
                    slice.listed.continue_with(next);
                    read
                });
            }
            budget = budget.saturating_sub(join_all(reads).await.into_iter().sum());
        }
    }

    /// Whether each payment has a charge that moved money, and that one of our ids has found.
    async fn are_found_by_id(&self, queries: &[&'a Query]) -> bool {
        let mut stored = Vec::new();
        for query in queries {
            let searches = self.search_results(query);
            let mut charges = searches.iter().flat_map(|list| &list.charges);
            if charges.any(|charge| charge.class.moved_money() && charge.carries_an_id_of(query)) {
                continue;
            }
            let Some(id) = &query.provider_ref else {
                return false;
            };
            stored.push(async move {
                let found = self.by_id(id, &mut Vec::new()).await;
                matches!(found, Ok(Some(charge)) if charge.class.moved_money())
            });
        }
        let found: Vec<bool> = stream::iter(stored)
            .buffer_unordered(AT_ONCE)
            .collect()
            .await;
        !found.contains(&false)
    }

    /// Whether the time of a payment's attempts was not listed to its end.
    pub(super) fn has_left_period_unread(&self, query: &Query) -> bool {
        let is_cut_short = |span: Span| {
            let period = (self.account.clone(), span.window.from);
            self.cut_short.contains(&period)
        };
        self.attempt_period == AttemptPeriod::Skip
            || self.spans.holding(query).is_some_and(is_cut_short)
    }
}

/// Joins the first pages of a list and its slices. Each object is kept once, as it was read last.
fn joined(mut first: Listed, slices: Vec<Slice>) -> Listed {
    first.rest = Completeness::Complete;
    for Slice { mut listed, .. } in slices {
        first.rest = first.rest.max(listed.rest);
        first.charges.append(&mut listed.charges);
        first.steps.append(&mut listed.steps);
    }
    let mut seen = BTreeSet::new();
    first.charges.reverse();
    first
        .charges
        .retain(|charge| charge.own_id.clone().is_none_or(|id| seen.insert(id)));
    first
}

fn with_limit(mut list: Listed, pages: usize) -> Listed {
    if list.has_more() {
        list.rest = Completeness::TooLong(pages);
    }
    list
}

/// Replaces the successful requests after the first `kept` by one step, because hundreds of them
/// would not fit into a stored look-up.
fn with_summary(mut list: Listed, kept: usize) -> Listed {
    let later = list.steps.split_off(kept.min(list.steps.len()));
    let (read, failed): (Vec<LookupStep>, Vec<LookupStep>) =
        later.into_iter().partition(|step| step.answered == "200");
    let mut digest = Sha256::new();
    for step in &read {
        digest.update(step.body_sha256.as_deref().unwrap_or_default());
    }
    if let Some(example) = read.first() {
        list.steps.push(LookupStep {
            asked: format!(
                "{} and {} more pages of that period",
                example.asked,
                read.len() - 1
            ),
            answered: "200".to_owned(),
            body_sha256: Some(hex(&digest.finalize())),
            ..LookupStep::default()
        });
    }
    list.steps.extend(failed);
    list
}
