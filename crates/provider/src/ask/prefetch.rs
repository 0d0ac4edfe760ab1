//! Reads many known charges from pages of the list by time, where one page often holds several.

use std::cmp::Reverse;
use std::sync::Arc;

use futures_util::stream::{self, StreamExt as _};

use payments::query::{Query, Window};
use payments::time::Seconds;

use super::super::adapter::{Consistency, Detail, LookUp, Shape, Sorting};
use super::super::template::Id;
use super::together::{AT_ONCE, Lists};
use super::{Asking, Completeness, Listed};

/// With fewer charges than this, each is read by its id.
const FEWEST_CHARGES: usize = 11;

/// The number of neighbouring charges whose pages are read one after another.
const NEIGHBOURS: usize = 12;

/// How far back from a charge its page may reach.
const REACH: Seconds = Seconds(30 * 86_400);

impl Asking<'_> {
    /// Reads the pages that hold the queries' charges, so that those need no request by id. Each
    /// query has a charge's id and time.
    pub async fn prefetch_by_id(&mut self) {
        let adapter = self.adapter;
        let is_current = |list: &&LookUp| {
            list.consistency == Consistency::Strong
                && list.detail == Detail::Whole
                && list.sorting == Sorting::Filtered
                && list.longest_period.is_none()
        };
        let by_id = adapter.look_ups.iter().find(|one| {
            one.matched == Some(Id::ProviderRef) && one.object.is_empty() && one.shape == Shape::One
        });
        let list = adapter.list_of(&adapter.main).filter(is_current);
        let (Some(list), Some(by_id), true) = (list, by_id, self.queries.len() >= FEWEST_CHARGES)
        else {
            return;
        };
        let mut wanted: Vec<&Query> = self.queries.iter().collect();
        wanted.sort_by_key(|query| (&query.account, Reverse(query.window.map(|at| at.to))));
        let mut reads = Vec::new();
        for of_account in wanted.chunk_by(|one, next| one.account == next.account) {
            for neighbours in of_account.chunks(NEIGHBOURS) {
                let own = self.fork(neighbours.first().and_then(|one| one.account.clone()));
                reads.push(async move { own.read_pages_of(list, by_id, neighbours).await });
            }
        }
        let found: Vec<Lists> = stream::iter(reads)
            .buffer_unordered(AT_ONCE)
            .collect()
            .await;
        self.shared = Arc::new(found.into_iter().flatten().collect());
    }

    /// Reads one page for each charge that no earlier page has shown. The charges are newest first.
    async fn read_pages_of(&self, list: &LookUp, by_id: &LookUp, wanted: &[&Query]) -> Lists {
        let key =
            |query: &Query| Some((self.account.clone(), self.target(by_id, query, None).ok()?));
        let mut found = Lists::new();
        for next in wanted {
            let is_unread = key(next).is_some_and(|key| !found.contains_key(&key));
            let Some(Window { to, .. }) = next.window.filter(|_| is_unread) else {
                continue;
            };
            let from = REACH.before(to);
            let page = self.list_of_time(list, Window { from, to }, None, 1).await;
            let before = found.len();
            for query in wanted {
                let mut charges = page.charges.iter();
                let charge = charges.find(|one| one.own_id == query.provider_ref);
                if let Some((key, charge)) = key(query).zip(charge) {
                    let own = Listed {
                        charges: vec![charge.clone()],
                        rest: Completeness::Complete,
                        steps: page.steps.clone(),
                        ..Listed::from_page(None)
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
