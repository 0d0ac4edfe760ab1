//! What a look-up shows besides its charges: whether it searched for all charges of the order, and
//! which of its charges have to be read again.

use payments::evidence::{Evidence, Observed};
use payments::ids::ProviderRef;
use payments::live::SearchResult;
use payments::query::Query;
use payments::time::{Instant, Seconds};

use super::adapter::{Adapter, Consistency, Shape};
use super::ask::Completeness;
use super::conclude::Part;
use super::template::Id;

/// Selects whether a look-up lists all charges from the time of the payment's attempts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AttemptPeriod {
    List,
    /// Only ids are asked for. Such a look-up cannot show that there is no charge.
    Skip,
}

#[derive(Debug, Clone)]
pub struct Reply {
    pub evidence: Evidence,
    /// The search for the order's charges, if one was read to its end and lacked no known charge.
    pub search: Option<SearchResult>,
    /// The charges that only a search index has shown, which may be out of date.
    pub unconfirmed: Vec<ProviderRef>,
}

fn is_search((look_up, _): &Part<'_>) -> bool {
    look_up.consistency == Consistency::Search && look_up.matched.is_some()
}

pub(super) fn search_found_paid(query: &Query, responses: &[Part<'_>]) -> bool {
    let mut hits = responses
        .iter()
        .filter(|part| is_search(part))
        .flat_map(|(_, part)| &part.hits);
    hits.any(|hit| hit.class.moved_money() && hit.has_own_id_of(query))
}

pub(super) fn only_in_searches(responses: &[Part<'_>]) -> Vec<ProviderRef> {
    let (searches, others): (Vec<&Part<'_>>, Vec<&Part<'_>>) =
        responses.iter().partition(|part| is_search(part));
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
pub(super) fn order_search(
    adapter: &Adapter,
    query: &Query,
    responses: &[Part<'_>],
    now: Instant,
) -> Option<SearchResult> {
    let ids: &[Id] = match query.order {
        Some(_) => &[Id::Order],
        None => &[Id::Payment, Id::ProviderKey],
    };
    let is_ours = |hit: &&Observed| {
        hit.has_own_id_of(query) || (query.order.is_some() && hit.order == query.order)
    };
    responses.iter().find_map(|(look_up, search)| {
        let is_whole = look_up.matched.is_some_and(|id| ids.contains(&id))
            && matches!(look_up.shape, Shape::List { .. })
            && search.rest == Completeness::Complete;
        let lag = match look_up.consistency {
            Consistency::Strong => Seconds(0),
            Consistency::Search => adapter.terms.settle,
        };
        let is_missed = |known: &Observed| {
            known.class.moved_money()
                && known.created_at.is_none_or(|at| lag.after(at) < now)
                && !search.hits.iter().any(|hit| hit.is_same_charge(known))
        };
        let known = responses.iter().flat_map(|(_, part)| &part.hits);
        let is_paid = search.hits.iter().any(|hit| hit.class.moved_money());
        let result = if is_paid {
            SearchResult::Paid { lag }
        } else {
            SearchResult::NotPaid { lag }
        };
        (is_whole && !known.filter(is_ours).any(is_missed)).then_some(result)
    })
}
