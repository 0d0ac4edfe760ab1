//! Reads many known charges from pages of the list by time, where one page often holds several.

use std::cmp::Reverse;
use std::sync::Arc;

use futures_util::stream::{self, StreamExt as _};

use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::time::Seconds;

use super::pages::ChargeList;
use super::together::{ChargeListCache, MAX_CONCURRENT_LOOKUPS};
use super::{Completeness, LookupRunner};
use crate::adapter::template::LookupIdKind;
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

impl LookupRunner<'_> {
    /// Reads the pages of the provider's charge list that contain the charges to be looked up, so that these need no
    /// request by id. Each query must have the id and time of its charge.
    pub async fn prefetch_known_charges(&mut self) {
        let adapter = self.adapter;
        let is_current = |list: &&LookupDefinition| {
            list.consistency == LookupConsistency::Strong
                && list.detail == ListedChargeDetail::Whole
                && list.sorting == ChargeListTimeFilter::Filtered
                && list.longest_period.is_none()
        };
        let by_id = adapter.look_ups.iter().find(|one| {
            one.matched == Some(LookupIdKind::ProviderRef)
                && one.object.is_empty()
                && one.shape == LookupResponseShape::One
        });
        let list = adapter.list_by_time(&adapter.main).filter(is_current);
        let (Some(list), Some(by_id), true) =
            (list, by_id, self.queries.len() >= MIN_CHARGES_TO_PREFETCH)
        else {
            return;
        };
        let mut wanted: Vec<&ProviderLookUpQuery> = self.queries.iter().collect();
        wanted.sort_by_key(|query| (&query.account, Reverse(query.window.map(|at| at.to))));
        let mut reads = Vec::new();
        for of_account in wanted.chunk_by(|one, next| one.account == next.account) {
            for neighbours in of_account.chunks(CHARGES_PER_PREFETCH_GROUP) {
                let own = self.for_account(neighbours.first().and_then(|one| one.account.clone()));
                reads.push(async move {
                    own.fetch_list_pages_with_charges(list, by_id, neighbours)
                        .await
                });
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
    async fn fetch_list_pages_with_charges(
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
        for next in wanted {
            let is_unread = key(next).is_some_and(|key| !found.contains_key(&key));
            let Some(TimeWindow { to, .. }) = next.window.filter(|_| is_unread) else {
                continue;
            };
            let from = PREFETCH_PERIOD_BEFORE_CHARGE.before(to);
            let page = self
                .list_of_time(list, TimeWindow { from, to }, None, 1)
                .await;
            let before = found.len();
            for query in wanted {
                let mut charges = page.charges.iter();
                let charge = charges.find(|one| one.own_id == query.provider_ref);
                if let Some((key, charge)) = key(query).zip(charge) {
                    let own = ChargeList {
                        charges: vec![charge.clone()],
                        completeness: Completeness::Complete,
                        steps: page.steps.clone(),
                        ..ChargeList::starting_at(None)
                    };
                    found.insert(key, own);
                }
            }
            // The others are too far apart for a page to save a request.
            if found.len() <= before + 1 {
                break;
            }
        }
        found
    }
}
