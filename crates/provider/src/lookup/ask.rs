//! Looks one payment up: chooses which of the adapter's lookups to send, and collects their charges.
//!
//! Start at [`LookupRunner::look_up_payment`]. `request` and `pages` talk to the provider, `candidate` completes each
//! charge, and [`super::conclude`] turns the responses into one outcome.

mod account_list;
mod anonymous;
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
mod request;
mod response;
mod samples;
mod together;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::FutureExt as _;
use tokio::time::Instant as Moment;

use payments::evidence::{LookupOutcome, LookupTraceEntry, ObservedCharge};
use payments::ids::{ProviderAccount, ProviderRef};
use payments::query::ProviderLookUpQuery;
use payments::time::Instant;
use reconcile::OrderSearchResult;

use super::reply::{self, AttemptPeriodListing};
use super::window::MergedListPeriods;
use super::{caveats, conclude, stored_id};
use crate::adapter::auth::ProviderAuthScheme;
use crate::adapter::template::{LookupIdKind, LookupSkipReason};
use crate::adapter::{Adapter, LookupConsistency, LookupDefinition, LookupResponseShape};
use crate::clock;
use crate::json::Json;
use crate::response::checkout;
use crate::response::read::ParsedCharge;
use crate::transport::get_only::{
    LookupRequestKind, ProviderRequestLimits, ReadOnlyHttpClient, WhenBusy,
};
use account_list::AccountListCache;
use request::RequestOptions;
use together::ChargeListCache;

pub use account_list::MAX_REFUND_OR_DISPUTE_LIST_PAGES;
pub use listing::{ChargeListCursor, ChargePageBatch, RefundAndDisputeListResult};
pub use response::{Completeness, LookupResponse, no_response, refers_to_unknown};
pub use samples::ListedSamples;
pub use together::MAX_CONCURRENT_LOOKUPS;

const ANOTHER_CHARGE: &str = "the provider returned another charge than the requested one";

/// Runs one adapter's lookups for a batch of payments, and remembers what they have read.
#[derive(Debug)]
pub struct LookupRunner<'a> {
    queries: &'a [ProviderLookUpQuery],
    adapter: &'a Adapter,
    client: &'a ReadOnlyHttpClient,
    when_busy: WhenBusy,
    limits: ProviderRequestLimits,
    periods: Arc<MergedListPeriods>,
    pub attempt_period: AttemptPeriodListing,
    deadline: Moment,
    /// The provider account on whose behalf the next requests are sent.
    pub account: Option<ProviderAccount>,
    /// The lists that this runner has read, so that each is read only once.
    lists: ChargeListCache,
    /// The lists that were read in advance for all payments of the batch.
    shared: Arc<ChargeListCache>,
    account_lists: Arc<AccountListCache>,
    /// The account and start of each period that was not listed to its end, because ids had already found its charges.
    cut_short: BTreeSet<(Option<ProviderAccount>, Instant)>,
    /// The objects that strongly consistent requests have returned, by their own ids.
    known: BTreeMap<ProviderRef, ParsedCharge>,
    /// The objects that wrap a charge, such as Stripe's Checkout Sessions, by their kind and the id that was asked for.
    wrappers: BTreeMap<(String, ProviderRef), Option<ParsedCharge>>,
    /// The merchant locations of the charges that were fetched by id. They are listed as well as the adapter's own.
    pub locations: BTreeSet<String>,
}

/// The provider requests that were sent to look up one payment.
#[derive(Debug)]
pub struct LookupRequestLog {
    /// The start of the earliest request, which may have been sent for another payment of the batch.
    pub started_at: Instant,
    pub steps: Vec<LookupTraceEntry>,
    pub search: Option<OrderSearchResult>,
    /// The charges that only the provider's search index has returned.
    pub unconfirmed: Vec<ProviderRef>,
    pub unlinked_declines: Vec<ObservedCharge>,
}

impl LookupRequestLog {
    pub fn new() -> Self {
        Self {
            started_at: clock::now(),
            steps: Vec::new(),
            search: None,
            unconfirmed: Vec::new(),
            unlinked_declines: Vec::new(),
        }
    }
}

impl<'a> LookupRunner<'a> {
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
            when_busy: WhenBusy::Report,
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

    pub async fn look_up_payment(
        &mut self,
        query: &ProviderLookUpQuery,
        trace: &mut LookupRequestLog,
    ) -> LookupOutcome {
        self.account.clone_from(&query.account);
        let adapter = self.adapter;
        let mut responses = Vec::new();
        for lookup in &adapter.look_ups {
            if self.is_needed(lookup, query, &responses) {
                responses.push(self.run_lookup(lookup, query, trace).await);
            }
        }

        // An old list cannot show what happened since, so waiting times are measured up to the earliest request.
        let now = trace.started_at;
        trace.search = reply::search_by_order(adapter, query, &responses, now);
        if self.is_period_unread(query) {
            trace.unconfirmed = reply::found_only_by_search(&responses);
        }
        let mut outcome = conclude::outcome(query, &responses, self.attempt_period);
        trace
            .steps
            .extend(conclude::lasting_limit(&responses, self.attempt_period));
        if matches!(outcome, LookupOutcome::NotFound { .. }) {
            let charges = responses.iter().flat_map(|response| &response.charges);
            trace.unlinked_declines = charges.cloned().collect();
        }
        checkout::deduplicate_checkouts_and_payments(adapter, query, &mut outcome, now);
        caveats::apply(adapter, query, &responses, &mut outcome, now);
        stored_id::explain_unknown_stored_id(adapter, query, &mut outcome, &mut trace.steps);
        outcome
    }

    fn is_needed(
        &self,
        lookup: &LookupDefinition,
        query: &ProviderLookUpQuery,
        earlier: &[LookupResponse<'_>],
    ) -> bool {
        if !self
            .adapter
            .should_send(lookup, query.provider_ref.as_ref())
        {
            return false;
        }
        if !self.attempt_period.allows(lookup, query) {
            return false;
        }
        // A stored id names one object, so the other kinds are not tried once it is found.
        let has_stored = earlier
            .iter()
            .any(|response| response.lookup.is_by_provider_id() && !response.charges.is_empty());
        if lookup.is_by_provider_id() && has_stored {
            return false;
        }
        // The search by order is never redundant, because it finds the order's charges of other times.
        if lookup.consistency == LookupConsistency::Strong
            || lookup.matched == Some(LookupIdKind::Order)
        {
            return true;
        }
        // Any other search adds nothing once one was made and the payment's charges are known.
        let has_searched = earlier.iter().any(|response| {
            response.lookup.consistency == LookupConsistency::Search
                && !response.completeness.is_inapplicable()
        });
        let are_known = conclude::has_all_charges(earlier)
            || reply::has_search_found_paid_charge(query, earlier);
        !(has_searched && are_known)
    }

    async fn run_lookup(
        &mut self,
        lookup: &'a LookupDefinition,
        query: &ProviderLookUpQuery,
        trace: &mut LookupRequestLog,
    ) -> LookupResponse<'a> {
        let fetched = self.fetch_candidates(lookup, query, trace).await;
        let (candidates, completeness) = fetched.unwrap_or_else(|gap| (Vec::new(), gap));
        let completing = self.complete_candidates(candidates, lookup, query, trace);
        let mut response = completing.await;
        response.completeness = completeness.max(response.completeness);
        response
    }

    async fn complete_candidates(
        &mut self,
        candidates: impl IntoIterator<Item = ParsedCharge>,
        lookup: &'a LookupDefinition,
        query: &ProviderLookUpQuery,
        trace: &mut LookupRequestLog,
    ) -> LookupResponse<'a> {
        let (mut charges, mut completeness) = (Vec::new(), Completeness::Complete);
        for candidate in candidates {
            // A provider may ignore a filter, so each charge is checked again here. Only a list by time is expected
            // to include other payments' charges.
            if !candidate.may_belong_to_payment(query, lookup.matched) {
                if !lookup.is_by_time() {
                    completeness = completeness.max(Completeness::FilterIgnored);
                }
                continue;
            }
            match self
                .complete_candidate(candidate, lookup, query, trace)
                .await
            {
                Ok(charge) => charges.extend(charge),
                // The charge that could not be read may be the one that took the money.
                Err(gap) => completeness = completeness.max(gap.of_listed_charge()),
            }
        }
        LookupResponse {
            lookup,
            charges,
            completeness,
        }
    }

    async fn fetch_candidates(
        &mut self,
        lookup: &LookupDefinition,
        query: &ProviderLookUpQuery,
        trace: &mut LookupRequestLog,
    ) -> Result<(Vec<ParsedCharge>, Completeness), Completeness> {
        if lookup.shape == LookupResponseShape::One {
            let steps = &mut trace.steps;
            let charges = match self.fetch_single_charge(lookup, query, steps).await? {
                Some(found) => self.with_payments(found, steps).boxed().await?,
                None => Vec::new(),
            };
            return Ok((charges, Completeness::Complete));
        }
        let list = self.fetch_list_cached(lookup, query, trace).await;
        let list = list.map_err(Completeness::NotAsked)?;
        // Our charge would be on the first page of an unfiltered list only by chance, and repeated lookups must agree.
        if matches!(list.completeness, Completeness::Unsupported(..)) {
            return Err(list.completeness.clone());
        }
        let candidates = list.charges.iter().filter(|charge| {
            if charge.is_set_aside {
                return charge.has_any_id_of_payment(query);
            }
            !lookup.is_by_time() || charge.may_belong_to_payment(query, None)
        });
        Ok((candidates.cloned().collect(), list.completeness.clone()))
    }

    async fn fetch_single_charge(
        &self,
        lookup: &LookupDefinition,
        query: &ProviderLookUpQuery,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<Option<ParsedCharge>, Completeness> {
        let target = self
            .request_path(lookup, query, self.periods.covering(query))
            .map_err(Completeness::NotAsked)?;
        if let Some(page) = self.cached_list(&(self.account.clone(), target.clone())) {
            steps.extend(page.steps.iter().cloned());
            return Ok(page.charges.first().cloned());
        }
        let mut options = RequestOptions::from(lookup);
        if let ProviderAuthScheme::Signed(status) = self.adapter.auth_scheme() {
            let window = query
                .window
                .ok_or(Completeness::NotAsked(LookupSkipReason::NoTime))?;
            options.call = LookupRequestKind::Status(status, window.from);
        }
        let Some(mut json) = self.send_request(options, &target, steps).await? else {
            return Ok(None);
        };
        if options.call != LookupRequestKind::Get {
            // ZaloPay's response does not repeat the id that it is about.
            json = json.with_object_member("reference", Json::Text(target));
        }
        let charge = self.parse_single(lookup, &json)?;
        // A different charge is the wrong response, even if it carries our key.
        let is_asked_for = match (lookup.matched, &query.provider_ref) {
            (Some(LookupIdKind::ProviderRef), Some(wanted)) => {
                let mut ids = charge.refs.iter();
                ids.any(|id| id.as_str().eq_ignore_ascii_case(wanted.as_str()))
            }
            (matched, _) => charge.may_belong_to_payment(query, matched),
        };
        if is_asked_for {
            return Ok(Some(charge));
        }
        match charge.whole {
            Ok(_) => Err(no_response(ANOTHER_CHARGE)),
            Err(why) => Err(no_response(why)),
        }
    }
}
