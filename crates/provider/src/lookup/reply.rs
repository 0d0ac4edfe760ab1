//! Says what a lookup shows besides its charges: whether it searched for all charges of the order, and
//! which of its charges have to be read again.

use payments::evidence::{Evidence, ObservedCharge};
use payments::ids::ProviderRef;
use payments::query::ProviderLookUpQuery;
use payments::time::{Instant, Seconds};
use reconcile::OrderSearchResult;

use super::ask::{Completeness, LookupResponse};
use crate::adapter::template::LookupIdKind;
use crate::adapter::{
    Adapter, LookupConsistency, LookupDefinition, LookupResponseShape, LookupSendCondition,
};

/// Selects whether a lookup lists all charges from the time of the payment's attempts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AttemptPeriodListing {
    List,
    /// The same, but the charges without our ids are returned once for all payments, as [`AnonymousCharges`].
    Share,
    /// Like `Share`, for orders whose charges the caller has listed from beginning to end. Only what such a list lacks is
    /// asked for, which is unpaid checkouts.
    ShareUnlisted,
    /// The provider is asked only by id, without listing the period's charges. Such a lookup cannot show that there is
    /// no charge.
    Skip,
}

impl AttemptPeriodListing {
    pub(crate) fn allows(self, lookup: &LookupDefinition, query: &ProviderLookUpQuery) -> bool {
        match self {
            Self::List | Self::Share => true,
            // A sibling's checkout may be from another time than this payment's attempts.
            Self::ShareUnlisted if is_search(lookup) => query.siblings > 0,
            Self::ShareUnlisted => lookup.usage != LookupSendCondition::ReconciliationToo,
            Self::Skip => !lookup.is_by_time(),
        }
    }
}

#[derive(Debug, Clone)]
pub struct LookUpReply {
    pub evidence: Evidence,
    /// The result of the provider search for all charges of the order. It is set only if a search was read to its last
    /// page and contained every known paid charge, except those too young to be in the search index.
    pub search: Option<OrderSearchResult>,
    /// The ids of the charges that came only from the provider's search index, whose data may be out of date.
    pub unconfirmed: Vec<ProviderRef>,
    /// The declines of the payment's amount and time that a "not found" leaves out, because they have none of its ids.
    pub unlinked_declines: Vec<ObservedCharge>,
}

/// The listed charges of one period that carry none of our ids, and are part of no reply.
#[derive(Debug)]
pub struct AnonymousCharges {
    /// The positions of the payments whose lookups would have shown them.
    pub payments: Vec<usize>,
    pub charges: Vec<ObservedCharge>,
}

impl From<Evidence> for LookUpReply {
    fn from(evidence: Evidence) -> Self {
        Self {
            evidence,
            search: None,
            unconfirmed: Vec::new(),
            unlinked_declines: Vec::new(),
        }
    }
}

/// Whether the API key may read one kind of provider object.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyReadPermission {
    /// The name of the provider list that was requested to test the API key, such as "charges by time".
    pub list: String,
    /// Whether this shop's provider lookups or live reconciliation need permission to read this provider list.
    pub is_needed: bool,
    /// The reason why the list could not be read.
    pub refusal: Option<String>,
}

/// Whether a lookup asks the search index for an id. A list by time asks for no id.
fn is_search(lookup: &LookupDefinition) -> bool {
    lookup.consistency == LookupConsistency::Search && !lookup.is_by_time()
}

pub(crate) fn has_search_found_paid_charge(
    query: &ProviderLookUpQuery,
    responses: &[LookupResponse<'_>],
) -> bool {
    responses
        .iter()
        .filter(|response| is_search(response.lookup))
        .flat_map(|response| &response.charges)
        .any(|charge| charge.class.has_ever_moved_money() && charge.has_any_id_from_query(query))
}

pub(crate) fn found_only_by_search(responses: &[LookupResponse<'_>]) -> Vec<ProviderRef> {
    let (mut searched, mut confirmed) = (Vec::new(), Vec::new());
    for response in responses {
        let ids = response.charges.iter().map(|charge| &charge.provider_ref);
        if is_search(response.lookup) {
            searched.extend(ids.cloned());
        } else {
            confirmed.extend(ids);
        }
    }
    searched.retain(|id| !confirmed.contains(&id));
    searched
}

/// Returns the kinds of id of which each finds all charges of a payment's purchase.
pub(crate) fn ids_on_all_charges(query: &ProviderLookUpQuery) -> &'static [LookupIdKind] {
    match query.order {
        Some(_) => &[LookupIdKind::Order],
        None => &[LookupIdKind::Payment, LookupIdKind::ProviderKey],
    }
}

/// Returns the result of the provider search by order id, which all of the order's charges carry. For a payment without
/// an order, the search by its payment id or idempotency key is used.
pub(crate) fn search_by_order(
    adapter: &Adapter,
    query: &ProviderLookUpQuery,
    responses: &[LookupResponse<'_>],
    now: Instant,
) -> Option<OrderSearchResult> {
    let ids = ids_on_all_charges(query);
    let known_paid: Vec<&ObservedCharge> = responses
        .iter()
        .flat_map(|response| &response.charges)
        .filter(|charge| charge.class.has_ever_moved_money())
        .filter(|charge| {
            charge.has_any_id_from_query(query)
                || (query.order.is_some() && charge.order == query.order)
        })
        .collect();
    // The first response that is complete and has missed nothing decides the result and its lag.
    for LookupResponse {
        lookup,
        charges,
        completeness,
    } in responses
    {
        let is_whole = lookup.matched.is_some_and(|id| ids.contains(&id))
            && matches!(lookup.shape, LookupResponseShape::List { .. })
            && *completeness == Completeness::Complete;
        let lag = match lookup.consistency {
            LookupConsistency::Strong => Seconds(0),
            LookupConsistency::Search => adapter.terms.settle,
        };
        // A search that lacks a known charge which it should show by now may lack others too.
        let has_missed = known_paid.iter().any(|known| {
            known.created_at.is_none_or(|at| lag.after(at) < now)
                && !charges.iter().any(|charge| charge.is_same_charge(known))
        });
        if !is_whole || has_missed {
            continue;
        }
        if charges
            .iter()
            .any(|charge| charge.class.has_ever_moved_money())
        {
            return Some(OrderSearchResult::Paid { lag });
        }
        return Some(OrderSearchResult::NotPaid { lag });
    }
    None
}
