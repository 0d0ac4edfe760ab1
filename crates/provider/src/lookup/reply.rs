//! What a lookup shows besides its charges: whether it searched for all charges of the order, and
//! which of its charges have to be read again.

use payments::evidence::{Evidence, ObservedCharge};
use payments::ids::ProviderRef;
use payments::query::ProviderLookUpQuery;
use payments::time::{Instant, Seconds};
use reconcile::OrderSearchResult;

use super::ask::Completeness;
use super::conclude::LookupWithResponse;
use crate::adapter::template::LookupIdKind;
use crate::adapter::{Adapter, LookupConsistency, LookupResponseShape};

/// Selects whether a lookup lists all charges from the time of the payment's attempts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AttemptPeriodListing {
    List,
    /// The provider is asked only by id, without listing the period's charges. Such a lookup cannot show that there is
    /// no charge.
    Skip,
}

#[derive(Debug, Clone)]
pub struct LookUpReply {
    pub evidence: Evidence,
    /// The result of the provider search for all charges of the order. It is set only if a search was read to its last
    /// page and contained every charge that is already known.
    pub search: Option<OrderSearchResult>,
    /// The ids of the charges that came only from the provider's search index, whose data may be out of date.
    pub unconfirmed: Vec<ProviderRef>,
}

fn is_search_index_look_up((lookup, _): &LookupWithResponse<'_>) -> bool {
    lookup.consistency == LookupConsistency::Search && lookup.matched.is_some()
}

pub(crate) fn has_search_found_paid_charge(
    query: &ProviderLookUpQuery,
    responses: &[LookupWithResponse<'_>],
) -> bool {
    let mut charges = responses
        .iter()
        .filter(|part| is_search_index_look_up(part))
        .flat_map(|(_, part)| &part.charges);
    charges.any(|charge| charge.class.has_ever_moved_money() && charge.has_any_id_from_query(query))
}

pub(crate) fn charges_found_only_in_search_index(
    responses: &[LookupWithResponse<'_>],
) -> Vec<ProviderRef> {
    let (searches, others): (Vec<&LookupWithResponse<'_>>, Vec<&LookupWithResponse<'_>>) =
        responses
            .iter()
            .partition(|part| is_search_index_look_up(part));
    let is_confirmed = |charge: &ObservedCharge| {
        let mut confirmed = others.iter().flat_map(|(_, part)| &part.charges);
        confirmed.any(|other| other.provider_ref == charge.provider_ref)
    };
    let charges = searches.iter().flat_map(|(_, part)| &part.charges);
    charges
        .filter(|charge| !is_confirmed(charge))
        .map(|charge| charge.provider_ref.clone())
        .collect()
}

/// Returns the result of the provider search by order id, which all of the order's charges carry. For a payment without
/// an order, the search by its payment id or idempotency key is used.
pub(crate) fn result_of_search_by_order(
    adapter: &Adapter,
    query: &ProviderLookUpQuery,
    responses: &[LookupWithResponse<'_>],
    now: Instant,
) -> Option<OrderSearchResult> {
    let ids: &[LookupIdKind] = match query.order {
        Some(_) => &[LookupIdKind::Order],
        None => &[LookupIdKind::Payment, LookupIdKind::ProviderKey],
    };
    let is_ours = |charge: &&ObservedCharge| {
        charge.has_any_id_from_query(query)
            || (query.order.is_some() && charge.order == query.order)
    };
    responses.iter().find_map(|(lookup, search)| {
        let is_whole = lookup.matched.is_some_and(|id| ids.contains(&id))
            && matches!(lookup.shape, LookupResponseShape::List { .. })
            && search.completeness == Completeness::Complete;
        let lag = match lookup.consistency {
            LookupConsistency::Strong => Seconds(0),
            LookupConsistency::Search => adapter.terms.settle,
        };
        let is_missed = |known: &ObservedCharge| {
            known.class.has_ever_moved_money()
                && known.created_at.is_none_or(|at| lag.after(at) < now)
                && !search
                    .charges
                    .iter()
                    .any(|charge| charge.is_same_charge(known))
        };
        let known = responses.iter().flat_map(|(_, part)| &part.charges);
        let is_paid = search
            .charges
            .iter()
            .any(|charge| charge.class.has_ever_moved_money());
        let result = if is_paid {
            OrderSearchResult::Paid { lag }
        } else {
            OrderSearchResult::NotPaid { lag }
        };
        (is_whole && !known.filter(is_ours).any(is_missed)).then_some(result)
    })
}
