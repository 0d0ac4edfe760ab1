//! What a look-up shows besides its charges: whether it searched for all charges of the order, and
//! which of its charges have to be read again.

use payments::evidence::{Evidence, Observed};
use payments::ids::ProviderRef;
use payments::live::OrderSearchResult;
use payments::query::Query;
use payments::time::{Instant, Seconds};

use super::adapter::{Adapter, LookUpConsistency, LookUpResponseShape};
use super::ask::LookUpCompleteness;
use super::conclude::LookUpWithResponse;
use super::template::LookUpIdKind;

/// Selects whether a look-up lists all charges from the time of the payment's attempts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AttemptPeriodListing {
    List,
    /// The provider is asked only by id, without listing the period's charges. Such a look-up cannot show that there is
    /// no charge.
    Skip,
}

#[derive(Debug, Clone)]
pub struct LookUpReply {
    pub evidence: Evidence,
    /// The search for the order's charges, if one was read to its end and lacked no known charge.
    pub search: Option<OrderSearchResult>,
    /// The charges that only a search index has shown, which may be out of date.
    pub unconfirmed: Vec<ProviderRef>,
}

fn is_search_index_look_up((look_up, _): &LookUpWithResponse<'_>) -> bool {
    look_up.consistency == LookUpConsistency::Search && look_up.matched.is_some()
}

pub(super) fn has_search_found_paid_charge(
    query: &Query,
    responses: &[LookUpWithResponse<'_>],
) -> bool {
    let mut hits = responses
        .iter()
        .filter(|part| is_search_index_look_up(part))
        .flat_map(|(_, part)| &part.hits);
    hits.any(|hit| hit.class.has_ever_moved_money() && hit.matches_queried_ids(query))
}

pub(super) fn charges_only_in_searches(responses: &[LookUpWithResponse<'_>]) -> Vec<ProviderRef> {
    let (searches, others): (Vec<&LookUpWithResponse<'_>>, Vec<&LookUpWithResponse<'_>>) =
        responses
            .iter()
            .partition(|part| is_search_index_look_up(part));
    let is_confirmed = |hit: &Observed| {
        let mut confirmed = others.iter().flat_map(|(_, part)| &part.hits);
        confirmed.any(|other| other.provider_ref == hit.provider_ref)
    };
    let hits = searches.iter().flat_map(|(_, part)| &part.hits);
    hits.filter(|hit| !is_confirmed(hit))
        .map(|hit| hit.provider_ref.clone())
        .collect()
}

/// Returns the result of a search by the id that all of the order's charges carry. A payment without
/// an order is searched for by its own id or key.
pub(super) fn order_search_result(
    adapter: &Adapter,
    query: &Query,
    responses: &[LookUpWithResponse<'_>],
    now: Instant,
) -> Option<OrderSearchResult> {
    let ids: &[LookUpIdKind] = match query.order {
        Some(_) => &[LookUpIdKind::Order],
        None => &[LookUpIdKind::Payment, LookUpIdKind::ProviderKey],
    };
    let is_ours = |hit: &&Observed| {
        hit.matches_queried_ids(query) || (query.order.is_some() && hit.order == query.order)
    };
    responses.iter().find_map(|(look_up, search)| {
        let is_whole = look_up.matched.is_some_and(|id| ids.contains(&id))
            && matches!(look_up.shape, LookUpResponseShape::List { .. })
            && search.rest == LookUpCompleteness::Complete;
        let lag = match look_up.consistency {
            LookUpConsistency::Strong => Seconds(0),
            LookUpConsistency::Search => adapter.terms.settle,
        };
        let is_missed = |known: &Observed| {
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
