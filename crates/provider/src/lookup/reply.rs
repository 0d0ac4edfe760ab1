//! What a lookup shows besides its charges: whether it searched for all charges of the order, and
//! which of its charges have to be read again.

use payments::evidence::{Evidence, ObservedCharge};
use payments::ids::ProviderRef;
use payments::query::ProviderLookUpQuery;
use payments::time::{Instant, Seconds};
use reconcile::OrderSearchResult;

use super::ask::LookUpCompleteness;
use super::conclude::LookUpWithResponse;
use crate::adapter::template::LookUpIdKind;
use crate::adapter::{Adapter, LookUpConsistency, LookUpResponseShape};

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

fn is_search_index_look_up((look_up, _): &LookUpWithResponse<'_>) -> bool {
    look_up.consistency == LookUpConsistency::Search && look_up.matched.is_some()
}

pub(crate) fn has_search_found_paid_charge(
    query: &ProviderLookUpQuery,
    responses: &[LookUpWithResponse<'_>],
) -> bool {
    let mut hits = responses
        .iter()
        .filter(|part| is_search_index_look_up(part))
        .flat_map(|(_, part)| &part.hits);
    hits.any(|hit| hit.class.has_ever_moved_money() && hit.has_any_id_from_query(query))
}

pub(crate) fn charges_found_only_in_search_index(
    responses: &[LookUpWithResponse<'_>],
) -> Vec<ProviderRef> {
    let (searches, others): (Vec<&LookUpWithResponse<'_>>, Vec<&LookUpWithResponse<'_>>) =
        responses
            .iter()
            .partition(|part| is_search_index_look_up(part));
    let is_confirmed = |hit: &ObservedCharge| {
        let mut confirmed = others.iter().flat_map(|(_, part)| &part.hits);
        confirmed.any(|other| other.provider_ref == hit.provider_ref)
    };
    let hits = searches.iter().flat_map(|(_, part)| &part.hits);
    hits.filter(|hit| !is_confirmed(hit))
        .map(|hit| hit.provider_ref.clone())
        .collect()
}

/// Returns the result of the provider search by order id, which all of the order's charges carry. For a payment without
/// an order, the search by its payment id or idempotency key is used.
pub(crate) fn result_of_search_by_order(
    adapter: &Adapter,
    query: &ProviderLookUpQuery,
    responses: &[LookUpWithResponse<'_>],
    now: Instant,
) -> Option<OrderSearchResult> {
    let ids: &[LookUpIdKind] = match query.order {
        Some(_) => &[LookUpIdKind::Order],
        None => &[LookUpIdKind::Payment, LookUpIdKind::ProviderKey],
    };
    let is_ours = |hit: &&ObservedCharge| {
        hit.has_any_id_from_query(query) || (query.order.is_some() && hit.order == query.order)
    };
    responses.iter().find_map(|(look_up, search)| {
        let is_whole = look_up.matched.is_some_and(|id| ids.contains(&id))
            && matches!(look_up.shape, LookUpResponseShape::List { .. })
            && search.rest == LookUpCompleteness::Complete;
        let lag = match look_up.consistency {
            LookUpConsistency::Strong => Seconds(0),
            LookUpConsistency::Search => adapter.terms.settle,
        };
        let is_missed = |known: &ObservedCharge| {
            known.class.has_ever_moved_money()
                && known.created_at.is_none_or(|at| lag.after(at) < now)
                && !search.hits.iter().any(|hit| hit.is_same_charge(known))
        };
        let known = responses.iter().flat_map(|(_, part)| &part.hits);
        let is_paid = search
            .hits
            .iter()
            .any(|hit| hit.class.has_ever_moved_money());
        let result = if is_paid {
            OrderSearchResult::Paid { lag }
        } else {
            OrderSearchResult::NotPaid { lag }
        };
        (is_whole && !known.filter(is_ours).any(is_missed)).then_some(result)
    })
}
