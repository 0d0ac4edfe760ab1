//! Reads many known charges from pages of the list by time, where one page often holds several.

use std::cmp::Reverse;
use std::sync::Arc;

use futures_util::stream::{self, StreamExt as _};

use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::time::Seconds;

use super::LookupRunner;
use super::pages::ChargeList;
use super::together::{ChargeListCache, MAX_CONCURRENT_LOOKUPS};
use crate::adapter::{
    ChargeListTimeFilter, ListedChargeDetail, LookupConsistency, LookupDefinition,
    LookupResponseShape,
};

/// The minimum number of charges for which pages of the provider's list are prefetched. With fewer charges, each is
/// fetched by its id.
const MIN_CHARGES_TO_PREFETCH: usize = 11;

/// The number of charges, adjacent in time, that form one prefetch group. The list pages for one group are read one
/// after another.
const CHARGES_PER_PREFETCH_GROUP: usize = 12;

/// The length of the period that is listed to prefetch a known charge. The period ends at the time of that charge.
const PREFETCH_PERIOD_BEFORE_CHARGE: Seconds = Seconds(30 * 86_400);

impl<'a> LookupRunner<'a> {
    /// Returns the list by time and the lookup by id, if a page of the one can stand in for requests of the other. It
    /// must then show whole charges as they are now, in one request.
    fn list_in_place_of_ids(&self) -> Option<(&'a LookupDefinition, &'a LookupDefinition)> {
        let adapter = self.adapter;
        let by_id = adapter.look_ups.iter().find(|lookup| {
            lookup.is_by_provider_id()
                && lookup.object.is_empty()
                && lookup.shape == LookupResponseShape::One
        })?;
        let list = adapter.list_by_time(&adapter.main)?;
        let can_stand_in = self.queries.len() >= MIN_CHARGES_TO_PREFETCH
            && list.consistency == LookupConsistency::Strong
            && list.detail == ListedChargeDetail::Whole
            && list.sorting == ChargeListTimeFilter::Filtered
            && list.longest_period.is_none();
        can_stand_in.then_some((list, by_id))
    }

    /// Spares a payment the request for its stored id, if the shared list of the time of its attempts has that charge.
    pub fn take_known_charges_from_lists(&mut self) {
        let Some((list, by_id)) = self.list_in_place_of_ids() else {
            return;
        };
        let listed = |query: &ProviderLookUpQuery| {
            let id = query.provider_ref.as_ref()?;
            let path = self.request_path(list, query, self.periods.covering(query));
            let pages = self.cached_list(&(query.account.clone(), path.ok()?))?;
            let mut charges = pages.charges.iter();
            let own = ChargeList {
                charges: vec![charges.find(|one| one.own_id.as_ref() == Some(id))?.clone()],
                started_at: pages.started_at,
                ..ChargeList::new()
            };
            let path = self.request_path(by_id, query, None).ok()?;
            Some(((query.account.clone(), path), own))
        };
        let found: ChargeListCache = self.queries.iter().filter_map(listed).collect();
        Arc::make_mut(&mut self.shared).extend(found);
    }

    /// Reads the pages of the provider's charge list that contain the charges to be looked up, so that these need no
    /// request by id. Each query must have the id and time of its charge.
    pub async fn prefetch_known_charges(&mut self) {
        let Some((list, by_id)) = self.list_in_place_of_ids() else {
            return;
        };
        let mut wanted: Vec<&ProviderLookUpQuery> = self.queries.iter().collect();
        wanted.sort_by_key(|query| (&query.account, Reverse(query.window.map(|at| at.to))));
        let mut reads = Vec::new();
        for of_account in wanted.chunk_by(|query, next| query.account == next.account) {
            for neighbours in of_account.chunks(CHARGES_PER_PREFETCH_GROUP) {
                let account = neighbours.first().and_then(|query| query.account.clone());
                let runner = self.for_account(account);
                reads.push(async move { runner.read_pages_with(list, by_id, neighbours).await });
            }
        }
        let found: Vec<ChargeListCache> = stream::iter(reads)
            .buffer_unordered(MAX_CONCURRENT_LOOKUPS)
            .collect()
            .await;
        self.shared = Arc::new(found.into_iter().flatten().collect());
    }

    /// Reads one page of the provider's charge list for each charge in `wanted` that no earlier page contained.
    /// `wanted` is sorted newest first.
    async fn read_pages_with(
        &self,
        list: &LookupDefinition,
        by_id: &LookupDefinition,
        wanted: &[&ProviderLookUpQuery],
    ) -> ChargeListCache {
        let key = |query: &ProviderLookUpQuery| {
            Some((
                self.account.clone(),
                self.request_path(by_id, query, None).ok()?,
            ))
        };
        let mut found = ChargeListCache::new();
        let mut pages = 0;
        for next in wanted {
            let (Some(next_key), Some(TimeWindow { to, .. })) = (key(next), next.window) else {
                continue;
            };
            if found.contains_key(&next_key) {
                continue;
            }
            let from = PREFETCH_PERIOD_BEFORE_CHARGE.before(to);
            let page = self
                .list_of_time(list, TimeWindow { from, to }, None, 1)
                .await;
            let before = found.len();
            for query in wanted {
                let mut charges = page.charges.iter();
                let charge = charges.find(|charge| charge.own_id == query.provider_ref);
                if let Some((key, charge)) = key(query).zip(charge) {
                    let own = ChargeList {
                        charges: vec![charge.clone()],
                        steps: page.steps.clone(),
                        ..ChargeList::new()
                    };
                    found.insert(key, own);
                }
            }
            pages += 1;
            // The others are too far apart for a page to save a request. A single page does not show that, because the
            // neighbours of its charge may belong to another group.
            if found.len() == before || (pages > 1 && found.len() <= pages) {
                break;
            }
        }
        found
    }
}
