//! Reads many known charges from pages of the list by time, where one page often holds several.

use std::cmp::Reverse;
use std::sync::Arc;

use futures_util::stream::{self, StreamExt as _};

use payments::query::{Query, Window};
use payments::time::Seconds;

use super::super::adapter::{
    ListedChargeDetail, LookUp, LookUpConsistency, LookUpResponseShape, TimeListFiltering,
};
use super::super::template::LookUpIdKind;
use super::together::{ChargeListCache, MAX_CONCURRENT_LOOK_UPS};
use super::{FetchedChargeList, LookUpCompleteness, LookUpRunner};

/// With fewer charges than this, each is read by its id.
const MIN_CHARGES_TO_PREFETCH: usize = 11;

/// The number of neighbouring charges whose pages are read one after another.
const CHARGES_PER_PREFETCH_GROUP: usize = 12;

/// How far before a charge the period begins that is listed to prefetch it.
const PREFETCH_LOOKBACK: Seconds = Seconds(30 * 86_400);

impl LookUpRunner<'_> {
    /// Reads the pages that hold the queries' charges, so that those need no request by id. Each
    /// query has a charge's id and time.
    pub async fn prefetch_known_charges(&mut self) {
        let adapter = self.adapter;
        let is_current = |list: &&LookUp| {
            list.consistency == LookUpConsistency::Strong
                && list.detail == ListedChargeDetail::Whole
                && list.sorting == TimeListFiltering::Filtered
                && list.longest_period.is_none()
        };
        let by_id = adapter.look_ups.iter().find(|one| {
            one.matched == Some(LookUpIdKind::ProviderRef)
                && one.object.is_empty()
                && one.shape == LookUpResponseShape::One
        });
        let list = adapter
            .period_look_up_for_object_kind(&adapter.main)
            .filter(is_current);
        let (Some(list), Some(by_id), true) =
            (list, by_id, self.queries.len() >= MIN_CHARGES_TO_PREFETCH)
        else {
            return;
        };
        let mut wanted: Vec<&Query> = self.queries.iter().collect();
        wanted.sort_by_key(|query| (&query.account, Reverse(query.window.map(|at| at.to))));
        let mut reads = Vec::new();
        for of_account in wanted.chunk_by(|one, next| one.account == next.account) {
            for neighbours in of_account.chunks(CHARGES_PER_PREFETCH_GROUP) {
                let own =
                    self.fork_for_account(neighbours.first().and_then(|one| one.account.clone()));
                reads
                    .push(async move { own.read_pages_for_charges(list, by_id, neighbours).await });
            }
        }
        let found: Vec<ChargeListCache> = stream::iter(reads)
            .buffer_unordered(MAX_CONCURRENT_LOOK_UPS)
            .collect()
            .await;
        self.shared = Arc::new(found.into_iter().flatten().collect());
    }

    /// Reads one page for each charge that no earlier page has shown. The charges are newest first.
    async fn read_pages_for_charges(
        &self,
        list: &LookUp,
        by_id: &LookUp,
        wanted: &[&Query],
    ) -> ChargeListCache {
        let key = |query: &Query| {
            Some((
                self.account.clone(),
                self.build_request_path(by_id, query, None).ok()?,
            ))
        };
        let mut found = ChargeListCache::new();
        for next in wanted {
            let is_unread = key(next).is_some_and(|key| !found.contains_key(&key));
            let Some(Window { to, .. }) = next.window.filter(|_| is_unread) else {
                continue;
            };
            let from = PREFETCH_LOOKBACK.before(to);
            let page = self.list_of_time(list, Window { from, to }, None, 1).await;
            let before = found.len();
            for query in wanted {
                let mut charges = page.charges.iter();
                let charge = charges.find(|one| one.own_id == query.provider_ref);
                if let Some((key, charge)) = key(query).zip(charge) {
                    let own = FetchedChargeList {
                        charges: vec![charge.clone()],
                        rest: LookUpCompleteness::Complete,
                        steps: page.steps.clone(),
                        ..FetchedChargeList::starting_at_cursor(None)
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
