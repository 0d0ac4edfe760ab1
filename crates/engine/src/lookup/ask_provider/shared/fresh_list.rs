//! Reads known charges afresh from the provider's list, for the steps of a large plan. Nothing here uses the database,
//! so the charges of the next batch can be read while one is written.

use std::collections::BTreeMap;

use futures_util::stream::{self, StreamExt as _};

use crate::clock;
use payments::evidence::ObservedCharge;
use payments::ids::ProviderRef;
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds, age};
use provider::{ChargeListCursor, HttpProvider};

/// Charges that are further apart than this are not read from one list.
const MAX_GAP_IN_LIST: Seconds = Seconds(60);

/// Fewer charges than this are read faster by their ids.
const MIN_CHARGES_PER_LIST: usize = 3;

const MAX_CONCURRENT_LISTS: usize = 10;

/// The length of a slice, in tenths of a page. Shorter slices would waste requests on pages that are half empty.
const SLICE_TENTHS_OF_PAGE: u64 = 54;

/// Providers filter by whole seconds, so each slice reads up to one second more than it needs.
const SHORTEST_SLICE: Seconds = Seconds(8);

/// A charge as this process has read it.
#[derive(Debug, Clone)]
pub(super) struct ChargeReading {
    pub charge: ObservedCharge,
    pub read_at: Instant,
}

pub(super) type ChargeReadings = BTreeMap<ProviderRef, ChargeReading>;

/// Reads these saved charges again. A charge that the list does not show in time is left out, and so is one whose order
/// has another charge in the list.
pub(super) async fn read_from_list(
    provider: &HttpProvider,
    mut saved: Vec<ObservedCharge>,
) -> ChargeReadings {
    saved.retain(|charge| charge.created_at.is_some());
    saved.sort_by_key(|charge| charge.created_at);
    let read_at = clock::now().0;
    let mut lists = Vec::new();
    for run in runs(&saved, provider.can_filter_charge_list_by_time()) {
        lists.push(list_run(provider, run, &saved));
    }
    let listed = stream::iter(lists)
        .buffer_unordered(MAX_CONCURRENT_LISTS)
        .concat()
        .await;
    let mut readings = ChargeReadings::new();
    for wanted in &saved {
        if let Some(charge) = find_if_sole_payment(&listed, wanted).cloned() {
            readings.insert(
                wanted.provider_ref.clone(),
                ChargeReading { charge, read_at },
            );
        }
    }
    readings
}

/// Finds a charge in a list, unless another charge of its order may have taken money too.
fn find_if_sole_payment<'l>(
    listed: &'l [ObservedCharge],
    wanted: &ObservedCharge,
) -> Option<&'l ObservedCharge> {
    let has_rival = listed.iter().any(|other| {
        is_related(other, wanted) && !other.is_same_charge(wanted) && !other.is_unpaid()
    });
    if has_rival {
        return None;
    }
    listed.iter().find(|charge| charge.is_same_charge(wanted))
}

fn is_related_to_any(listed: &ObservedCharge, wanted: &[ObservedCharge]) -> bool {
    wanted.iter().any(|wanted| is_related(listed, wanted))
}

fn time_between(earlier: &ObservedCharge, later: &ObservedCharge) -> Seconds {
    let times = earlier.created_at.zip(later.created_at);
    times.map_or(Seconds(0), |(earlier, later)| age(earlier, later))
}

fn is_related(listed: &ObservedCharge, wanted: &ObservedCharge) -> bool {
    listed.is_same_charge(wanted)
        || (listed.order.is_some() && listed.order == wanted.order)
        || (listed.reference.is_some() && listed.reference == wanted.reference)
}

fn period_of(charges: &[ObservedCharge]) -> Option<TimeWindow> {
    Some(TimeWindow {
        from: charges.first()?.created_at?,
        to: Seconds(1).after(charges.last()?.made_at()?.max(charges.last()?.created_at?)),
    })
}

/// Divides charges, which are sorted by time, into those that share a list.
fn runs(charges: &[ObservedCharge], can_filter_by_time: bool) -> Vec<&[ObservedCharge]> {
    charges
        .chunk_by(|charge, next| {
            !can_filter_by_time || time_between(charge, next) <= MAX_GAP_IN_LIST
        })
        .filter(|run| run.len() >= MIN_CHARGES_PER_LIST)
        .collect()
}

/// Lists the first page of a run, which shows how busy the shop was, and then the rest in slices side by side.
async fn list_run(
    provider: &HttpProvider,
    run: &[ObservedCharge],
    wanted: &[ObservedCharge],
) -> Vec<ObservedCharge> {
    if !provider.can_filter_charge_list_by_time() {
        return list_slice(provider, run, wanted).await;
    }
    let Some(period) = period_of(run) else {
        return Vec::new();
    };
    let probe = ChargeListCursor::from(period).page_by_page();
    let Ok(first) = provider.list_next_charge_pages(probe).await else {
        return Vec::new();
    };
    let page_length = time_covered_by(&first.charges);
    let mut related = first.charges;
    related.retain(|listed| is_related_to_any(listed, wanted));
    let mut unread = run.to_vec();
    unread.retain(|charge| !related.iter().any(|listed| listed.is_same_charge(charge)));
    if first.rest.is_some() {
        let mut lists = Vec::new();
        for slice in slices_worth_listing(&unread, page_length) {
            lists.push(list_slice(provider, slice, wanted));
        }
        let lists = stream::iter(lists).buffer_unordered(MAX_CONCURRENT_LISTS);
        related.extend(lists.concat().await);
    }
    related
}

/// Returns how much time a page of charges covers. Providers state their times in whole seconds.
fn time_covered_by(page: &[ObservedCharge]) -> Seconds {
    let times = || page.iter().filter_map(ObservedCharge::made_at);
    let span = times().min().zip(times().max());
    Seconds(span.map_or(0, |(oldest, newest)| age(oldest, newest).0) + 1)
}

/// Divides charges, which are sorted by time, into slices of a few pages. A slice that has more pages than charges is
/// left out, because those are read faster by their ids.
fn slices_worth_listing(
    charges: &[ObservedCharge],
    page_length: Seconds,
) -> Vec<&[ObservedCharge]> {
    let longest = page_length.0.saturating_mul(SLICE_TENTHS_OF_PAGE) / 10;
    let longest = longest.max(SHORTEST_SLICE.0);
    let (mut slices, mut rest) = (Vec::new(), charges);
    while let Some(first) = rest.first() {
        let count = rest.partition_point(|charge| time_between(first, charge).0 <= longest);
        let (slice, later) = rest.split_at(count.max(1));
        let span = slice.last().map_or(0, |last| time_between(first, last).0);
        if usize::try_from(span / page_length.0).is_ok_and(|pages| pages < slice.len()) {
            slices.push(slice);
        }
        rest = later;
    }
    slices
}

/// Returns the listed charges that are related to a wanted one. It stops once asking by id would have been cheaper.
async fn list_slice(
    provider: &HttpProvider,
    slice: &[ObservedCharge],
    wanted: &[ObservedCharge],
) -> Vec<ObservedCharge> {
    let mut rest = period_of(slice).map(ChargeListCursor::from);
    let (mut related, mut requests) = (Vec::new(), 0);
    while requests < slice.len()
        && let Some(list) = rest.take()
        && let Ok(pages) = provider.list_next_charge_pages(list).await
    {
        requests += pages.requests.max(1);
        rest = pages.rest;
        let charges = pages.charges.into_iter();
        related.extend(charges.filter(|listed| is_related_to_any(listed, wanted)));
    }
    related
}
