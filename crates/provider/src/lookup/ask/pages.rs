//! Reads a list of charges page by page, and checks that the provider has applied its filter.

use std::collections::BTreeSet;

use payments::evidence::LookupTraceEntry;
use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::time::Instant;
use reconcile::ListRefusal;

use super::request::add_steps_once;
use super::{Completeness, LookupRequestLog, LookupRunner, no_response};
use crate::adapter::object::ProviderObjectRole;
use crate::adapter::template::{LookupIdKind, LookupSkipReason};
use crate::adapter::{LookupDefinition, LookupResponseShape, ProviderFilterSupport};
use crate::clock;
use crate::response::page::{ParsedChargePage, request_path_with_cursor};
use crate::response::read::ParsedCharge;

#[derive(Debug, Clone)]
pub struct ChargeList {
    pub charges: Vec<ParsedCharge>,
    pub completeness: Completeness,
    pub(super) steps: Vec<LookupTraceEntry>,
    pub(super) started_at: Instant,
    /// The page that is read next; `None` for the first.
    pub(super) cursor: Option<String>,
    /// The period from the oldest to the newest provider object that was read from the list.
    pub(super) extent: Option<TimeWindow>,
}

impl ChargeList {
    pub(super) fn new() -> Self {
        Self {
            charges: Vec::new(),
            completeness: Completeness::Complete,
            steps: Vec::new(),
            started_at: clock::now(),
            cursor: None,
            extent: None,
        }
    }

    pub(super) fn has_more_pages(&self) -> bool {
        matches!(self.completeness, Completeness::TooLong(_))
    }

    /// Keeps the first of the charges that have the same id.
    pub(super) fn remove_repeats(&mut self) {
        let mut seen = BTreeSet::new();
        self.charges
            .retain(|charge| charge.own_id.clone().is_none_or(|id| seen.insert(id)));
    }

    fn widen_extent(&mut self, at: Option<Instant>) {
        let Some(at) = at else { return };
        let extent = self.extent.get_or_insert(TimeWindow { from: at, to: at });
        extent.from = extent.from.min(at);
        extent.to = extent.to.max(at);
    }
}

/// What every listed charge must meet. If one does not, the provider has ignored the filter, and the rest is not read.
#[derive(Debug, Clone, Copy)]
pub(super) enum ListFilter<'q> {
    Anything,
    MadeIn(Option<TimeWindow>),
    Carrying(LookupIdKind, &'q ProviderLookUpQuery),
}

impl<'q> ListFilter<'q> {
    pub(super) fn for_lookup(lookup: &LookupDefinition, query: &'q ProviderLookUpQuery) -> Self {
        match (lookup.matched, lookup.support) {
            (None, _) => Self::MadeIn(None),
            (Some(id), ProviderFilterSupport::Optional) => Self::Carrying(id, query),
            (Some(_), ProviderFilterSupport::Declared) => Self::Anything,
        }
    }

    fn window(self) -> Option<TimeWindow> {
        match self {
            Self::MadeIn(window) => window,
            Self::Anything | Self::Carrying(..) => None,
        }
    }

    fn check(self, charge: &ParsedCharge) -> Result<(), Completeness> {
        match self {
            Self::Anything => Ok(()),
            Self::MadeIn(Some(window)) if is_in_period(charge, window) => Ok(()),
            Self::MadeIn(_) => Err(Completeness::FilterIgnored),
            Self::Carrying(id, query) if charge.matches_query_id(query, id) == Some(true) => Ok(()),
            Self::Carrying(..) => Err(Completeness::Unsupported(
                "the provider ignores this filter".to_owned(),
                ListRefusal::NotOffered,
            )),
        }
    }
}

fn is_in_period(charge: &ParsedCharge, window: TimeWindow) -> bool {
    // The period is sent in whole seconds, and providers include all of its first and last second.
    let seconds = window.from.timestamp()..=window.to.timestamp();
    [charge.created_at, charge.updated_at]
        .iter()
        .flatten()
        .any(|at| seconds.contains(&at.timestamp()))
}

impl LookupRunner<'_> {
    /// Fetches a list, or reuses it if it was already fetched for another payment.
    pub(super) async fn fetch_list_cached(
        &mut self,
        lookup: &LookupDefinition,
        query: &ProviderLookUpQuery,
        trace: &mut LookupRequestLog,
    ) -> Result<&ChargeList, LookupSkipReason> {
        let period = self.periods.covering(query);
        let target = self.request_path(lookup, query, period)?;
        let key = (self.account.clone(), target.clone());
        if self.cached_list(&key).is_none() {
            let list = match period {
                Some(period) if lookup.is_by_time() => {
                    Box::pin(self.list_charges_in_period(lookup, period)).await
                }
                _ => self.list_charges_for_payment(lookup, &target, query).await,
            };
            self.lists.insert(key.clone(), list);
        }
        let list = self.cached_list(&key).ok_or(LookupSkipReason::NoTime)?;
        // The evidence is only as fresh as its oldest list.
        trace.started_at = trace.started_at.min(list.started_at);
        add_steps_once(&mut trace.steps, &list.steps);
        Ok(list)
    }

    /// Reads up to `pages` pages into `list`. After a failure, the pages that were read are kept.
    pub(super) async fn read_list_pages(
        &self,
        lookup: &LookupDefinition,
        target: &str,
        pages: usize,
        filter: ListFilter<'_>,
        list: &mut ChargeList,
    ) -> Result<Completeness, Completeness> {
        let LookupResponseShape::List { paging, .. } = &lookup.shape else {
            return Err(no_response("this lookup returns one charge, not a list"));
        };
        let mut seen_cursors: Vec<String> = Vec::new();
        for _ in 0..pages {
            let mut path = target.to_owned();
            if let (Some(paging), Some(cursor)) = (paging, list.cursor.take()) {
                path = request_path_with_cursor(target, paging, &cursor);
                seen_cursors.push(cursor);
            }
            let response = self.send_request(lookup.into(), &path, &mut list.steps);
            let Some(json) = response.await? else {
                return Ok(Completeness::Complete);
            };
            let mut page =
                ParsedChargePage::from_response(self.adapter, lookup, &json, filter.window())
                    .map_err(no_response)?;
            for charge in std::mem::take(&mut page.charges) {
                filter.check(&charge)?;
                list.widen_extent(charge.created_at);
                if self.is_worth_keeping(lookup, &charge) {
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
        if lookup.is_by_time() {
            return Err(Completeness::TooLong(pages));
        }
        Err(no_response(format!(
            "the list was cut off after {pages} pages"
        )))
    }

    fn is_worth_keeping(&self, lookup: &LookupDefinition, charge: &ParsedCharge) -> bool {
        if !lookup.is_by_time() || self.queries.is_empty() {
            return true;
        }
        // Any wrapper may show that a charge is somebody else's.
        if self.adapter.object_kind_by_name(&lookup.object).role == ProviderObjectRole::Wrapper {
            return true;
        }
        // A busy hour has thousands of unrelated charges.
        self.queries
            .iter()
            .any(|query| charge.may_belong_to_payment(query, None))
    }
}
