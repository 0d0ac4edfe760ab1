//! Runs the lookups of an adapter: sends the requests, page by page, and collects the results.

mod account_list;
mod decline;
mod follow;
mod follow_up;
mod hosted;
mod listing;
mod parent;
mod parts;
mod period;
mod prefetch;
mod together;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use futures_util::FutureExt as _;
use reqwest::header::HeaderMap;
use sha2::{Digest as _, Sha256};
use tokio::time::{Instant as Moment, timeout_at};

use payments::evidence::{
    ChargeStatusClass, LookupOutcome, LookupSubject, LookupTraceEntry, ObservedCharge, ResponseUse,
};
use payments::ids::{ProviderAccount, ProviderRef};
use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::time::Instant;
use reconcile::OrderSearchResult;

use super::conclude::{combine_look_up_results, responses_hold_all_payment_charges};
use super::reply::{self, AttemptPeriodListing};
use super::window::{ChargeListPeriod, MergedListPeriods};
use super::{caveats, stored_id};
use crate::adapter::auth::ProviderAuthScheme;
use crate::adapter::object::ProviderObjectRole;
use crate::adapter::requests::describe_status_query;
use crate::adapter::template::{LookUpIdKind, LookUpSkipReason};
use crate::adapter::{
    Adapter, ListedChargeDetail, LookUpConsistency, LookUpDefinition, LookUpResponseShape,
    NotFoundPattern, ProviderFilterSupport,
};
use crate::clock;
use crate::response::answer::classify_response;
use crate::response::json::{Json, JsonPointer};
use crate::response::page::{ParsedChargePage, request_path_with_cursor};
use crate::response::read::ParsedProviderCharge;
use crate::response::{checkout, read};
use crate::transport::breaker::Unanswered;
use crate::transport::get_only::{
    LookUpRequestKind, OnRateLimit, PacedRequest, ProviderRequestLimits, ReadOnlyHttpClient,
};

pub use account_list::MAX_REFUND_OR_DISPUTE_LIST_PAGES;
use account_list::RefundOrDisputeListCache;
pub use listing::{ChargeListCursor, ChargePageBatch, RefundAndDisputeListResult};
use together::ChargeListCache;
pub use together::MAX_CONCURRENT_LOOK_UPS;

/// The charges that one lookup of a provider adapter returned, and whether there may be more.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LookUpResponse {
    /// The charges that were found and may belong to the payment being looked up.
    pub hits: Vec<ObservedCharge>,
    /// Whether the provider may have other matching charges besides those in `hits`.
    pub rest: LookUpCompleteness,
}

/// How complete the result of a lookup is. Later variants are worse.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum LookUpCompleteness {
    /// The lookup missed nothing: the provider has no other charges with the requested id or in the requested period.
    Complete,
    /// The adapter declares no paging, so the list may be incomplete.
    Unpaged,
    /// The list of charges for the period has more pages than a lookup reads, so trying again does not help.
    TooLong(usize),
    /// The list held charges that were not requested, so its filter cannot be trusted.
    FilterIgnored,
    /// The provider gave no complete, usable response.
    NoResponse {
        why: String,
        /// The number of seconds that the provider asked us to wait.
        retry_after_s: Option<u64>,
        /// The HTTP status, if a response arrived.
        status: Option<u16>,
    },
    NotAsked(LookUpSkipReason),
    /// The provider rejected or ignored the filter of an optional lookup, as the text explains.
    Unsupported(String),
}

#[derive(Debug, Clone)]
pub struct FetchedChargeList {
    pub charges: Vec<ParsedProviderCharge>,
    pub rest: LookUpCompleteness,
    steps: Vec<LookupTraceEntry>,
    started_at: Instant,
    /// The page that is read next; `None` for the first.
    cursor: Option<String>,
    /// The period from the oldest to the newest provider object that was read from the list.
    extent: Option<TimeWindow>,
}

impl FetchedChargeList {
    fn starting_at_cursor(cursor: Option<String>) -> Self {
        Self {
            charges: Vec::new(),
            rest: LookUpCompleteness::Complete,
            steps: Vec::new(),
            started_at: clock::now(),
            cursor,
            extent: None,
        }
    }
}

/// The condition that every charge in a list response is expected to meet. If one charge does not, the rest of the list
/// is not read.
#[derive(Debug, Clone, Copy)]
enum ListedChargeRequirement<'q> {
    Anything,
    MadeIn(Option<TimeWindow>),
    Carrying(LookUpIdKind, &'q ProviderLookUpQuery),
}

impl<'q> ListedChargeRequirement<'q> {
    fn for_look_up(
        look_up: &LookUpDefinition,
        query: &'q ProviderLookUpQuery,
        window: Option<TimeWindow>,
    ) -> Self {
        match (look_up.matched, look_up.support) {
            (None, _) => Self::MadeIn(window),
            (Some(id), ProviderFilterSupport::Optional) => Self::Carrying(id, query),
            (Some(_), ProviderFilterSupport::Declared) => Self::Anything,
        }
    }

    fn required_creation_window(self) -> Option<TimeWindow> {
        match self {
            Self::MadeIn(window) => window,
            Self::Anything | Self::Carrying(..) => None,
        }
    }

    fn check_charge(self, charge: &ParsedProviderCharge) -> Result<(), LookUpCompleteness> {
        match self {
            Self::Anything => Ok(()),
            Self::MadeIn(window) => {
                // The period is sent in whole seconds, and providers include all of its first and
                // last second.
                let times = [charge.created_at, charge.updated_at];
                let inside = times
                    .into_iter()
                    .filter_map(|at| at.zip(window))
                    .any(|(at, span)| {
                        (span.from.timestamp()..=span.to.timestamp()).contains(&at.timestamp())
                    });
                if inside {
                    Ok(())
                } else {
                    Err(LookUpCompleteness::FilterIgnored)
                }
            }
            Self::Carrying(id, query) if charge.matches_query_id(query, id) == Some(true) => Ok(()),
            Self::Carrying(..) => Err(LookUpCompleteness::Unsupported(
                "the provider ignores this filter".to_owned(),
            )),
        }
    }
}

/// The options of one provider request, such as the special meanings that a response other than 200 may have.
#[derive(Debug, Clone, Copy, Default)]
struct ProviderRequestOptions<'l> {
    absent: &'l [NotFoundPattern],
    support: ProviderFilterSupport,
    consistency: Option<LookUpConsistency>,
    call: LookUpRequestKind,
    headers: Option<&'l HeaderMap>,
}

impl<'l> From<&'l LookUpDefinition> for ProviderRequestOptions<'l> {
    fn from(look_up: &'l LookUpDefinition) -> Self {
        Self {
            absent: &look_up.absent,
            support: look_up.support,
            consistency: Some(look_up.consistency),
            call: LookUpRequestKind::Get,
            headers: Some(&look_up.headers),
        }
    }
}

/// Runs one adapter's provider lookups for a batch of payments, and holds their shared state.
#[derive(Debug)]
pub struct LookUpRunner<'a> {
    queries: &'a [ProviderLookUpQuery],
    adapter: &'a Adapter,
    client: &'a ReadOnlyHttpClient,
    on_rate_limit: OnRateLimit,
    limits: ProviderRequestLimits,
    spans: Arc<MergedListPeriods>,
    pub attempt_period: AttemptPeriodListing,
    deadline: Moment,
    /// The provider account on whose behalf the next requests are sent.
    pub account: Option<ProviderAccount>,
    /// The charge lists that were read so far, keyed by provider account and request, so that each is read only once.
    lists: ChargeListCache,
    /// The lists of charges that were fetched in advance and are shared by all payments of the batch.
    shared: Arc<ChargeListCache>,
    account_lists: Arc<RefundOrDisputeListCache>,
    /// The periods whose list of charges was not read to its end, because every wanted charge had already been found by
    /// its id. Each period is identified by its provider account and start time.
    cut_short: BTreeSet<(Option<ProviderAccount>, Instant)>,
    /// The provider objects that strongly consistent requests have returned, keyed by each object's own id.
    known: BTreeMap<ProviderRef, ParsedProviderCharge>,
    /// The cache of the provider objects that wrap a charge, such as Stripe's Checkout Sessions, by object kind and
    /// charge id.
    wrappers: BTreeMap<(String, ProviderRef), Option<ParsedProviderCharge>>,
    /// The merchant locations at the provider that the charges fetched by id belong to. Charges are listed for these
    /// locations as well as for those that the adapter names.
    pub locations: BTreeSet<String>,
}

/// The provider requests that were sent to look up one payment.
#[derive(Debug)]
pub struct LookUpRequestLog {
    /// The time at which the earliest of these provider requests was started.
    pub started_at: Instant,
    pub steps: Vec<LookupTraceEntry>,
    pub search: Option<OrderSearchResult>,
    /// The ids of the charges that only the provider's search index has returned, and that no other request has
    /// confirmed.
    pub unconfirmed: Vec<ProviderRef>,
}

impl LookUpRequestLog {
    pub fn new() -> Self {
        Self {
            started_at: clock::now(),
            steps: Vec::new(),
            search: None,
            unconfirmed: Vec::new(),
        }
    }
}

pub fn no_response_outcome(why: impl Into<String>) -> LookUpCompleteness {
    LookUpCompleteness::NoResponse {
        why: why.into(),
        retry_after_s: None,
        status: None,
    }
}

impl<'a> LookUpRunner<'a> {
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
            spans: Arc::new(MergedListPeriods::from_payment_queries(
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
        trace: &mut LookUpRequestLog,
    ) -> LookupOutcome {
        self.account.clone_from(&query.account);
        let adapter = self.adapter;
        let mut responses = Vec::new();
        let mut searched = false;
        for look_up in &adapter.look_ups {
            let lags = look_up.consistency == LookUpConsistency::Search;
            // Once a search was made and the payment's charges are known, only the search by the
            // order adds anything. It finds the order's charges of other times.
            let is_redundant = lags
                && look_up.matched != Some(LookUpIdKind::Order)
                && searched
                && (responses_hold_all_payment_charges(&responses)
                    || reply::has_search_found_paid_charge(query, &responses));
            let is_skipped =
                look_up.matched.is_none() && self.attempt_period == AttemptPeriodListing::Skip;
            if !adapter.should_send_look_up(look_up, query.provider_ref.as_ref())
                || is_redundant
                || is_skipped
            {
                continue;
            }
            // A stored id names one object, so the other kinds are not tried once it is found.
            let is_by_id =
                |look_up: &LookUpDefinition| look_up.matched == Some(LookUpIdKind::ProviderRef);
            let has_found = |(one, part): &(&LookUpDefinition, LookUpResponse)| {
                is_by_id(one) && !part.hits.is_empty()
            };
            if is_by_id(look_up) && responses.iter().any(has_found) {
                continue;
            }
            let part = self.run_look_up(look_up, query, trace).await;
            searched |= lags
                && !matches!(
                    part.rest,
                    LookUpCompleteness::NotAsked(_) | LookUpCompleteness::Unsupported(_)
                );
            responses.push((look_up, part));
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
    async fn run_look_up(
        &mut self,
        look_up: &LookUpDefinition,
        query: &ProviderLookUpQuery,
        trace: &mut LookUpRequestLog,
    ) -> LookUpResponse {
        let (charges, rest) = match look_up.shape {
            LookUpResponseShape::One => match self
                .fetch_single_charge(look_up, query, &mut trace.steps)
                .await
            {
                Ok(Some(found)) => {
                    match self.with_payments(found, &mut trace.steps).boxed().await {
                        Ok(charges) => (charges, LookUpCompleteness::Complete),
                        Err(rest) => (Vec::new(), rest),
                    }
                }
                Ok(None) => (Vec::new(), LookUpCompleteness::Complete),
                Err(rest) => (Vec::new(), rest),
            },
            LookUpResponseShape::List { .. } => {
                match self.fetch_list_cached(look_up, query, trace).await {
                    // Discard an unfiltered list. Our charge would be on its first page only by chance,
                    // and repeated lookups must agree.
                    Ok(list) if matches!(list.rest, LookUpCompleteness::Unsupported(_)) => {
                        (Vec::new(), list.rest.clone())
                    }
                    Ok(list) => {
                        let is_wanted = |charge: &&ParsedProviderCharge| {
                            look_up.matched.is_some() || charge.may_belong_to_payment(query, None)
                        };
                        (
                            list.charges.iter().filter(is_wanted).cloned().collect(),
                            list.rest.clone(),
                        )
                    }
                    Err(why) => (Vec::new(), LookUpCompleteness::NotAsked(why)),
                }
            }
        };
        let mut response = LookUpResponse {
            hits: Vec::new(),
            rest,
        };
        for charge in charges {
            let worse = if charge.may_belong_to_payment(query, look_up.matched) {
                match self
                    .fetch_full_candidate_charge(charge, look_up, query, trace)
                    .await
                {
                    Ok(hit) => {
                        response.hits.extend(hit);
                        continue;
                    }
                    Err(rest) => rest,
                }
            } else if look_up.matched.is_none() {
                // A list by time is expected to include other payments' charges.
                continue;
            } else {
                LookUpCompleteness::FilterIgnored
            };
            response.rest = response.rest.max(worse);
        }
        response
    }

    /// Reads a candidate charge in full. Returns `None` if it turns out to belong to another
    /// payment.
    async fn fetch_full_candidate_charge(
        &mut self,
        charge: ParsedProviderCharge,
        look_up: &LookUpDefinition,
        query: &ProviderLookUpQuery,
        trace: &mut LookUpRequestLog,
    ) -> Result<Option<ObservedCharge>, LookUpCompleteness> {
        let charge = match look_up.detail {
            ListedChargeDetail::Whole => charge,
            ListedChargeDetail::Abridged => {
                self.fetch_full_object(charge, query, &mut trace.steps)
                    .await?
            }
        };
        if let Some(id) = &charge.own_id
            && look_up.consistency == LookUpConsistency::Strong
        {
            self.known.insert(id.clone(), charge.clone());
        }
        if look_up.matched == Some(LookUpIdKind::ProviderRef) {
            self.locations.extend(charge.location.clone());
        }
        let charge = self
            .resolve_referenced_object(charge, &mut trace.steps)
            .await?;
        let mut charge = self
            .add_parent_object_if_needed(charge, query, &mut trace.steps)
            .boxed()
            .await;
        let may_have_subtotal = charge.class == ChargeStatusClass::Succeeded
            && charge.differs_in_amount(query)
            && charge
                .whole
                .as_ref()
                .is_ok_and(|whole| whole.details.subtotal.is_none());
        if may_have_subtotal && charge.has_any_id_of_payment(query) {
            // A coupon explains the amount, however long ago the shop last had one.
            let adapter = self.adapter;
            for object in &adapter.objects {
                let checkout = self
                    .fetch_checkout_or_invoice_of_charge(&charge, object, &mut trace.steps)
                    .boxed()
                    .await;
                if let Ok(Some(checkout)) = checkout {
                    charge = charge.merge_ids_from_related_object(&checkout);
                }
            }
        }
        if look_up.matched.is_none() && !charge.has_any_id_of_payment(query) {
            charge = self
                .add_ids_from_wrapper_objects(charge, query, trace)
                .await;
            charge = self
                .add_merchant_ids_from_checkout(charge, query, &mut trace.steps)
                .boxed()
                .await;
            if !charge.may_belong_to_payment(query, None) {
                return Ok(None);
            }
            charge.note_mention_of_order(query);
        }
        let charge = self.add_dispute_outcome(charge, &mut trace.steps).await;
        let charge = Box::pin(self.mark_final_decline_failed(charge, &mut trace.steps)).await;
        charge.whole.map(Some).map_err(no_response_outcome)
    }

    /// Adds the ids and links of a charge's wrapper objects, such as its Checkout Session, which may show which payment
    /// it belongs to. Without them the charge stays unattributed.
    async fn add_ids_from_wrapper_objects(
        &mut self,
        mut charge: ParsedProviderCharge,
        query: &ProviderLookUpQuery,
        trace: &mut LookUpRequestLog,
    ) -> ParsedProviderCharge {
        let adapter = self.adapter;
        for object in adapter.objects.iter().filter(|one| one.of_charge.is_some()) {
            let list = adapter.look_up_listing_objects_by_time(object);
            let Some(list) =
                list.filter(|list| adapter.should_send_look_up(list, query.provider_ref.as_ref()))
            else {
                continue;
            };
            if charge
                .refs
                .iter()
                .any(|id| object.is_identified_by_id_prefix(id))
            {
                continue;
            }
            let listed = self.fetch_list_cached(list, query, trace).await.ok();
            let mut listed = listed.into_iter().flat_map(|list| &list.charges);
            let mut wrapper = listed.find(|one| one.shares_id_with(&charge)).cloned();
            if wrapper.is_none() {
                let asked = self
                    .fetch_checkout_or_invoice_of_charge(&charge, object, &mut trace.steps)
                    .await;
                wrapper = asked.ok().flatten();
            }
            if let Some(wrapper) = wrapper {
                charge = charge.merge_ids_from_related_object(&wrapper);
            }
        }
        charge
    }

    /// Builds the path and query string of a lookup's request for a payment.
    fn build_request_path(
        &self,
        look_up: &LookUpDefinition,
        query: &ProviderLookUpQuery,
        span: Option<ChargeListPeriod>,
    ) -> Result<String, LookUpSkipReason> {
        let fields = &self.adapter.object_kind_by_name(&look_up.object).fields;
        let link = look_up.matched.and_then(LookUpIdKind::merchant_id_kind);
        let link = link.and_then(|target| fields.merchant_id_field(target));
        let path = look_up
            .path
            .fill_metadata_key(link.and_then(JsonPointer::metadata_key));
        let ids = |id: LookUpIdKind| id.id_value_of_payment(query, self.adapter.key_encoding);
        path.fill_placeholders(ids, span.map(|span| span.window), look_up.values)
    }

    /// Fetches a list of charges, or reuses it if it was already fetched for another payment. The list's requests are
    /// added to the lookup's trace only once.
    async fn fetch_list_cached(
        &mut self,
        look_up: &LookUpDefinition,
        query: &ProviderLookUpQuery,
        trace: &mut LookUpRequestLog,
    ) -> Result<&FetchedChargeList, LookUpSkipReason> {
        let span = self.spans.period_covering_payment(query);
        let key = (
            self.account.clone(),
            self.build_request_path(look_up, query, span)?,
        );
        if self.cached_list(&key).is_none() {
            let list = match (look_up.matched, span) {
                (None, Some(span)) => Box::pin(self.list_charges_in_period(look_up, span)).await,
                (Some(_), _) | (_, None) => {
                    self.list_charges_for_payment(look_up, &key.1, query).await
                }
            };
            self.lists.insert(key.clone(), list);
        }
        let list = self.cached_list(&key).ok_or(LookUpSkipReason::NoTime)?;
        trace.started_at = trace.started_at.min(list.started_at);
        if !list
            .steps
            .first()
            .is_some_and(|first| trace.steps.contains(first))
        {
            trace.steps.extend(list.steps.iter().cloned());
        }
        Ok(list)
    }

    async fn fetch_single_charge(
        &self,
        look_up: &LookUpDefinition,
        query: &ProviderLookUpQuery,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<Option<ParsedProviderCharge>, LookUpCompleteness> {
        let target =
            self.build_request_path(look_up, query, self.spans.period_covering_payment(query));
        let target = target.map_err(LookUpCompleteness::NotAsked)?;
        if let Some(page) = self.cached_list(&(self.account.clone(), target.clone())) {
            steps.extend(page.steps.iter().cloned());
            return Ok(page.charges.first().cloned());
        }
        let mut expected = ProviderRequestOptions::from(look_up);
        if let ProviderAuthScheme::Signed(status) = self.adapter.auth_scheme() {
            let window = query
                .window
                .ok_or(LookUpCompleteness::NotAsked(LookUpSkipReason::NoTime))?;
            expected.call = LookUpRequestKind::Status(status, window.from);
        }
        let Some(mut json) = self.send_request(expected, &target, steps).await? else {
            return Ok(None);
        };
        if expected.call != LookUpRequestKind::Get {
            // ZaloPay's response does not repeat the id that it is about.
            json = json.with_object_member("reference", Json::Text(target));
        }
        let item = look_up
            .extract_charge_from_response(&json)
            .map_err(no_response_outcome)?;
        let charge = read::parse_charge(
            self.adapter,
            self.adapter.object_kind_by_name(&look_up.object),
            item,
        );
        // A different charge is the wrong response, even if it carries our key.
        let is_asked_for = match (look_up.matched, &query.provider_ref) {
            (Some(LookUpIdKind::ProviderRef), Some(wanted)) => charge.refs.contains(wanted),
            (matched, _) => charge.may_belong_to_payment(query, matched),
        };
        match &charge.whole {
            _ if is_asked_for => Ok(Some(charge)),
            Ok(_) => Err(no_response_outcome(
                "the provider returned another charge than the requested one",
            )),
            Err(why) => Err(no_response_outcome(why)),
        }
    }

    /// Reads a list page by page into `list`. On an error, the pages read so far are kept.
    async fn read_list_pages(
        &self,
        look_up: &LookUpDefinition,
        target: &str,
        pages: usize,
        wanted: ListedChargeRequirement<'_>,
        list: &mut FetchedChargeList,
    ) -> Result<LookUpCompleteness, LookUpCompleteness> {
        let LookUpResponseShape::List { paging, .. } = &look_up.shape else {
            return Err(no_response_outcome(
                "this lookup returns one charge, not a list",
            ));
        };
        let paging = paging.as_ref();
        let object = self.adapter.object_kind_by_name(&look_up.object);
        let mut seen_cursors: Vec<String> = Vec::new();
        for _ in 0..pages {
            let mut page = target.to_owned();
            if let Some((paging, cursor)) = paging.zip(list.cursor.take()) {
                page = request_path_with_cursor(target, paging, &cursor);
                seen_cursors.push(cursor);
            }
            let Some(json) = self
                .send_request(look_up.into(), &page, &mut list.steps)
                .await?
            else {
                return Ok(LookUpCompleteness::Complete);
            };
            let page = ParsedChargePage::from_response(
                self.adapter,
                look_up,
                &json,
                wanted.required_creation_window(),
            );
            let mut page = page.map_err(no_response_outcome)?;
            for charge in std::mem::take(&mut page.charges) {
                // Every wrapper is kept, because it may show that a charge is somebody else's.
                let by_time =
                    look_up.matched.is_none() && object.role == ProviderObjectRole::Charge;
                wanted.check_charge(&charge)?;
                list.extend_covered_time_range(charge.created_at);
                // A busy hour has thousands of unrelated charges, which are dropped. Without any
                // query, all are kept.
                if !by_time
                    || self.queries.is_empty()
                    || self
                        .queries
                        .iter()
                        .any(|query| charge.may_belong_to_payment(query, None))
                {
                    list.charges.push(charge);
                }
            }
            let Some(paging) = paging else {
                return Ok(LookUpCompleteness::Unpaged);
            };
            let next = page.next(&json, paging, seen_cursors.last());
            let Some(cursor) = next.map_err(no_response_outcome)? else {
                return Ok(LookUpCompleteness::Complete);
            };
            if seen_cursors.contains(&cursor) {
                return Err(no_response_outcome(
                    "the provider returned the same page cursor twice",
                ));
            }
            list.cursor = Some(cursor);
        }
        Err(match look_up.matched {
            None => LookUpCompleteness::TooLong(pages),
            Some(_) => no_response_outcome(format!("the list was cut off after {pages} pages")),
        })
    }

    /// Sends one request. Returns `None` if the provider says that there is no such object.
    async fn send_request(
        &self,
        expected: ProviderRequestOptions<'_>,
        target: &str,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<Option<Json>, LookUpCompleteness> {
        let asked = match expected.call {
            LookUpRequestKind::Get => format!("GET {target}"),
            LookUpRequestKind::Status(query, _) => describe_status_query(query, target),
        };
        let account = match (&self.adapter.account_header, &self.account) {
            (Some(header), Some(account)) => Some((header, account.as_str())),
            (None, Some(_)) => {
                return Err(no_response_outcome(
                    "the mapping has `provider_account`, but the adapter has no `account_header`",
                ));
            }
            (_, None) => None,
        };
        let sent = self.client.send(PacedRequest {
            call: expected.call,
            target,
            account,
            headers: expected.headers,
            consistency: expected.consistency,
            on_rate_limit: self.on_rate_limit,
        });
        let reply = match timeout_at(self.deadline, sent).await {
            Ok(reply) => reply,
            Err(_) => Err("timeout: the lookup as a whole took too long"
                .to_owned()
                .into()),
        };
        let reply = match reply {
            Ok(reply) => reply,
            Err(Unanswered { why, retry_after_s }) => {
                steps.push(LookupTraceEntry {
                    asked: LookupSubject::Described(asked),
                    answered: why.clone(),
                    body_sha256: None,
                    retry_after_s,
                    request_id: None,
                    ..LookupTraceEntry::default()
                });
                return Err(LookUpCompleteness::NoResponse {
                    why,
                    retry_after_s,
                    status: None,
                });
            }
        };
        let answer = classify_response(&reply, expected.absent, self.adapter, self.client);
        let status = reply.status;
        let (response, answered) = match (&answer, reply.reused_after) {
            (Ok(Some(_)), None) => (ResponseUse::Read, status.to_string()),
            (Ok(Some(_)), Some(age)) => (
                ResponseUse::Reused,
                format!(
                    "refused as a repeat; the response of {} s ago is used",
                    age.0
                ),
            ),
            (Ok(None), _) => (
                ResponseUse::NoSuchObject,
                format!("{status}, no such object"),
            ),
            (Err(why), _) => (ResponseUse::Unusable { status }, why.clone()),
        };
        let retry_after_s = reply.retry_after_s.filter(|_| answer.is_err());
        let body_sha256 = Some(hex::encode(Sha256::digest(&reply.body)));
        steps.push(LookupTraceEntry {
            asked: LookupSubject::Described(asked),
            answered,
            response: Some(response),
            body_sha256,
            retry_after_s,
            request_id: reply.request_id,
            ..LookupTraceEntry::default()
        });
        // A wrong secret, a timeout and a rate limit say nothing about the filter.
        let rejected =
            matches!(reply.status, 400..=499 | 501) && !matches!(reply.status, 401 | 408 | 429);
        answer.map_err(|why| match expected.support {
            ProviderFilterSupport::Optional if rejected => {
                LookUpCompleteness::Unsupported(format!("the provider rejects this filter ({why})"))
            }
            ProviderFilterSupport::Optional | ProviderFilterSupport::Declared => {
                LookUpCompleteness::NoResponse {
                    why,
                    retry_after_s,
                    status: Some(reply.status),
                }
            }
        })
    }
}

impl LookUpCompleteness {
    /// Returns the reason why a request has no complete result.
    pub fn into_reason(self) -> String {
        match self {
            Self::NoResponse { why, .. } => why,
            Self::FilterIgnored => {
                "the provider listed charges outside the requested period".to_owned()
            }
            Self::NotAsked(_) => "the provider has no lookup by that id".to_owned(),
            Self::Complete | Self::TooLong(_) | Self::Unpaged | Self::Unsupported(_) => {
                "the provider's list may be incomplete".to_owned()
            }
        }
    }
}
