//! Reads a list of charges page by page, and checks that the provider has applied its filter.

use payments::evidence::LookupTraceEntry;
use payments::query::{ProviderLookUpQuery, TimeWindow};
use payments::time::Instant;

use super::{LookUpCompleteness, LookUpRequestLog, LookUpRunner, no_response_outcome};
use crate::adapter::object::ProviderObjectRole;
use crate::adapter::template::{LookUpIdKind, LookUpSkipReason};
use crate::adapter::{LookUpDefinition, LookUpResponseShape, ProviderFilterSupport};
use crate::clock;
use crate::response::page::{ParsedChargePage, request_path_with_cursor};
use crate::response::read::ParsedProviderCharge;

#[derive(Debug, Clone)]
pub struct FetchedChargeList {
    pub charges: Vec<ParsedProviderCharge>,
    pub rest: LookUpCompleteness,
    pub(super) steps: Vec<LookupTraceEntry>,
    pub(super) started_at: Instant,
    /// The page that is read next; `None` for the first.
    pub(super) cursor: Option<String>,
    /// The period from the oldest to the newest provider object that was read from the list.
    pub(super) extent: Option<TimeWindow>,
}

impl FetchedChargeList {
    pub(super) fn starting_at_cursor(cursor: Option<String>) -> Self {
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
pub(super) enum ListedChargeRequirement<'q> {
    Anything,
    MadeIn(Option<TimeWindow>),
    Carrying(LookUpIdKind, &'q ProviderLookUpQuery),
}

impl<'q> ListedChargeRequirement<'q> {
    pub(super) fn for_look_up(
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

impl LookUpRunner<'_> {
    /// Fetches a list of charges, or reuses it if it was already fetched for another payment. The list's requests are
    /// added to the lookup's trace only once.
    pub(super) async fn fetch_list_cached(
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

    /// Reads a list page by page into `list`. On an error, the pages read so far are kept.
    pub(super) async fn read_list_pages(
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
}
