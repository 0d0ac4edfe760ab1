//! Lets the look-ups of several payments share their requests and run at the same time.

use std::collections::BTreeMap;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, StreamExt as _};
use tokio::time::{Instant as Moment, sleep};

use payments::fault::step;
use payments::ids::ProviderAccount;
use payments::query::Query;

use super::super::adapter::{Consistency, LookUp, Shape};
use super::super::get_only::Reply;
use super::super::pace::AnyOf;
use super::super::reply::AttemptPeriod;
use super::super::template::{self, Id};
use super::{Asking, Completeness, ListCondition, Listed, Trace};

/// The number of look-ups or searches that run at the same time.
pub const AT_ONCE: usize = 12;

/// The number of times that a request is repeated after a 429.
const RETRIES: usize = 3;

/// A 429 that asks for a longer pause than this many seconds is reported instead.
const LONGEST_PAUSE: u64 = 5;

/// An account and a request.
pub(super) type Key = (Option<ProviderAccount>, String);

pub(super) type Lists = BTreeMap<Key, Listed>;

/// The reaction to a 429. The rate is halved in either case.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum OnRateLimit {
    /// The request fails, so that an operator who is waiting for one payment sees the error at
    /// once.
    Report,
    /// The request is repeated after a short pause, so that one refusal does not waste a long list.
    Retry,
}

/// Selects the searches that are prefetched.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Searches {
    /// Only those that cover several payments. A payment may turn out not to need its own.
    Combined,
    All,
}

/// One payment's search.
#[derive(Clone)]
struct Search<'a> {
    key: Key,
    look_up: &'a LookUp,
    query: &'a Query,
}

impl<'a> Asking<'a> {
    /// Returns a separate state for concurrent requests. It shares the prefetched lists.
    pub fn fork(&self, account: Option<ProviderAccount>) -> Self {
        Self {
            queries: self.queries,
            adapter: self.adapter,
            client: self.client,
            pace: self.pace,
            on_rate_limit: OnRateLimit::Retry,
            limits: self.limits,
            spans: Arc::clone(&self.spans),
            attempt_period: self.attempt_period,
            deadline: self.deadline,
            account,
            lists: BTreeMap::new(),
            shared: Arc::clone(&self.shared),
            account_lists: Arc::clone(&self.account_lists),
            cut_short: self.cut_short.clone(),
            known: BTreeMap::new(),
            wrappers: BTreeMap::new(),
            locations: self.locations.clone(),
        }
    }

    pub(super) fn listed(&self, key: &Key) -> Option<&Listed> {
        self.lists.get(key).or_else(|| self.shared.get(key))
    }

    /// Sends a request when the rate limits allow it.
    pub(super) async fn paced<E: Display, F: Future<Output = Result<Reply, E>>>(
        &self,
        consistency: Option<Consistency>,
        send: impl Fn() -> F,
    ) -> Result<Reply, String> {
        let searches = self.pace.searches.as_ref();
        let searches = searches.filter(|_| consistency == Some(Consistency::Search));
        let paces = [searches, Some(&self.pace.requests)];
        let mut retries = 0;
        loop {
            for pace in paces.into_iter().flatten() {
                if let Err(too_soon) = pace.turn().await {
                    return Err(format!(
                        "not sent, because the next request has to wait {} s",
                        too_soon.wait_s
                    ));
                }
            }
            let reply = send().await.map_err(|why| why.to_string())?;
            if reply.status != 429 {
                return Ok(reply);
            }
            searches
                .unwrap_or(&self.pace.requests)
                .slow_down(Moment::now());
            let pause = reply.retry_after_s.unwrap_or(1);
            if self.on_rate_limit == OnRateLimit::Report
                || retries == RETRIES
                || pause > LONGEST_PAUSE
            {
                return Ok(reply);
            }
            retries += 1;
            step("turn", "", sleep(Duration::from_secs(pause))).await;
        }
    }

    /// Reads the lists that several of the payments need.
    pub async fn read_ahead(&mut self) {
        self.on_rate_limit = OnRateLimit::Retry;
        let queries = self.queries;
        let adapter = self.adapter;
        for query in queries {
            let is_shared = self
                .spans
                .holding(query)
                .is_some_and(|span| span.records > 1);
            if !is_shared || self.attempt_period == AttemptPeriod::Skip {
                continue;
            }
            self.account.clone_from(&query.account);
            for look_up in &adapter.look_ups {
                if look_up.matched.is_none() && adapter.sends(look_up, query.provider_ref.as_ref())
                {
                    // A look-up that cannot be sent is reported when its payment's turn comes.
                    let _ = self.list(look_up, query, &mut Trace::new()).await;
                }
            }
        }
        let all: Vec<&Query> = queries.iter().collect();
        let mut found = self.search_ahead(&all, Searches::Combined).await;
        self.lists.append(&mut found);
        self.shared = Arc::new(std::mem::take(&mut self.lists));
    }

    /// Returns the list of one payment by one of its ids.
    pub(super) async fn read_for(&self, look_up: &LookUp, target: &str, query: &Query) -> Listed {
        self.read_whole(look_up, target, ListCondition::of(look_up, query, None))
            .await
    }

    async fn read_whole(
        &self,
        look_up: &LookUp,
        target: &str,
        wanted: ListCondition<'_>,
    ) -> Listed {
        let mut list = Listed::from_page(None);
        let (Ok(rest) | Err(rest)) = self
            .read(look_up, target, self.limits.pages, wanted, &mut list)
            .await;
        list.rest = rest;
        list
    }

    /// Returns the requests that list a payment's charges by one of our own ids.
    fn searches_of(&self, query: &'a Query) -> Vec<Search<'a>> {
        let adapter = self.adapter;
        let applies = |look_up: &&LookUp| {
            !matches!(look_up.matched, None | Some(Id::ProviderRef))
                && matches!(look_up.shape, Shape::List { .. })
                && adapter.sends(look_up, query.provider_ref.as_ref())
        };
        let search = |look_up| {
            let target = self
                .target(look_up, query, self.spans.holding(query))
                .ok()?;
            Some(Search {
                key: (query.account.clone(), target),
                look_up,
                query,
            })
        };
        adapter
            .look_ups
            .iter()
            .filter(applies)
            .filter_map(search)
            .collect()
    }

    /// Returns the results of a payment's searches that have been made.
    pub(super) fn search_results(&self, query: &'a Query) -> Vec<&Listed> {
        let searches = self.searches_of(query);
        searches
            .iter()
            .filter_map(|search| self.listed(&search.key))
            .collect()
    }

    /// Makes the searches of these payments that have not been made yet. Once one has found a
    /// payment's paid charge, only that by the order is still made.
    pub(super) async fn search_ahead(&self, queries: &[&'a Query], which: Searches) -> Lists {
        let searches: Vec<Vec<Search<'a>>> = queries
            .iter()
            .map(|query| self.searches_of(query))
            .collect();
        let mut lists = Lists::new();
        for look_up in &self.adapter.look_ups {
            let result = |search: &Search<'a>| self.listed(&search.key).or(lists.get(&search.key));
            let found_paid = |search: &Search<'a>| {
                let mut charges = result(search).into_iter().flat_map(|list| &list.charges);
                charges.any(|one| one.class.moved_money() && one.carries_an_id_of(search.query))
            };
            let mut wanted = BTreeMap::new();
            for of_payment in &searches {
                let is_needed =
                    look_up.matched == Some(Id::Order) || !of_payment.iter().any(found_paid);
                let due = of_payment.iter().filter(|search| {
                    is_needed && std::ptr::eq(search.look_up, look_up) && result(search).is_none()
                });
                wanted.extend(due.map(|search| (search.key.clone(), search.clone())));
            }
            lists.extend(Box::pin(self.search_all(wanted, which)).await);
        }
        lists
    }

    async fn search_all(&self, wanted: BTreeMap<Key, Search<'a>>, which: Searches) -> Lists {
        let mut combined = Vec::new();
        for (target, group) in self.groups(&wanted) {
            combined.push(self.search_together(target, group));
        }
        let found: Vec<Lists> = stream::iter(combined)
            .buffer_unordered(AT_ONCE)
            .collect()
            .await;
        let mut lists: Lists = found.into_iter().flatten().collect();
        let mut alone = Vec::new();
        for (key, Search { look_up, query, .. }) in wanted {
            if which == Searches::All && !lists.contains_key(&key) {
                let own = self.fork(key.0.clone());
                alone.push(async move {
                    let list = own.read_for(look_up, &key.1, query).await;
                    (key, list)
                });
            }
        }
        let found: Vec<(Key, Listed)> = stream::iter(alone)
            .buffer_unordered(AT_ONCE)
            .collect()
            .await;
        lists.extend(found);
        lists
    }

    /// Groups the searches that can share a request, and returns each group with that request.
    fn groups(&self, wanted: &BTreeMap<Key, Search<'a>>) -> Vec<(String, Vec<Search<'a>>)> {
        let Some(any_of) = &self.adapter.capacity.any_of else {
            return Vec::new();
        };
        let mut alike: BTreeMap<_, Vec<(&str, &Search<'a>)>> = BTreeMap::new();
        for ((account, target), search) in wanted {
            if search.look_up.consistency == Consistency::Search
                && let Some((before, value, after)) = split(target, any_of)
            {
                let kind = (account, &search.look_up.name, before, after);
                alike.entry(kind).or_default().push((value, search));
            }
        }
        let separator: String = template::encoded(&any_of.separator).collect();
        let mut groups = Vec::new();
        for ((_, _, before, after), searches) in alike {
            for group in searches.chunks(any_of.most).filter(|group| group.len() > 1) {
                let values: Vec<&str> = group.iter().map(|(value, _)| *value).collect();
                let target = format!("{before}{}{after}", values.join(&separator));
                groups.push((
                    target,
                    group.iter().map(|(_, search)| (*search).clone()).collect(),
                ));
            }
        }
        groups
    }

    /// Sends one search for several payments, and returns the lists of those that it found.
    ///
    /// Nothing is concluded for the others, because the provider may have ignored their part.
    async fn search_together(&self, target: String, group: Vec<Search<'a>>) -> Lists {
        let Some((first, id)) = group
            .first()
            .and_then(|first| Some((first, first.look_up.matched?)))
        else {
            return Lists::new();
        };
        let own = self.fork(first.key.0.clone());
        let mut all = own
            .read_whole(first.look_up, &target, ListCondition::Anything)
            .await;
        let charges = std::mem::take(&mut all.charges);
        let is_asked_for = |charge: &super::Charge| {
            group
                .iter()
                .any(|one| charge.carries(one.query, id) == Some(true))
        };
        if all.rest != Completeness::Complete || !charges.iter().all(is_asked_for) {
            return Lists::new();
        }
        let mut lists = Lists::new();
        for search in group {
            let mut list = all.clone();
            let own = charges
                .iter()
                .filter(|charge| charge.carries(search.query, id) == Some(true));
            list.charges.extend(own.cloned());
            if !list.charges.is_empty() {
                lists.insert(search.key, list);
            }
        }
        lists
    }
}

/// Splits a request into the value of the joined parameter, and the text before and after it.
fn split<'t>(target: &'t str, any_of: &AnyOf) -> Option<(&'t str, &'t str, &'t str)> {
    let start = ['?', '&'].into_iter().find_map(|mark| {
        let name = format!("{mark}{}=", any_of.parameter);
        Some(target.find(&name)? + name.len())
    })?;
    let (before, rest) = target.split_at_checked(start)?;
    let (value, after) = rest.split_at_checked(rest.find('&').unwrap_or(rest.len()))?;
    Some((before, value, after))
}
