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
use payments::live::SearchResult;
use payments::query::{Query, Window};
use payments::text::hex;
use payments::time::Instant;

use super::adapter::{Adapter, Consistency, Detail, LookUp, NoSuchObject, Shape, Support};
use super::answer::understand;
use super::auth::Scheme;
use super::caveats;
use super::checkout;
use super::clock;
use super::conclude::{conclude, is_complete};
use super::get_only::{Call, GetOnly, Limits};
use super::json::{Json, Pointer};
use super::object::ObjectRole;
use super::pace::Paces;
use super::page::{Page, target_with_cursor};
use super::read::{self, Charge};
use super::reply::{self, AttemptPeriod};
use super::requests::describe_status;
use super::stored_id;
use super::template::{Id, NotAsked};
use super::window::{Span, Spans};

use account_list::AccountLists;
pub use account_list::MOST_PAGES;
pub use listing::{Changes, ChargeList, Pages};
pub use together::AT_ONCE;
use together::{Lists, OnRateLimit};

/// The result of one look-up.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LookUpResponse {
    /// The charges that may be ours.
    pub hits: Vec<Observed>,
    /// Whether there may be other charges besides `hits`.
    pub rest: Completeness,
}

/// How complete the result of a look-up is. Later variants are worse.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Completeness {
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
    NotAsked(NotAsked),
    /// The provider rejected or ignored the filter of an optional look-up, as the text explains.
    Unsupported(String),
}

#[derive(Debug, Clone)]
pub struct Listed {
    pub charges: Vec<Charge>,
    pub rest: Completeness,
    steps: Vec<LookupStep>,
    started_at: Instant,
    /// The page that is read next; `None` for the first.
    cursor: Option<String>,
    /// The times of the oldest and the newest object that was read.
    extent: Option<Window>,
}

impl Listed {
    fn from_page(cursor: Option<String>) -> Self {
        Self {
            charges: Vec::new(),
            rest: Completeness::Complete,
            steps: Vec::new(),
            started_at: clock::now(),
            cursor,
            extent: None,
        }
    }
}

/// The condition that every charge of a list has to meet for the reading to go on.
#[derive(Debug, Clone, Copy)]
enum ListCondition<'q> {
    Anything,
    MadeIn(Option<Window>),
    Carrying(Id, &'q Query),
}

impl<'q> ListCondition<'q> {
    fn of(look_up: &LookUp, query: &'q Query, window: Option<Window>) -> Self {
        match (look_up.matched, look_up.support) {
            (None, _) => Self::MadeIn(window),
            (Some(id), Support::Optional) => Self::Carrying(id, query),
            (Some(_), Support::Declared) => Self::Anything,
        }
    }

    fn window(self) -> Option<Window> {
        match self {
            Self::MadeIn(window) => window,
            Self::Anything | Self::Carrying(..) => None,
        }
    }

    fn check(self, charge: &Charge) -> Result<(), Completeness> {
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
                    Err(Completeness::FilterIgnored)
                }
            }
            Self::Carrying(id, query) if charge.carries(query, id) == Some(true) => Ok(()),
            Self::Carrying(..) => Err(Completeness::Unsupported(
                "the provider ignores this filter".to_owned(),
            )),
        }
    }
}

/// The special meanings that a response other than 200 may have.
#[derive(Debug, Clone, Copy, Default)]
struct Expectation<'l> {
    absent: &'l [NoSuchObject],
    support: Support,
    consistency: Option<Consistency>,
    call: Call,
    headers: Option<&'l HeaderMap>,
}

impl<'l> From<&'l LookUp> for Expectation<'l> {
    fn from(look_up: &'l LookUp) -> Self {
        Self {
            absent: &look_up.absent,
            support: look_up.support,
            consistency: Some(look_up.consistency),
            call: Call::Get,
            headers: Some(&look_up.headers),
        }
    }
}

/// The state of one adapter's look-ups for a set of records.
#[derive(Debug)]
pub struct Asking<'a> {
    queries: &'a [Query],
    adapter: &'a Adapter,
    client: &'a GetOnly,
    pace: &'a Paces,
    on_rate_limit: OnRateLimit,
    limits: Limits,
    spans: Arc<Spans>,
    pub attempt_period: AttemptPeriod,
    deadline: Moment,
    /// The account that the next requests are for.
    pub account: Option<ProviderAccount>,
    /// The lists read so far, by account and request, so that each is read once.
    lists: Lists,
    /// The lists that were read ahead for all records.
    shared: Arc<Lists>,
    account_lists: Arc<AccountLists>,
    /// The periods that were not listed to their end because ids had found every charge, by account
    /// and start.
    cut_short: BTreeSet<(Option<ProviderAccount>, Instant)>,
    /// The objects that a strongly consistent request returned, by their own ids.
    known: BTreeMap<ProviderRef, Charge>,
    /// The wrapper of each kind that was asked for, by the id of its charge.
    wrappers: BTreeMap<(String, ProviderRef), Option<Charge>>,
    /// The locations of the charges that were read by id. They are listed besides the adapter's.
    pub locations: BTreeSet<String>,
}

/// The requests that were sent for one record.
#[derive(Debug)]
pub struct Trace {
    /// The start of the oldest request.
    pub started_at: Instant,
    pub steps: Vec<LookupStep>,
    pub search: Option<SearchResult>,
    /// The charges that only a search index has shown.
    pub unconfirmed: Vec<ProviderRef>,
}

impl Trace {
    pub fn new() -> Self {
        Self {
            started_at: clock::now(),
            steps: Vec::new(),
            search: None,
            unconfirmed: Vec::new(),
        }
    }
}

pub fn no_response(why: impl Into<String>) -> Completeness {
    Completeness::NoResponse {
        why: why.into(),
        retry_after_s: None,
    }
}

impl<'a> Asking<'a> {
    /// Prepares the look-ups for these records.
    pub fn about(
        queries: &'a [Query],
        adapter: &'a Adapter,
        client: &'a GetOnly,
        pace: &'a Paces,
        limits: Limits,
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
            spans: Arc::new(Spans::covering(queries, adapter.terms.settle)),
            attempt_period: AttemptPeriod::List,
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
    pub async fn outcome(&mut self, query: &Query, trace: &mut Trace) -> LookupOutcome {
        self.account.clone_from(&query.account);
        let adapter = self.adapter;
        let mut responses = Vec::new();
        let mut searched = false;
        for look_up in &adapter.look_ups {
            let lags = look_up.consistency == Consistency::Search;
            // Once a search was made and the payment's charges are known, only the search by the
            // order adds anything. It finds the order's charges of other times.
            let is_redundant = lags
                && look_up.matched != Some(Id::Order)
                && searched
                && (is_complete(&responses) || reply::search_found_paid(query, &responses));
            let is_skipped =
                look_up.matched.is_none() && self.attempt_period == AttemptPeriod::Skip;
            if !adapter.sends(look_up, query.provider_ref.as_ref()) || is_redundant || is_skipped {
                continue;
            }
            // A stored id names one object, so the other kinds are not tried once it is found.
            let is_by_id = |look_up: &LookUp| look_up.matched == Some(Id::ProviderRef);
            let has_found =
                |(one, part): &(&LookUp, LookUpResponse)| is_by_id(one) && !part.hits.is_empty();
            if is_by_id(look_up) && responses.iter().any(has_found) {
                continue;
            }
            let part = self.make(look_up, query, trace).await;
            searched |= lags
                && !matches!(
                    part.rest,
                    Completeness::NotAsked(_) | Completeness::Unsupported(_)
                );
            responses.push((look_up, part));
        }
        trace.search = reply::order_search(adapter, query, &responses, trace.started_at);
        if self.has_left_period_unread(query) {
            trace.unconfirmed = reply::only_in_searches(&responses);
        }
        let mut outcome = conclude(query, &responses, self.attempt_period);
        checkout::fold(adapter, query, &mut outcome, trace.started_at);
        let mut outcome = caveats::apply(adapter, query, &responses, outcome, trace.started_at);
        stored_id::explain(adapter, query, &mut outcome, &mut trace.steps);
        outcome
    }

    /// Runs one look-up for one record. Every result is checked again on our side.
    async fn make(&mut self, look_up: &LookUp, query: &Query, trace: &mut Trace) -> LookUpResponse {
        let (charges, rest) = match look_up.shape {
            Shape::One => match self.one(look_up, query, &mut trace.steps).await {
                Ok(Some(found)) => {
                    match self.with_payments(found, &mut trace.steps).boxed().await {
                        Ok(charges) => (charges, Completeness::Complete),
                        Err(rest) => (Vec::new(), rest),
                    }
                }
                Ok(None) => (Vec::new(), Completeness::Complete),
                Err(rest) => (Vec::new(), rest),
            },
            Shape::List { .. } => match self.list(look_up, query, trace).await {
                // Discard an unfiltered list. Our charge would be on its first page only by chance,
                // and repeated look-ups must agree.
                Ok(list) if matches!(list.rest, Completeness::Unsupported(_)) => {
                    (Vec::new(), list.rest.clone())
                }
                Ok(list) => {
                    let is_wanted = |charge: &&Charge| {
                        look_up.matched.is_some() || charge.may_be_of(query, None)
                    };
                    (
                        list.charges.iter().filter(is_wanted).cloned().collect(),
                        list.rest.clone(),
                    )
                }
                Err(why) => (Vec::new(), Completeness::NotAsked(why)),
            },
        };
        let mut response = LookUpResponse {
            hits: Vec::new(),
            rest,
        };
        for charge in charges {
            let worse = if charge.may_be_of(query, look_up.matched) {
                match self.complete(charge, look_up, query, trace).await {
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
                Completeness::FilterIgnored
            };
            response.rest = response.rest.max(worse);
        }
        response
    }

    /// Reads a candidate charge in full. Returns `None` if it turns out to belong to another
    /// payment.
    async fn complete(
        &mut self,
        charge: Charge,
        look_up: &LookUp,
        query: &Query,
        trace: &mut Trace,
    ) -> Result<Option<Observed>, Completeness> {
        let charge = match look_up.detail {
            Detail::Whole => charge,
            Detail::Abridged => self.reread(charge, query, &mut trace.steps).await?,
        };
        if let Some(id) = &charge.own_id
            && look_up.consistency == Consistency::Strong
        {
            self.known.insert(id.clone(), charge.clone());
        }
        if look_up.matched == Some(Id::ProviderRef) {
            self.locations.extend(charge.location.clone());
        }
        let charge = self.follow(charge, &mut trace.steps).await?;
        let mut charge = self
            .with_needed_parent(charge, query, &mut trace.steps)
            .boxed()
            .await;
        if look_up.matched.is_none() && !charge.carries_an_id_of(query) {
            charge = self.with_wrappers(charge, query, trace).await;
            charge = self
                .with_checkout(charge, query, &mut trace.steps)
                .boxed()
                .await;
            if !charge.may_be_of(query, None) {
                return Ok(None);
            }
        }
        let charge = self.with_disputes(charge, &mut trace.steps).await;
        let charge = Box::pin(self.with_final_decline(charge, &mut trace.steps)).await;
        charge.whole.map(Some).map_err(no_response)
    }

    /// Adds the ids and links of a charge's wrappers, which may show whose it is. Without them it stays unattributed.
    async fn with_wrappers(
        &mut self,
        mut charge: Charge,
        query: &Query,
        trace: &mut Trace,
    ) -> Charge {
        let adapter = self.adapter;
        for object in adapter.objects.iter().filter(|one| one.of_charge.is_some()) {
            let list = adapter.list_of(object);
            let Some(list) = list.filter(|list| adapter.sends(list, query.provider_ref.as_ref()))
            else {
                continue;
            };
            if charge.refs.iter().any(|id| object.claims(id)) {
                continue;
            }
            let listed = self.list(list, query, trace).await.ok();
            let mut listed = listed.into_iter().flat_map(|list| &list.charges);
            let mut wrapper = listed.find(|one| one.is_same_as(&charge)).cloned();
            if wrapper.is_none() {
                let asked = self.wrapper_of(&charge, object, &mut trace.steps).await;
                wrapper = asked.ok().flatten();
            }
            if let Some(wrapper) = wrapper {
                charge = charge.joined_with(&wrapper);
            }
        }
        charge
    }

    /// The request of a look-up for a payment.
    fn target(
        &self,
        look_up: &LookUp,
        query: &Query,
        span: Option<Span>,
    ) -> Result<String, NotAsked> {
        let fields = &self.adapter.object(&look_up.object).fields;
        let link = look_up.matched.and_then(Id::link_target);
        let link = link.and_then(|target| fields.link(target));
        let path = look_up
            .path
            .with_metadata_name(link.and_then(Pointer::metadata_name));
        let ids = |id: Id| id.value(query, self.adapter.key_encoding);
        path.fill(ids, span.map(|span| span.window), look_up.values)
    }

    /// Reads a list, unless it was read for another payment, and adds its requests to the trace once.
    async fn list(
        &mut self,
        look_up: &LookUp,
        query: &Query,
        trace: &mut Trace,
    ) -> Result<&Listed, NotAsked> {
        let span = self.spans.holding(query);
        let key = (self.account.clone(), self.target(look_up, query, span)?);
        if self.listed(&key).is_none() {
            let list = match (look_up.matched, span) {
                (None, Some(span)) => Box::pin(self.read_period(look_up, span)).await,
                (Some(_), _) | (_, None) => self.read_for(look_up, &key.1, query).await,
            };
            self.lists.insert(key.clone(), list);
        }
        let list = self.listed(&key).ok_or(NotAsked::NoTime)?;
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

    async fn one(
        &self,
        look_up: &LookUp,
        query: &Query,
        steps: &mut Vec<LookupStep>,
    ) -> Result<Option<Charge>, Completeness> {
        let target = self.target(look_up, query, self.spans.holding(query));
        let target = target.map_err(Completeness::NotAsked)?;
        if let Some(page) = self.listed(&(self.account.clone(), target.clone())) {
            steps.extend(page.steps.iter().cloned());
            return Ok(page.charges.first().cloned());
        }
        let mut expected = Expectation::from(look_up);
        if let Scheme::Signed(status) = self.adapter.scheme() {
            let window = query
                .window
                .ok_or(Completeness::NotAsked(NotAsked::NoTime))?;
            expected.call = Call::Status(status, window.from);
        }
        let Some(mut json) = self.request(expected, &target, steps).await? else {
            return Ok(None);
        };
        if expected.call != Call::Get {
            // ZaloPay's response does not repeat the id that it is about.
            json = json.with_member("reference", Json::Text(target));
        }
        let item = look_up.item_of(&json).map_err(no_response)?;
        let charge = read::charge(self.adapter, self.adapter.object(&look_up.object), item);
        // A different charge is the wrong response, even if it carries our key.
        let is_asked_for = match (look_up.matched, &query.provider_ref) {
            (Some(Id::ProviderRef), Some(wanted)) => charge.refs.contains(wanted),
            (matched, _) => charge.may_be_of(query, matched),
        };
        match &charge.whole {
            _ if is_asked_for => Ok(Some(charge)),
            Ok(_) => Err(no_response(
                "the provider returned another charge than the requested one",
            )),
            Err(why) => Err(no_response(why)),
        }
    }

    /// Reads a list page by page into `list`. On an error, the pages read so far are kept.
    async fn read(
        &self,
        look_up: &LookUp,
        target: &str,
        pages: usize,
        wanted: ListCondition<'_>,
        list: &mut Listed,
    ) -> Result<Completeness, Completeness> {
        let Shape::List { paging, .. } = &look_up.shape else {
            return Err(no_response("this look-up returns one charge, not a list"));
        };
        let paging = paging.as_ref();
        let object = self.adapter.object(&look_up.object);
        let mut seen_cursors: Vec<String> = Vec::new();
        for _ in 0..pages {
            let mut page = target.to_owned();
            if let Some((paging, cursor)) = paging.zip(list.cursor.take()) {
                page = target_with_cursor(target, paging, &cursor);
                seen_cursors.push(cursor);
            }
            let Some(json) = self.request(look_up.into(), &page, &mut list.steps).await? else {
                return Ok(Completeness::Complete);
            };
            let page = Page::read(self.adapter, look_up, &json, wanted.window());
            let mut page = page.map_err(no_response)?;
            for charge in std::mem::take(&mut page.charges) {
                // Every wrapper is kept, because it may show that a charge is somebody else's.
                let by_time = look_up.matched.is_none() && object.role == ObjectRole::Charge;
                wanted.check(&charge)?;
                list.extend_to(charge.created_at);
                // A busy hour has thousands of unrelated charges, which are dropped. Without any
                // query, all are kept.
                if !by_time
                    || self.queries.is_empty()
                    || self
                        .queries
                        .iter()
                        .any(|query| charge.may_be_of(query, None))
                {
                    list.charges.push(charge);
                }
            }
            let Some(paging) = paging else {
                return Ok(Completeness::Unpaged);
            };
            let next = page.next(&json, paging, seen_cursors.last());
            let Some(cursor) = next.map_err(no_response)? else {
                return Ok(Completeness::Complete);
            };
            if seen_cursors.contains(&cursor) {
                return Err(no_response(
                    "the provider returned the same page cursor twice",
                ));
            }
            list.cursor = Some(cursor);
        }
        Err(match look_up.matched {
            None => Completeness::TooLong(pages),
            Some(_) => no_response(format!("the list was cut off after {pages} pages")),
        })
    }

    /// Sends one request. Returns `None` if the provider says that there is no such object.
    async fn request(
        &self,
        expected: Expectation<'_>,
        target: &str,
        steps: &mut Vec<LookupStep>,
    ) -> Result<Option<Json>, Completeness> {
        let asked = match expected.call {
            Call::Get => format!("GET {target}"),
            Call::Status(query, _) => describe_status(query, target),
        };
        let account = match (&self.adapter.account_header, &self.account) {
            (Some(header), Some(account)) => Some((header, account.as_str())),
            (None, Some(_)) => {
                return Err(no_response(
                    "the mapping has `provider_account`, but the adapter has no `account_header`",
                ));
            }
            (_, None) => None,
        };
        let sent = self.paced(expected.consistency, || {
            self.client
                .call(expected.call, target, account, expected.headers)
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
                return Err(no_response(why));
            }
        };
        let answer = understand(&reply, expected.absent, self.adapter, self.client);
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
        let body_sha256 = Some(hex(&Sha256::digest(&reply.body)));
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
            Support::Optional if rejected => {
                Completeness::Unsupported(format!("the provider rejects this filter ({why})"))
            }
            Support::Optional | Support::Declared => {
                Completeness::NoResponse { why, retry_after_s }
            }
        })
    }
}
