//! Reads a list of charges page by page, and checks that the provider has applied its filter.

use payments::evidence::LookupTraceEntry;
use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::time::Instant;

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
    pub(super) fn starting_at(cursor: Option<String>) -> Self {
        Self {
            charges: Vec::new(),
            completeness: Completeness::Complete,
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
pub(super) enum ListFilter<'q> {
    Anything,
    MadeIn(Option<TimeWindow>),
    Carrying(LookupIdKind, &'q ProviderLookUpQuery),
}

impl<'q> ListFilter<'q> {
    pub(super) fn for_lookup(
        lookup: &LookupDefinition,
        query: &'q ProviderLookUpQuery,
        window: Option<TimeWindow>,
    ) -> Self {
        match (lookup.matched, lookup.support) {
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

    fn check_charge(self, charge: &ParsedCharge) -> Result<(), Completeness> {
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
            Self::Carrying(id, query) if charge.matches_query_id(query, id) == Some(true) => Ok(()),
            Self::Carrying(..) => Err(Completeness::Unsupported(
                "the provider ignores this filter".to_owned(),
            )),
        }
    }
}

impl LookupRunner<'_> {
    /// Fetches a list of charges, or reuses it if it was already fetched for another payment. The list's requests are
    /// added to the lookup's trace only once.
    pub(super) async fn fetch_list_cached(
        &mut self,
        lookup: &LookupDefinition,
        query: &ProviderLookUpQuery,
        trace: &mut LookupRequestLog,
    ) -> Result<&ChargeList, LookupSkipReason> {
        let span = self.periods.covering(query);
        let key = (
            self.account.clone(),
            self.request_path(lookup, query, span)?,
        );
        if self.cached_list(&key).is_none() {
            let list = match (lookup.matched, span) {
                (None, Some(span)) => Box::pin(self.list_charges_in_period(lookup, span)).await,
                (Some(_), _) | (_, None) => {
                    self.list_charges_for_payment(lookup, &key.1, query).await
                }
            };
            self.lists.insert(key.clone(), list);
        }
        let list = self.cached_list(&key).ok_or(LookupSkipReason::NoTime)?;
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

    /// Reads a list page by page into `list`. On an error, the pages read so far are kept.
    pub(super) async fn read_list_pages(
        &self,
        lookup: &LookupDefinition,
        target: &str,
        pages: usize,
        wanted: ListFilter<'_>,
        list: &mut ChargeList,
    ) -> Result<Completeness, Completeness> {
        let LookupResponseShape::List { paging, .. } = &lookup.shape else {
            return Err(no_response("this lookup returns one charge, not a list"));
        };
        let paging = paging.as_ref();
        let object = self.adapter.object_kind_by_name(&lookup.object);
        let mut seen_cursors: Vec<String> = Vec::new();
        for _ in 0..pages {
            let mut page = target.to_owned();
            if let Some((paging, cursor)) = paging.zip(list.cursor.take()) {
                page = request_path_with_cursor(target, paging, &cursor);
                seen_cursors.push(cursor);
            }
            let Some(json) = self
                .send_request(lookup.into(), &page, &mut list.steps)
                .await?
            else {
                return Ok(Completeness::Complete);
            };
            let page = ParsedChargePage::from_response(
                self.adapter,
                lookup,
                &json,
                wanted.required_creation_window(),
            );
            let mut page = page.map_err(no_response)?;
            for charge in std::mem::take(&mut page.charges) {
                // Every wrapper is kept, because it may show that a charge is somebody else's.
                let by_time = lookup.matched.is_none() && object.role == ProviderObjectRole::Charge;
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
        Err(match lookup.matched {
            None => Completeness::TooLong(pages),
            Some(_) => no_response(format!("the list was cut off after {pages} pages")),
        })
    }
}
