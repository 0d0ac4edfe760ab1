//! Lists everything that happened in a period, for live reconciliation.

use std::collections::BTreeSet;

use futures_util::future::try_join_all;

use payments::evidence::{ChargeOrigin, ChargeStatusClass, LookupTraceEntry, ObservedCharge};
use payments::ids::{ProviderAccount, ProviderRef};
use payments::links::ChargeMetadataFields;
use payments::query::TimeWindow;
use payments::time::{Instant, Seconds};
use reconcile::{ChangeListPage, ListRefusal};

use super::parts::split_off_newest;
use super::{Completeness, LookupRunner, no_response};
use crate::adapter::object::ProviderObjectKind;
use crate::adapter::{
    ChargeListTimeFilter, ListedChargeDetail, LookupDefinition, ProviderFilterSupport,
};
use crate::response::checkout;
use crate::response::read::ParsedCharge;

/// The number of pages of a [`ChargeListCursor`] that are in memory at once.
const MAX_PAGES_IN_MEMORY: usize = 6;

/// The maximum number of charges whose enclosing objects, such as Checkout Sessions, are fetched one by one. For more
/// charges, listing those objects is cheaper.
pub(super) const MAX_INDIVIDUAL_FETCHES: usize = 2;

/// Most customers pay within this time of opening a checkout. Older wrapper objects, such as Checkout Sessions, are
/// fetched one by one.
pub(super) const TYPICAL_CHECKOUT_DURATION: Seconds = Seconds(3_600);

/// The pagination position in the provider's list of the charges made in a period. It describes the part of the list
/// that has not been read yet.
#[derive(Debug)]
pub struct ChargeListCursor {
    window: TimeWindow,
    account: Option<ProviderAccount>,
    cursor: Option<String>,
    /// The number of pages that are read at once.
    pages: usize,
    /// The objects that wrap a charge, such as Checkout Sessions, that have been listed and may belong to charges on
    /// later pages.
    wrappers: Vec<ParsedCharge>,
    wrappers_listed_from: Option<Instant>,
}

impl From<TimeWindow> for ChargeListCursor {
    fn from(window: TimeWindow) -> Self {
        Self {
            window,
            account: None,
            cursor: None,
            pages: MAX_PAGES_IN_MEMORY,
            wrappers: Vec::new(),
            wrappers_listed_from: None,
        }
    }
}

impl ChargeListCursor {
    /// Returns a cursor for the same list of charges in another account at the provider, such as a connected account.
    #[must_use]
    pub fn in_account(self, account: Option<ProviderAccount>) -> Self {
        Self { account, ..self }
    }

    /// Starts at a page that [`ChargePageBatch::restart`] has named, and not at the newest charge.
    #[must_use]
    pub fn starting_at(self, cursor: Option<String>) -> Self {
        Self { cursor, ..self }
    }

    #[must_use]
    pub fn page_by_page(self) -> Self {
        Self { pages: 1, ..self }
    }
}

/// The charges from a few pages of a provider's list, read through a [`ChargeListCursor`].
#[derive(Debug)]
pub struct ChargePageBatch {
    pub charges: Vec<ObservedCharge>,
    /// The fields of each charge that may hold our ids, in the same order as the charges.
    pub fields: Vec<ChargeMetadataFields>,
    pub requests: usize,
    /// The cursor for the remaining pages of the charge list, or `None` at the end of the list.
    pub rest: Option<ChargeListCursor>,
    /// The cursor at which this batch began, if it is the period's last batch. It is set only for a single list that is
    /// sorted newest first and has no filter by time, so that an older period can skip the newer pages.
    pub restart: Option<String>,
}

/// The charges that were refunded or disputed during a period.
#[derive(Debug, Default)]
pub struct RefundAndDisputeListResult {
    /// The primary provider ids of the refunded or disputed charges.
    pub charges: BTreeSet<ProviderRef>,
    /// The names of the lists that could not be read to their end.
    pub refused: BTreeSet<String>,
}

impl LookupRunner<'_> {
    /// Reads the next pages of a list. The error is the [`Completeness`] that says why the list would have a gap.
    pub async fn read_next_pages(
        &mut self,
        lookup: &LookupDefinition,
        mut list: ChargeListCursor,
    ) -> Result<ChargePageBatch, Completeness> {
        self.account.clone_from(&list.account);
        let cursor = list.cursor.take();
        let is_one_list = lookup.location_parameter.is_none() && lookup.longest_period.is_none();
        let can_restart = is_one_list && lookup.sorting == ChargeListTimeFilter::NewestFirst;
        let (period, older) = split_off_newest(lookup, list.window);
        let mut listed = self
            .list_of_time(lookup, period, cursor.clone(), list.pages)
            .await;
        let has_more = match listed.completeness {
            Completeness::Complete => {
                list.window = older.unwrap_or(period);
                older.is_some()
            }
            // The batch has reached its page limit, which here is ordinary paging.
            Completeness::TooLong(_) => true,
            gap @ (Completeness::Unpaged
            | Completeness::FilterIgnored
            | Completeness::NoResponse { .. }
            | Completeness::NotAsked(_)
            | Completeness::Unsupported(..)) => return Err(gap),
        };
        list.cursor = listed.cursor;
        let steps = &mut listed.steps;

        let charges = listed
            .charges
            .into_iter()
            .map(ParsedCharge::detach_from_intent_if_declined);
        let mut charges = self.add_parents(charges.collect(), steps).await;
        checkout::assign_checkout_to_paying_charge(&mut charges);
        for object in self.adapter.wrapper_object_kinds_in_use() {
            self.add_listed_wrappers(object, &mut charges, &mut list, steps)
                .await?;
        }
        let mut observed = Vec::with_capacity(charges.len());
        let mut fields = Vec::with_capacity(charges.len());
        for charge in charges {
            let mut charge = match lookup.detail {
                ListedChargeDetail::Whole => self.add_dispute_outcome(charge, steps).await,
                ListedChargeDetail::Abridged => charge,
            };
            fields.push(std::mem::take(&mut charge.link_fields));
            observed.push(charge.into_listed().map_err(no_response)?);
        }
        Ok(ChargePageBatch {
            charges: observed,
            fields,
            requests: steps.len(),
            restart: if can_restart && !has_more {
                cursor
            } else {
                None
            },
            rest: has_more.then_some(list),
        })
    }

    /// Adds to each charge the ids of its wrapper of the given kind, such as its Checkout Session.
    async fn add_listed_wrappers(
        &mut self,
        object: &ProviderObjectKind,
        charges: &mut [ParsedCharge],
        list: &mut ChargeListCursor,
        steps: &mut Vec<LookupTraceEntry>,
    ) -> Result<(), Completeness> {
        // A transfer has no checkout, and asking for each would take a request.
        let mut charges: Vec<&mut ParsedCharge> = charges.iter_mut().collect();
        charges.retain(|charge| {
            let whole = charge.whole.as_ref();
            !whole.is_ok_and(|whole| whole.details.origin == ChargeOrigin::Transfer)
        });
        let times = charges.iter().filter_map(|charge| charge.created_at);
        let (oldest, newest) = (times.clone().min(), times.max());
        if charges.len() > MAX_INDIVIDUAL_FETCHES
            && let (Some(oldest), Some(newest)) = (oldest, newest)
            && let Some(lookup) = self.adapter.list_by_time(object)
        {
            let window = TimeWindow {
                from: TYPICAL_CHECKOUT_DURATION.before(oldest),
                to: list.wrappers_listed_from.unwrap_or(newest).min(newest),
            };
            let listed = self
                .list_of_time(lookup, window, None, self.limits.pages)
                .await;
            steps.extend(listed.steps);
            // Other gaps are tolerated, because a wrapper that the list lacks is fetched on its own below.
            if matches!(listed.completeness, Completeness::NoResponse { .. }) {
                return Err(listed.completeness);
            }
            list.wrappers.extend(listed.charges);
            list.wrappers_listed_from = Some(window.from);
        }
        for charge in charges {
            if charge.class == ChargeStatusClass::Failed {
                continue;
            }
            let wrapper = match charge.find_related(&list.wrappers) {
                Some(listed) => Some(listed.clone()),
                None => self.fetch_wrapper(charge, object, steps).await?,
            };
            if let Some(wrapper) = wrapper {
                *charge = charge.clone().merge_related_object(&wrapper);
            }
        }
        // Later pages hold older charges, and a wrapper is older than its charge.
        list.wrappers
            .retain(|wrapper| oldest.is_none() || wrapper.created_at <= oldest);
        Ok(())
    }

    /// Reads the next pages of one list of refunds or disputes.
    ///
    /// An optional list that cannot be limited to the period is returned as refused, without a cursor. Any other list
    /// is returned if it is complete or has more pages, and is an error otherwise.
    pub async fn read_changes(
        &self,
        lookup: &LookupDefinition,
        window: TimeWindow,
        cursor: Option<String>,
    ) -> Result<ChangeListPage, Completeness> {
        let listed = self
            .list_of_time(lookup, window, cursor, self.limits.pages)
            .await;
        let has_more = listed.has_more_pages();
        // An unsorted list would have to be read to its end in every round.
        let is_endless = has_more && lookup.sorting == ChargeListTimeFilter::Unsorted;
        let refusal = if lookup.support != ProviderFilterSupport::Optional {
            None
        } else if let Completeness::Unsupported(_, refusal) = listed.completeness {
            Some(refusal)
        } else {
            let is_unfiltered = listed.completeness == Completeness::FilterIgnored;
            (is_unfiltered || is_endless).then_some(ListRefusal::Unfiltered)
        };
        let is_refused = refusal.is_some();
        if !is_refused && !has_more && listed.completeness != Completeness::Complete {
            return Err(listed.completeness);
        }
        let charges = listed.charges.iter();
        Ok(ChangeListPage {
            charges: charges
                .filter_map(ParsedCharge::referenced_object_id)
                .cloned()
                .collect(),
            rest: if has_more && !is_refused {
                listed.cursor
            } else {
                None
            },
            refusal,
            requests: listed.steps.len(),
        })
    }

    /// Lists the refunds and disputes of a short period.
    pub async fn list_refunds_and_disputes(
        &self,
        window: TimeWindow,
    ) -> Result<RefundAndDisputeListResult, Completeness> {
        let lists = self.adapter.changes.iter();
        let pages =
            try_join_all(lists.map(|lookup| self.read_changes(lookup, window, None))).await?;
        let mut changes = RefundAndDisputeListResult::default();
        for (lookup, page) in self.adapter.changes.iter().zip(pages) {
            if page.refusal.is_some() || page.rest.is_some() {
                changes.refused.insert(lookup.name.clone());
            }
            changes.charges.extend(page.charges);
        }
        Ok(changes)
    }
}
