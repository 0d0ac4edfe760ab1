//! Lets the lookups of several payments share their requests and run at the same time.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures_util::stream::{self, StreamExt as _};

use payments::ids::ProviderAccount;
use payments::query::ProviderLookUpQuery;

use super::pages::{ChargeList, ListFilter};
use super::{Completeness, LookupRequestLog, LookupRunner};
use crate::adapter::limits::MultiIdSearchSyntax;
use crate::adapter::template::{self, LookupIdKind};
use crate::adapter::{LookupConsistency, LookupDefinition, LookupResponseShape};
use crate::lookup::reply::ids_on_all_charges;
use crate::transport::get_only::WhenBusy;

/// The number of lookups or searches that run at the same time.
pub const MAX_CONCURRENT_LOOKUPS: usize = 12;

/// The key of a cached list: the provider account and the request that fetched the list.
pub(super) type ListCacheKey = (Option<ProviderAccount>, String);

pub(super) type ChargeListCache = BTreeMap<ListCacheKey, ChargeList>;

/// Selects which provider searches are sent in advance for a batch of payments.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SearchesToPrefetch {
    /// Prefetches only the searches that cover several payments, because a payment may turn out not to need a search of
    /// its own.
    Combined,
    /// Like `Combined`, but a payment that is left over gets a search of its own.
    EveryGroup,
    All,
}

/// A provider search for the charges of one payment.
#[derive(Clone)]
struct PaymentSearch<'a> {
    key: ListCacheKey,
    lookup: &'a LookupDefinition,
    query: &'a ProviderLookUpQuery,
}

impl<'a> LookupRunner<'a> {
    /// Returns a separate lookup runner for concurrent requests, which shares the prefetched charge lists.
    pub fn for_account(&self, account: Option<ProviderAccount>) -> Self {
        Self {
            queries: self.queries,
            adapter: self.adapter,
            client: self.client,
            when_busy: WhenBusy::Retry,
            limits: self.limits,
            periods: Arc::clone(&self.periods),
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

    pub(super) fn cached_list(&self, key: &ListCacheKey) -> Option<&ChargeList> {
        self.lists.get(key).or_else(|| self.shared.get(key))
    }

    /// Fetches in advance the lists of charges that several payments of the batch need.
    pub async fn prefetch_shared_lists(&mut self) {
        self.when_busy = WhenBusy::Retry;
        let queries = self.queries;
        let adapter = self.adapter;
        for query in queries {
            let is_shared = self
                .periods
                .covering(query)
                .is_some_and(|period| period.records > 1);
            if !is_shared {
                continue;
            }
            self.account.clone_from(&query.account);
            for lookup in &adapter.look_ups {
                if lookup.is_by_time()
                    && self.attempt_period.allows(lookup, query)
                    && adapter.should_send(lookup, query.provider_ref.as_ref())
                {
                    // A lookup that cannot be sent is reported when its payment's turn comes.
                    let _ = self
                        .fetch_list_cached(lookup, query, &mut LookupRequestLog::new())
                        .await;
                }
            }
        }
        let all: Vec<&ProviderLookUpQuery> = queries.iter().collect();
        let mut found = self
            .prefetch_searches(&all, SearchesToPrefetch::Combined)
            .await;
        self.lists.append(&mut found);
        self.shared = Arc::new(std::mem::take(&mut self.lists));
    }

    /// Searches for the charges of these purchases, several at a time, and asks nothing else.
    pub async fn prefetch_purchases(&mut self) {
        let mut wanted = BTreeMap::new();
        for query in self.queries {
            let ids = ids_on_all_charges(query);
            let mut searches = self.searches_for(query).into_iter();
            let search =
                searches.find(|search| search.lookup.matched.is_some_and(|id| ids.contains(&id)));
            wanted.extend(search.map(|search| (search.key.clone(), search)));
        }
        let found = Box::pin(self.run_searches(wanted, SearchesToPrefetch::EveryGroup)).await;
        self.shared = Arc::new(found);
    }

    /// Whether a search that was already sent has found a charge that took money for this payment.
    pub fn has_found_money(&self, query: &'a ProviderLookUpQuery) -> bool {
        let searches = self.cached_search_results(query);
        let mut charges = searches.iter().flat_map(|list| &list.charges);
        charges.any(|charge| charge.took_money_for(query))
    }

    /// Fetches all pages of the provider's list of the charges that carry one of a payment's ids.
    pub(super) async fn list_charges_for_payment(
        &self,
        lookup: &LookupDefinition,
        target: &str,
        query: &ProviderLookUpQuery,
    ) -> ChargeList {
        let filter = ListFilter::for_lookup(lookup, query);
        self.read_whole_list(lookup, target, filter).await
    }

    async fn read_whole_list(
        &self,
        lookup: &LookupDefinition,
        target: &str,
        filter: ListFilter<'_>,
    ) -> ChargeList {
        let mut list = ChargeList::new();
        let (Ok(completeness) | Err(completeness)) = self
            .read_list_pages(lookup, target, self.limits.pages, filter, &mut list)
            .await;
        list.completeness = completeness;
        list
    }

    /// Returns the requests that list a payment's charges by one of our own ids.
    fn searches_for(&self, query: &'a ProviderLookUpQuery) -> Vec<PaymentSearch<'a>> {
        let mut searches = Vec::new();
        for lookup in &self.adapter.look_ups {
            if lookup.is_by_our_id()
                && self.attempt_period.allows(lookup, query)
                && matches!(lookup.shape, LookupResponseShape::List { .. })
                && self
                    .adapter
                    .should_send(lookup, query.provider_ref.as_ref())
                && let Ok(target) = self.request_path(lookup, query, self.periods.covering(query))
            {
                let key = (query.account.clone(), target);
                searches.push(PaymentSearch { key, lookup, query });
            }
        }
        searches
    }

    /// Returns the results of a payment's searches that were already sent.
    fn cached_search_results(&self, query: &'a ProviderLookUpQuery) -> Vec<&ChargeList> {
        let searches = self.searches_for(query);
        searches
            .iter()
            .filter_map(|search| self.cached_list(&search.key))
            .collect()
    }

    /// Runs the searches for these payments in advance, except those that were already run.
    pub(super) async fn prefetch_searches(
        &self,
        queries: &[&'a ProviderLookUpQuery],
        which: SearchesToPrefetch,
    ) -> ChargeListCache {
        let searches: Vec<Vec<PaymentSearch<'a>>> = queries
            .iter()
            .map(|query| self.searches_for(query))
            .collect();
        let mut lists = ChargeListCache::new();
        for lookup in &self.adapter.look_ups {
            let result = |search: &PaymentSearch<'a>| {
                self.cached_list(&search.key).or(lists.get(&search.key))
            };
            let mut wanted = BTreeMap::new();
            for of_payment in &searches {
                let is_paid = of_payment.iter().any(|search| {
                    let mut charges = result(search).into_iter().flat_map(|list| &list.charges);
                    charges.any(|charge| charge.took_money_for(search.query))
                });
                // Once the paid charge is found, only the search by order can add anything.
                if is_paid && lookup.matched != Some(LookupIdKind::Order) {
                    continue;
                }
                for search in of_payment {
                    if std::ptr::eq(search.lookup, lookup) && result(search).is_none() {
                        wanted.insert(search.key.clone(), search.clone());
                    }
                }
            }
            lists.extend(Box::pin(self.run_searches(wanted, which)).await);
        }
        lists
    }

    async fn run_searches(
        &self,
        wanted: BTreeMap<ListCacheKey, PaymentSearch<'a>>,
        which: SearchesToPrefetch,
    ) -> ChargeListCache {
        let mut combined = Vec::new();
        for (target, group) in self.group_combinable_searches(&wanted) {
            if group.len() > 1 || which == SearchesToPrefetch::EveryGroup {
                combined.push(self.run_combined_search(target, group));
            }
        }
        let found: Vec<ChargeListCache> = stream::iter(combined)
            .buffer_unordered(MAX_CONCURRENT_LOOKUPS)
            .collect()
            .await;
        let mut lists: ChargeListCache = found.into_iter().flatten().collect();
        let mut alone = Vec::new();
        for (key, PaymentSearch { lookup, query, .. }) in wanted {
            if which == SearchesToPrefetch::All && !lists.contains_key(&key) {
                let runner = self.for_account(key.0.clone());
                alone.push(async move {
                    let list = runner.list_charges_for_payment(lookup, &key.1, query).await;
                    (key, list)
                });
            }
        }
        let found: Vec<(ListCacheKey, ChargeList)> = stream::iter(alone)
            .buffer_unordered(MAX_CONCURRENT_LOOKUPS)
            .collect()
            .await;
        lists.extend(found);
        lists
    }

    /// Groups the searches that can share a request, and returns each group with that request.
    fn group_combinable_searches(
        &self,
        wanted: &BTreeMap<ListCacheKey, PaymentSearch<'a>>,
    ) -> Vec<(String, Vec<PaymentSearch<'a>>)> {
        let Some(any_of) = &self.adapter.capacity.any_of else {
            return Vec::new();
        };
        let mut alike: BTreeMap<_, Vec<(&str, &PaymentSearch<'a>)>> = BTreeMap::new();
        for ((account, target), search) in wanted {
            if search.lookup.consistency == LookupConsistency::Search
                && let Some((before, value, after)) = split_at_parameter(target, any_of)
            {
                let kind = (account, &search.lookup.name, before, after);
                alike.entry(kind).or_default().push((value, search));
            }
        }
        let separator: String = template::percent_encoded(&any_of.separator).collect();
        let mut groups = Vec::new();
        for ((_, _, before, after), searches) in alike {
            for group in searches.chunks(any_of.most) {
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

    /// Sends one search for several payments, and returns their lists, from the first payment that it found to the last.
    ///
    /// Nothing is concluded for those before and after, because the provider may have read only a part of the filter.
    async fn run_combined_search(
        &self,
        target: String,
        group: Vec<PaymentSearch<'a>>,
    ) -> ChargeListCache {
        let Some(first) = group.first() else {
            return ChargeListCache::new();
        };
        let Some(id) = first.lookup.matched else {
            return ChargeListCache::new();
        };
        let runner = self.for_account(first.key.0.clone());
        let mut all = runner
            .read_whole_list(first.lookup, &target, ListFilter::Anything)
            .await;
        let charges = std::mem::take(&mut all.charges);
        // A charge that nobody asked for shows that the provider has not understood the combined filter.
        let are_asked_for = charges.iter().all(|charge| {
            group
                .iter()
                .any(|search| charge.matches_query_id(search.query, id) == Some(true))
        });
        if all.completeness != Completeness::Complete || !are_asked_for {
            return ChargeListCache::new();
        }
        let mut lists = Vec::new();
        for search in group {
            let mut list = all.clone();
            let matching = charges
                .iter()
                .filter(|charge| charge.matches_query_id(search.query, id) == Some(true));
            list.charges.extend(matching.cloned());
            lists.push((search.key, list));
        }
        while lists.pop_if(|(_, list)| list.charges.is_empty()).is_some() {}
        let read = lists
            .into_iter()
            .skip_while(|(_, list)| list.charges.is_empty());
        read.collect()
    }
}

/// Splits a request's path and query at the parameter that can hold several ids. Returns the text before that
/// parameter's value, the value, and the text after it.
fn split_at_parameter<'t>(
    target: &'t str,
    any_of: &MultiIdSearchSyntax,
) -> Option<(&'t str, &'t str, &'t str)> {
    let start = ['?', '&'].into_iter().find_map(|mark| {
        let name = format!("{mark}{}=", any_of.parameter);
        Some(target.find(&name)? + name.len())
    })?;
    let (before, rest) = target.split_at_checked(start)?;
    let (value, after) = rest.split_at_checked(rest.find('&').unwrap_or(rest.len()))?;
    Some((before, value, after))
}
