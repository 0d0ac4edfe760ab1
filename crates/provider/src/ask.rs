//! Runs the look-ups of an adapter: sends the requests, page by page, and collects the results.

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

use payments::evidence::{LookupOutcome, LookupStep, Observed};
use payments::ids::{ProviderAccount, ProviderRef};
use payments::live::OrderSearchResult;
use payments::query::{Query, Window};
use payments::text::encode_hex;
use payments::time::Instant;

use super::adapter::{
    Adapter, FilterSupport, ListedChargeDetail, LookUp, LookUpConsistency, LookUpResponseShape,
    NotFoundPattern,
};
use super::answer::classify_response;
use super::auth::ProviderAuthScheme;
use super::caveats;
use super::checkout;
use super::clock;
use super::conclude::{are_all_charges_known, combine_look_up_results};
use super::get_only::{LookUpRequestKind, ProviderRequestLimits, ReadOnlyHttpClient};
use super::json::{Json, JsonPointer};
use super::object::ProviderObjectRole;
use super::pace::ProviderRateLimiters;
use super::page::{ParsedChargePage, request_path_with_cursor};
use super::read::{self, Charge};
use super::reply::{self, AttemptPeriodListing};
use super::requests::describe_status_query;
use super::stored_id;
use super::template::{LookUpIdKind, LookUpSkipReason};
use super::window::{ChargeListPeriod, MergedListPeriods};

pub use account_list::MAX_REFUND_OR_DISPUTE_LIST_PAGES;
use account_list::RefundOrDisputeListCache;
pub use listing::{ChargeListCursor, ChargePageBatch, RefundedOrDisputedCharges};
pub use together::MAX_CONCURRENT_LOOK_UPS;
use together::{ChargeListCache, OnRateLimit};

/// The result of one look-up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LookUpResponse {
    /// The charges that may be ours.
    pub hits: Vec<Observed>,
    /// Whether the provider may have other matching charges besides those in `hits`.
    pub rest: LookUpCompleteness,
}

/// How complete the result of a look-up is. Later variants are worse.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum LookUpCompleteness {
    /// There are no other charges with this id or in this period.
    Complete,
    /// The adapter declares no paging, so the list may be incomplete.
    Unpaged,
    /// The list by time has more pages than are read. Trying again does not help.
    TooLong(usize),
    /// The list held charges that were not requested, so its filter cannot be trusted.
    FilterIgnored,
    /// The provider gave no complete, usable response.
    NoResponse {
        why: String,
        /// The number of seconds that the provider asked us to wait.
        retry_after_s: Option<u64>,
    },
    NotAsked(LookUpSkipReason),
    /// The provider rejected or ignored the filter of an optional look-up, as the text explains.
    Unsupported(String),
}

#[derive(Debug, Clone)]
pub struct FetchedChargeList {
    pub charges: Vec<Charge>,
    pub rest: LookUpCompleteness,
    steps: Vec<LookupStep>,
    started_at: Instant,
    /// The page that is read next; `None` for the first.
    cursor: Option<String>,
    /// The times of the oldest and the newest object that was read.
    extent: Option<Window>,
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

/// The condition that every listed charge must meet. If one does not, the rest of the list is not read.
#[derive(Debug, Clone, Copy)]
enum ListedChargeRequirement<'q> {
    Anything,
    MadeIn(Option<Window>),
    Carrying(LookUpIdKind, &'q Query),
}

impl<'q> ListedChargeRequirement<'q> {
    fn for_look_up(look_up: &LookUp, query: &'q Query, window: Option<Window>) -> Self {
        match (look_up.matched, look_up.support) {
            (None, _) => Self::MadeIn(window),
            (Some(id), FilterSupport::Optional) => Self::Carrying(id, query),
            (Some(_), FilterSupport::Declared) => Self::Anything,
        }
    }

    fn creation_time_window(self) -> Option<Window> {
        match self {
            Self::MadeIn(window) => window,
            Self::Anything | Self::Carrying(..) => None,
        }
    }

    fn check_charge(self, charge: &Charge) -> Result<(), LookUpCompleteness> {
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

/// The special meanings that a response other than 200 may have.
#[derive(Debug, Clone, Copy, Default)]
struct ProviderRequestOptions<'l> {
    absent: &'l [NotFoundPattern],
    support: FilterSupport,
    consistency: Option<LookUpConsistency>,
    call: LookUpRequestKind,
    headers: Option<&'l HeaderMap>,
}

impl<'l> From<&'l LookUp> for ProviderRequestOptions<'l> {
    fn from(look_up: &'l LookUp) -> Self {
        Self {
            absent: &look_up.absent,
            support: look_up.support,
            consistency: Some(look_up.consistency),
            call: LookUpRequestKind::Get,
            headers: Some(&look_up.headers),
        }
    }
}

/// Runs one adapter's provider look-ups for a batch of payments, and holds their shared state.
#[derive(Debug)]
pub struct LookUpRunner<'a> {
    queries: &'a [Query],
    adapter: &'a Adapter,
    client: &'a ReadOnlyHttpClient,
    pace: &'a ProviderRateLimiters,
    on_rate_limit: OnRateLimit,
    limits: ProviderRequestLimits,
    spans: Arc<MergedListPeriods>,
    pub attempt_period: AttemptPeriodListing,
    deadline: Moment,
    /// The account that the next requests are for.
    pub account: Option<ProviderAccount>,
    /// The lists read so far, by account and request, so that each is read once.
    lists: ChargeListCache,
    /// The charge lists that were prefetched for all payments of the batch.
    shared: Arc<ChargeListCache>,
    account_lists: Arc<RefundOrDisputeListCache>,
    /// The periods, by account and start time, whose charge list was not read to its end because every charge had been
    /// found by id.
    cut_short: BTreeSet<(Option<ProviderAccount>, Instant)>,
    /// The objects that a strongly consistent request returned, by their own ids.
    known: BTreeMap<ProviderRef, Charge>,
    /// Caches the requested wrapper objects, such as Checkout Sessions, by their kind and the id of their charge.
    wrappers: BTreeMap<(String, ProviderRef), Option<Charge>>,
    /// The merchant locations of the charges that were fetched by id. Charges are listed for these as well as for the
    /// adapter's locations.
    pub locations: BTreeSet<String>,
}

/// The provider requests that were sent to look up one payment.
#[derive(Debug)]
pub struct LookUpTrace {
    /// The start of the oldest request.
    pub started_at: Instant,
    pub steps: Vec<LookupStep>,
    pub search: Option<OrderSearchResult>,
    /// The charges that only a search index has shown.
    pub unconfirmed: Vec<ProviderRef>,
}

impl LookUpTrace {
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
    }
}

impl<'a> LookUpRunner<'a> {
    /// Prepares the provider look-ups for these payments.
    pub fn for_queries(
        queries: &'a [Query],
        adapter: &'a Adapter,
        client: &'a ReadOnlyHttpClient,
        pace: &'a ProviderRateLimiters,
        limits: ProviderRequestLimits,
    ) -> Self {
        let records = u32::try_from(queries.len()).unwrap_or(u32::MAX).max(1);
        let now = Moment::now();
        Self {
            adapter,
            client,
            limits,
            queries,
            pace,
            on_rate_limit: OnRateLimit::Report,
            spans: Arc::new(MergedListPeriods::covering_payments(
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

    /// Makes every look-up that applies to a payment.
    pub async fn look_up_payment(
        &mut self,
        query: &Query,
        trace: &mut LookUpTrace,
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
                && (are_all_charges_known(&responses)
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
            let is_by_id = |look_up: &LookUp| look_up.matched == Some(LookUpIdKind::ProviderRef);
            let has_found =
                |(one, part): &(&LookUp, LookUpResponse)| is_by_id(one) && !part.hits.is_empty();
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
        trace.search = reply::order_search_result(adapter, query, &responses, trace.started_at);
        if self.is_attempt_period_list_incomplete(query) {
            trace.unconfirmed = reply::charges_only_in_searches(&responses);
        }
        let mut outcome = combine_look_up_results(query, &responses, self.attempt_period);
        checkout::keep_checkout_or_payments(adapter, query, &mut outcome, trace.started_at);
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

    /// Runs one provider look-up for one payment. Every returned charge is checked again on our side.
    async fn run_look_up(
        &mut self,
        look_up: &LookUp,
        query: &Query,
        trace: &mut LookUpTrace,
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
                    // and repeated look-ups must agree.
                    Ok(list) if matches!(list.rest, LookUpCompleteness::Unsupported(_)) => {
                        (Vec::new(), list.rest.clone())
                    }
                    Ok(list) => {
                        let is_wanted = |charge: &&Charge| {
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
        charge: Charge,
        look_up: &LookUp,
        query: &Query,
        trace: &mut LookUpTrace,
    ) -> Result<Option<Observed>, LookUpCompleteness> {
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
        }
        let charge = self.add_dispute_outcome(charge, &mut trace.steps).await;
        let charge = Box::pin(self.mark_final_decline_failed(charge, &mut trace.steps)).await;
        charge.whole.map(Some).map_err(no_response_outcome)
    }

    /// Adds the ids and links of a charge's wrapper objects, such as its Checkout Session, which may show which payment
    /// it belongs to. Without them the charge stays unattributed.
    async fn add_ids_from_wrapper_objects(
        &mut self,
        mut charge: Charge,
        query: &Query,
        trace: &mut LookUpTrace,
    ) -> Charge {
        let adapter = self.adapter;
        for object in adapter.objects.iter().filter(|one| one.of_charge.is_some()) {
            let list = adapter.period_look_up_for_object_kind(object);
            let Some(list) =
                list.filter(|list| adapter.should_send_look_up(list, query.provider_ref.as_ref()))
            else {
                continue;
            };
            if charge.refs.iter().any(|id| object.matches_id_prefix(id)) {
                continue;
            }
            let listed = self.fetch_list_cached(list, query, trace).await.ok();
            let mut listed = listed.into_iter().flat_map(|list| &list.charges);
            let mut wrapper = listed.find(|one| one.shares_id_with(&charge)).cloned();
            if wrapper.is_none() {
                let asked = self
                    .fetch_wrapper_of_charge(&charge, object, &mut trace.steps)
                    .await;
                wrapper = asked.ok().flatten();
            }
            if let Some(wrapper) = wrapper {
                charge = charge.merge_provider_and_merchant_ids(&wrapper);
            }
        }
        charge
    }

    /// Builds the path and query string of a look-up's request for a payment.
    fn build_request_path(
        &self,
        look_up: &LookUp,
        query: &Query,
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

    /// Reads a list, unless it was read for another payment, and adds its requests to the trace once.
    async fn fetch_list_cached(
        &mut self,
        look_up: &LookUp,
        query: &Query,
        trace: &mut LookUpTrace,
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
        look_up: &LookUp,
        query: &Query,
        steps: &mut Vec<LookupStep>,
    ) -> Result<Option<Charge>, LookUpCompleteness> {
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
            .charge_in_response(&json)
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
        look_up: &LookUp,
        target: &str,
        pages: usize,
        wanted: ListedChargeRequirement<'_>,
        list: &mut FetchedChargeList,
    ) -> Result<LookUpCompleteness, LookUpCompleteness> {
        let LookUpResponseShape::List { paging, .. } = &look_up.shape else {
            return Err(no_response_outcome(
                "this look-up returns one charge, not a list",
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
                wanted.creation_time_window(),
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
        steps: &mut Vec<LookupStep>,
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
        let sent = self.send_rate_limited(expected.consistency, || {
            self.client
                .send_look_up_request(expected.call, target, account, expected.headers)
        });
        let reply = match timeout_at(self.deadline, sent).await {
            Ok(reply) => reply,
            Err(_) => Err("timeout: the look-up as a whole took too long".to_owned()),
        };
        let reply = match reply {
            Ok(reply) => reply,
            Err(why) => {
                steps.push(LookupStep {
                    asked,
                    answered: why.clone(),
                    body_sha256: None,
                    retry_after_s: None,
                    request_id: None,
                    ..LookupStep::default()
                });
                return Err(no_response_outcome(why));
            }
        };
        let answer = classify_response(&reply, expected.absent, self.adapter, self.client);
        let status = reply.status.to_string();
        let answered = match &answer {
            Ok(Some(_)) => match reply.reused_after {
                Some(age) => format!(
                    "refused as a repeat; the response of {} s ago is used",
                    age.0
                ),
                None => status,
            },
            Ok(None) => format!("{status}, no such object"),
            Err(why) if why.starts_with(&status) => why.clone(),
            Err(why) => format!("{status}, {why}"),
        };
        let retry_after_s = reply.retry_after_s.filter(|_| answer.is_err());
        let body_sha256 = Some(encode_hex(&Sha256::digest(&reply.body)));
        steps.push(LookupStep {
            asked,
            answered,
            body_sha256,
            retry_after_s,
            request_id: reply.request_id,
            ..LookupStep::default()
        });
        // A wrong secret, a timeout and a rate limit say nothing about the filter.
        let rejected =
            matches!(reply.status, 400..=499 | 501) && !matches!(reply.status, 401 | 408 | 429);
        answer.map_err(|why| match expected.support {
            FilterSupport::Optional if rejected => {
                LookUpCompleteness::Unsupported(format!("the provider rejects this filter ({why})"))
            }
            FilterSupport::Optional | FilterSupport::Declared => {
                LookUpCompleteness::NoResponse { why, retry_after_s }
            }
        })
    }
}
