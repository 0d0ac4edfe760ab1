//! Runs the lookups of an adapter: sends the requests, page by page, and collects the results.

mod account_list;
mod candidate;
mod decline;
mod follow;
mod follow_up;
mod hosted;
mod listing;
mod pages;
mod parent;
mod parts;
mod period;
mod prefetch;
mod request;
mod response;
mod together;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::FutureExt as _;
use tokio::time::Instant as Moment;

use payments::evidence::{LookupOutcome, LookupTraceEntry};
use payments::ids::{ProviderAccount, ProviderRef};
use payments::query::ProviderLookUpQuery;
use payments::time::Instant;
use reconcile::OrderSearchResult;

use super::conclude::{combine_look_up_results, responses_hold_all_payment_charges};
use super::reply::{self, AttemptPeriodListing};
use super::window::MergedListPeriods;
use super::{caveats, stored_id};
use crate::adapter::auth::ProviderAuthScheme;
use crate::adapter::template::{LookupIdKind, LookupSkipReason};
use crate::adapter::{Adapter, LookupConsistency, LookupDefinition, LookupResponseShape};
use crate::clock;
use crate::response::checkout;
use crate::response::json::Json;
use crate::response::read::{self, ParsedCharge};
use crate::transport::get_only::{
    LookupRequestKind, OnRateLimit, ProviderRequestLimits, ReadOnlyHttpClient,
};
use account_list::AccountListCache;
use request::RequestOptions;
use together::ChargeListCache;

pub use account_list::MAX_REFUND_OR_DISPUTE_LIST_PAGES;
pub use listing::{ChargeListCursor, ChargePageBatch, RefundAndDisputeListResult};
pub use response::{Completeness, LookupResponse, no_response};
pub use together::MAX_CONCURRENT_LOOKUPS;

/// Runs one adapter's provider lookups for a batch of payments, and holds their shared state.
#[derive(Debug)]
pub struct LookupRunner<'a> {
    queries: &'a [ProviderLookUpQuery],
    adapter: &'a Adapter,
    client: &'a ReadOnlyHttpClient,
    on_rate_limit: OnRateLimit,
    limits: ProviderRequestLimits,
    periods: Arc<MergedListPeriods>,
    pub attempt_period: AttemptPeriodListing,
    deadline: Moment,
    /// The provider account on whose behalf the next requests are sent.
    pub account: Option<ProviderAccount>,
    /// The charge lists that were read so far, keyed by provider account and request, so that each is read only once.
    lists: ChargeListCache,
    /// The lists of charges that were fetched in advance and are shared by all payments of the batch.
    shared: Arc<ChargeListCache>,
    account_lists: Arc<AccountListCache>,
    /// The periods whose list of charges was not read to its end, because every wanted charge had already been found by
    /// its id. Each period is identified by its provider account and start time.
    cut_short: BTreeSet<(Option<ProviderAccount>, Instant)>,
    /// The provider objects that strongly consistent requests have returned, keyed by each object's own id.
    known: BTreeMap<ProviderRef, ParsedCharge>,
    /// The cache of the provider objects that wrap a charge, such as Stripe's Checkout Sessions, by object kind and
    /// charge id.
    wrappers: BTreeMap<(String, ProviderRef), Option<ParsedCharge>>,
    /// The merchant locations at the provider that the charges fetched by id belong to. Charges are listed for these
    /// locations as well as for those that the adapter names.
    pub locations: BTreeSet<String>,
}

/// The provider requests that were sent to look up one payment.
#[derive(Debug)]
pub struct LookupRequestLog {
    /// The time at which the earliest of these provider requests was started.
    pub started_at: Instant,
    pub steps: Vec<LookupTraceEntry>,
    pub search: Option<OrderSearchResult>,
    /// The ids of the charges that only the provider's search index has returned, and that no other request has
    /// confirmed.
    pub unconfirmed: Vec<ProviderRef>,
}

impl LookupRequestLog {
    pub fn new() -> Self {
        Self {
            started_at: clock::now(),
            steps: Vec::new(),
            search: None,
            unconfirmed: Vec::new(),
        }
    }
}

impl<'a> LookupRunner<'a> {
    /// Prepares the provider lookups for these payments.
    pub fn for_queries(
        queries: &'a [ProviderLookUpQuery],
        adapter: &'a Adapter,
        client: &'a ReadOnlyHttpClient,
        limits: ProviderRequestLimits,
    ) -> Self {
        let records = u32::try_from(queries.len()).unwrap_or(u32::MAX).max(1);
        let now = Moment::now();
        Self {
            adapter,
            client,
            limits,
            queries,
            on_rate_limit: OnRateLimit::Report,
            periods: Arc::new(MergedListPeriods::for_queries(
                queries,
                adapter.terms.settle,
            )),
            attempt_period: AttemptPeriodListing::List,
            deadline: now
                .checked_add(limits.whole.saturating_mul(records))
                .unwrap_or(now),
            account: None,
            lists: BTreeMap::new(),
            shared: Arc::default(),
            account_lists: Arc::default(),
            cut_short: BTreeSet::new(),
            known: BTreeMap::new(),
            wrappers: BTreeMap::new(),
            locations: BTreeSet::new(),
        }
    }

    /// Makes every lookup that applies to a payment.
    pub async fn look_up_payment(
        &mut self,
        query: &ProviderLookUpQuery,
        trace: &mut LookupRequestLog,
    ) -> LookupOutcome {
        self.account.clone_from(&query.account);
        let adapter = self.adapter;
        let mut responses = Vec::new();
        let mut searched = false;
        for lookup in &adapter.look_ups {
            let lags = lookup.consistency == LookupConsistency::Search;
            // Once a search was made and the payment's charges are known, only the search by the
            // order adds anything. It finds the order's charges of other times.
            let is_redundant = lags
                && lookup.matched != Some(LookupIdKind::Order)
                && searched
                && (responses_hold_all_payment_charges(&responses)
                    || reply::has_search_found_paid_charge(query, &responses));
            let is_skipped =
                lookup.matched.is_none() && self.attempt_period == AttemptPeriodListing::Skip;
            if !adapter.should_send(lookup, query.provider_ref.as_ref())
                || is_redundant
                || is_skipped
            {
                continue;
            }
            // A stored id names one object, so the other kinds are not tried once it is found.
            let is_by_id =
                |lookup: &LookupDefinition| lookup.matched == Some(LookupIdKind::ProviderRef);
            let has_found = |(one, part): &(&LookupDefinition, LookupResponse)| {
                is_by_id(one) && !part.charges.is_empty()
            };
            if is_by_id(lookup) && responses.iter().any(has_found) {
                continue;
            }
            let part = self.run_lookup(lookup, query, trace).await;
            searched |= lags
                && !matches!(
                    part.completeness,
                    Completeness::NotAsked(_) | Completeness::Unsupported(_)
                );
            responses.push((lookup, part));
        }
        trace.search =
            reply::result_of_search_by_order(adapter, query, &responses, trace.started_at);
        if self.is_payment_charge_list_incomplete(query) {
            trace.unconfirmed = reply::charges_found_only_in_search_index(&responses);
        }
        let mut outcome = combine_look_up_results(query, &responses, self.attempt_period);
        checkout::deduplicate_checkouts_and_payments(
            adapter,
            query,
            &mut outcome,
            trace.started_at,
        );
        let mut outcome = caveats::apply_provider_limitations(
            adapter,
            query,
            &responses,
            outcome,
            trace.started_at,
        );
        stored_id::explain_unknown_stored_id(adapter, query, &mut outcome, &mut trace.steps);
        outcome
    }

    /// Runs one provider lookup for one payment. Every returned charge is checked again on our side.
    async fn run_lookup(
        &mut self,
        lookup: &LookupDefinition,
        query: &ProviderLookUpQuery,
        trace: &mut LookupRequestLog,
    ) -> LookupResponse {
        let (charges, rest) = match lookup.shape {
            LookupResponseShape::One => match self
                .fetch_single_charge(lookup, query, &mut trace.steps)
                .await
            {
                Ok(Some(found)) => {
                    match self.with_payments(found, &mut trace.steps).boxed().await {
                        Ok(charges) => (charges, Completeness::Complete),
                        Err(rest) => (Vec::new(), rest),
                    }
                }
                Ok(None) => (Vec::new(), Completeness::Complete),
                Err(rest) => (Vec::new(), rest),
            },
            LookupResponseShape::List { .. } => {
                match self.fetch_list_cached(lookup, query, trace).await {
                    // Discard an unfiltered list. Our charge would be on its first page only by chance,
                    // and repeated lookups must agree.
                    Ok(list) if matches!(list.completeness, Completeness::Unsupported(_)) => {
                        (Vec::new(), list.completeness.clone())
                    }
                    Ok(list) => {
                        let is_wanted = |charge: &&ParsedCharge| {
                            lookup.matched.is_some() || charge.may_belong_to_payment(query, None)
                        };
                        (
                            list.charges.iter().filter(is_wanted).cloned().collect(),
                            list.completeness.clone(),
                        )
                    }
                    Err(why) => (Vec::new(), Completeness::NotAsked(why)),
                }
            }
        };
        let mut response = LookupResponse {
            charges: Vec::new(),
            completeness: rest,
        };
        for charge in charges {
            let worse = if charge.may_belong_to_payment(query, lookup.matched) {
                match self.complete_candidate(charge, lookup, query, trace).await {
                    Ok(charge) => {
                        response.charges.extend(charge);
                        continue;
                    }
                    Err(rest) => rest,
                }
            } else if lookup.matched.is_none() {
                // A list by time is expected to include other payments' charges.
                continue;
            } else {
                Completeness::FilterIgnored
            };
            response.completeness = response.completeness.max(worse);
        }
        response
    }

    async fn fetch_single_charge(
        &self,
        lookup: &LookupDefinition,
        query: &ProviderLookUpQuery,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<Option<ParsedCharge>, Completeness> {
        let target = self.request_path(lookup, query, self.periods.covering(query));
        let target = target.map_err(Completeness::NotAsked)?;
        if let Some(page) = self.cached_list(&(self.account.clone(), target.clone())) {
            steps.extend(page.steps.iter().cloned());
            return Ok(page.charges.first().cloned());
        }
        let mut expected = RequestOptions::from(lookup);
        if let ProviderAuthScheme::Signed(status) = self.adapter.auth_scheme() {
            let window = query
                .window
                .ok_or(Completeness::NotAsked(LookupSkipReason::NoTime))?;
            expected.call = LookupRequestKind::Status(status, window.from);
        }
        let Some(mut json) = self.send_request(expected, &target, steps).await? else {
            return Ok(None);
        };
        if expected.call != LookupRequestKind::Get {
            // ZaloPay's response does not repeat the id that it is about.
            json = json.with_object_member("reference", Json::Text(target));
        }
        let item = lookup
            .extract_charge_from_response(&json)
            .map_err(no_response)?;
        let charge = read::parse_charge(
            self.adapter,
            self.adapter.object_kind_by_name(&lookup.object),
            item,
        );
        // A different charge is the wrong response, even if it carries our key.
        let is_asked_for = match (lookup.matched, &query.provider_ref) {
            (Some(LookupIdKind::ProviderRef), Some(wanted)) => charge.refs.contains(wanted),
            (matched, _) => charge.may_belong_to_payment(query, matched),
        };
        match &charge.whole {
            _ if is_asked_for => Ok(Some(charge)),
            Ok(_) => Err(no_response(
                "the provider returned another charge than the requested one",
            )),
            Err(why) => Err(no_response(why)),
        }
    }
}
