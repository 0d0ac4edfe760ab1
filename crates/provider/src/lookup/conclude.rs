//! Combines the responses of a payment's lookups into one outcome: found, not found or unreachable.
//!
//! A failed lookup does not cancel what another one found. If two responses disagree, the strongly
//! consistent one wins; if both are equally reliable, nothing is concluded.

use std::collections::BTreeMap;

use payments::evidence::{
    AbsenceCertainty, ChargeMatchBasis, ChargeStatusClass, LookupOutcome, LookupTraceEntry,
    ObservedCharge,
};
use payments::ids::ProviderRef;
use payments::query::ProviderLookUpQuery;
use payments::spelling::{OrderIdSimilarity, compare_order_ids};

use super::ask::{Completeness, LookupResponse};
use super::reply::AttemptPeriodListing;
use crate::adapter::template::{LookupIdKind, LookupSkipReason};
use crate::adapter::{LookupConsistency, LookupDefinition, ProviderFilterSupport};

/// The lookups that failed and could have found more charges.
struct Failures {
    why: String,
    /// The longest wait that the provider asked for.
    retry_after_s: Option<u64>,
}

pub fn outcome(
    query: &ProviderLookUpQuery,
    responses: &[LookupResponse<'_>],
    period: AttemptPeriodListing,
) -> LookupOutcome {
    let Some(observed) = merge_charges(query, responses) else {
        return unreachable_outcome("two lookups disagree about the same charge; look it up again");
    };
    let failures = failures(query, responses, &observed);
    // A declined charge of another payment took no money. If all charges are known, this payment has none.
    let are_foreign_declines = has_all_charges(responses)
        && observed.iter().all(|charge| {
            charge.class == ChargeStatusClass::Failed && !charge.has_any_id_from_query(query)
        });
    if !observed.is_empty() && !are_foreign_declines {
        return LookupOutcome::Found {
            observed,
            unanswered: failures.map(|failures| failures.why),
            others: absence(responses),
        };
    }
    // The lookup that failed may be the one that would have found the charge.
    if let Some(Failures { why, retry_after_s }) = failures {
        return LookupOutcome::Unreachable { why, retry_after_s };
    }
    if responses
        .iter()
        .all(|response| matches!(response.completeness, Completeness::NotAsked(_)))
    {
        return match period {
            AttemptPeriodListing::List
            | AttemptPeriodListing::Share
            | AttemptPeriodListing::ShareUnlisted => {
                unreachable_outcome("the record has no id that this provider can look up")
            }
            AttemptPeriodListing::Skip => LookupOutcome::NotFound {
                absence: AbsenceCertainty::MayHaveMissed,
                why: "the provider has no search by our ids".to_owned(),
            },
        };
    }
    let mut why: Vec<String> = responses
        .iter()
        .map(|response| format!("{}: {}", response.lookup.name, describe(response)))
        .collect();
    // "Not found" needs at least one lookup that the provider has answered.
    if responses
        .iter()
        .all(|response| response.completeness.is_inapplicable())
    {
        return unreachable_outcome(&why.join("; "));
    }
    for charge in &observed {
        let id = &charge.provider_ref;
        why.push(format!("{id} was declined and belongs to another payment"));
    }
    LookupOutcome::NotFound {
        absence: absence(responses),
        why: why.join("; "),
    }
}

/// Returns a note if the responses have a limit that every later lookup of this payment will have too.
pub fn lasting_limit(
    responses: &[LookupResponse<'_>],
    period: AttemptPeriodListing,
) -> Option<LookupTraceEntry> {
    if period == AttemptPeriodListing::Skip || has_all_charges(responses) {
        return None;
    }
    // A lookup that has failed is repeated anyway, and the next one shows the limit.
    let has_failed = |response: &LookupResponse<'_>| {
        matches!(response.completeness, Completeness::NoResponse { .. })
    };
    if responses.iter().any(has_failed) {
        return None;
    }
    if responses
        .iter()
        .all(|response| response.completeness.is_inapplicable())
    {
        return Some(LookupTraceEntry::nothing_to_ask(
            "no lookup of the adapter takes an id that our rows have",
        ));
    }
    let mut limit =
        "the adapter has no strongly consistent lookup by time, or by an id that our rows have"
            .to_owned();
    for response in responses {
        let name = &response.lookup.name;
        if !response.lookup.returns_all_payment_charges() {
            continue;
        }
        limit = match response.completeness {
            Completeness::NotAsked(_) | Completeness::Unsupported(..) => continue,
            Completeness::Unpaged => format!("the adapter's lookup \"{name}\" has no `paging`"),
            Completeness::Complete if response.lookup.may_falsely_report_not_found() => {
                format!(
                    "the provider may answer \"{name}\" with \"not found\" for a payment that exists"
                )
            }
            // Another period or another kind of object is missing, which the next lookup may have.
            Completeness::Complete
            | Completeness::TooLong(_)
            | Completeness::FilterIgnored
            | Completeness::NoResponse { .. } => return None,
        };
    }
    Some(LookupTraceEntry::never_complete(limit))
}

fn unreachable_outcome(why: &str) -> LookupOutcome {
    LookupOutcome::Unreachable {
        why: why.to_owned(),
        retry_after_s: None,
    }
}

/// Returns how certain it is that the payment has no charge besides those in the responses.
fn absence(responses: &[LookupResponse<'_>]) -> AbsenceCertainty {
    // A provider that has ignored one filter cannot be trusted with the others.
    let has_ignored_filter = responses
        .iter()
        .any(|response| response.completeness == Completeness::FilterIgnored);
    if has_ignored_filter || !has_all_charges(responses) {
        return AbsenceCertainty::MayHaveMissed;
    }
    AbsenceCertainty::Consistent
}

/// Whether the responses certainly hold all charges of the payment.
pub fn has_all_charges(responses: &[LookupResponse<'_>]) -> bool {
    let exhaustive: Vec<&LookupDefinition> = responses
        .iter()
        .filter(|response| is_exhaustive(response))
        .map(|response| response.lookup)
        .collect();
    if exhaustive.is_empty() {
        return false;
    }
    if exhaustive.iter().any(|lookup| lookup.is_by_our_id()) {
        return true;
    }
    // A list by time holds one kind of object, so each kind needs its own.
    responses
        .iter()
        .filter(|response| response.lookup.is_by_time())
        .all(|response| {
            let kind = &response.lookup.object;
            exhaustive.iter().any(|list| list.object == *kind)
        })
}

fn is_exhaustive(response: &LookupResponse<'_>) -> bool {
    // A search may lag, a stored id says nothing about other charges, and an order covers more than this payment.
    if !response.lookup.returns_all_payment_charges() {
        return false;
    }
    // Some providers also say "not found" about a payment that exists.
    if response.charges.is_empty() && response.lookup.may_falsely_report_not_found() {
        return false;
    }
    response.completeness == Completeness::Complete
}

/// Returns each charge once, or `None` if two equally reliable responses describe the same charge differently.
pub fn merge_charges(
    query: &ProviderLookUpQuery,
    responses: &[LookupResponse<'_>],
) -> Option<Vec<ObservedCharge>> {
    let mut merged: BTreeMap<&ProviderRef, (&LookupDefinition, ObservedCharge)> = BTreeMap::new();
    for response in responses {
        let lookup = response.lookup;
        for charge in &response.charges {
            let mut newer = charge.clone();
            // Without any of our ids, it may be another customer's charge of the same amount.
            if lookup.is_by_time()
                && !charge.has_any_id_from_query(query)
                && !belongs_to_order(charge, query)
            {
                newer.details.found_by = ChargeMatchBasis::AmountAndTime;
            }
            let Some((source, known)) = merged.get_mut(&charge.provider_ref) else {
                merged.insert(&charge.provider_ref, (lookup, newer));
                continue;
            };
            merge_ids(&mut newer, known);
            merge_ids(known, &newer);
            // A search index may lag behind, so the strongly consistent response wins.
            if source.consistency != lookup.consistency {
                if lookup.consistency == LookupConsistency::Strong {
                    (*source, *known) = (lookup, newer);
                }
                continue;
            }
            // A failed attempt whose payment intent could not be read again does not contradict that intent.
            let is_other_kind = source.object != lookup.object;
            if is_other_kind && newer.class == ChargeStatusClass::Failed {
                continue;
            }
            if is_other_kind && known.class == ChargeStatusClass::Failed {
                *known = newer;
            } else if disagree(known, &newer) {
                return None;
            }
        }
    }
    Some(merged.into_values().map(|(_, charge)| charge).collect())
}

/// Adds what another response knows about the same charge. It may have come through a wrapper, which has more ids.
fn merge_ids(charge: &mut ObservedCharge, other: &ObservedCharge) {
    for alias in &other.aliases {
        if !charge.is_known_by_id(alias) {
            charge.aliases.push(alias.clone());
        }
    }
    charge.reference = charge.reference.take().or(other.reference.clone());
    charge.order = charge.order.take().or(other.order.clone());
    charge.provider_key = charge.provider_key.take().or(other.provider_key.clone());
    // A subtotal explains only the total that it came with.
    if other.money() == charge.money() {
        charge.details.subtotal = charge.details.subtotal.or(other.details.subtotal);
    }
    let (details, other) = (&mut charge.details, &other.details);
    details.mentions_order |= other.mentions_order;
    details.further_ids.extend(other.further_ids.clone());
    if other.found_by == ChargeMatchBasis::Id {
        details.found_by = ChargeMatchBasis::Id;
    }
}

fn disagree(charge: &ObservedCharge, other: &ObservedCharge) -> bool {
    charge.class != other.class
        || charge.money != other.money
        || charge.mode != other.mode
        || charge.reference != other.reference
        || charge.order != other.order
        || charge.provider_key != other.provider_key
}

fn belongs_to_order(charge: &ObservedCharge, query: &ProviderLookUpQuery) -> bool {
    let (Some(theirs), Some(ours)) = (&charge.order, &query.order) else {
        return false;
    };
    compare_order_ids(theirs.as_str(), ours.as_str()) != OrderIdSimilarity::Other
}

fn failures(
    query: &ProviderLookUpQuery,
    responses: &[LookupResponse<'_>],
    observed: &[ObservedCharge],
) -> Option<Failures> {
    // A list that is too long stays too long, so an answer by id has to be enough in that case.
    let is_answered_by_id = responses.iter().any(|response| {
        response.lookup.is_by_our_id() && response.completeness <= Completeness::Unpaged
    }) || observed
        .iter()
        .any(|charge| charge.class.has_ever_moved_money() && charge.has_any_id_from_query(query));
    let mut reasons: Vec<(Vec<&str>, String)> = Vec::new();
    let mut longest_wait = None;
    for response in responses {
        if !could_add_charges(response.lookup, query, responses, observed) {
            continue;
        }
        let why = match &response.completeness {
            Completeness::NoResponse {
                why, retry_after_s, ..
            } => {
                longest_wait = longest_wait.max(*retry_after_s);
                why.clone()
            }
            Completeness::TooLong(pages) if !is_answered_by_id => {
                format!("the list was cut off after {pages} pages")
            }
            Completeness::TooLong(_)
            | Completeness::Complete
            | Completeness::Unpaged
            | Completeness::FilterIgnored
            | Completeness::NotAsked(_)
            | Completeness::Unsupported(..) => continue,
        };
        // A reason that several lookups share is reported once.
        match reasons.iter_mut().find(|(_, known)| *known == why) {
            Some((names, _)) => names.push(&response.lookup.name),
            None => reasons.push((vec![&response.lookup.name], why)),
        }
    }
    if reasons.is_empty() {
        return None;
    }
    let lines: Vec<String> = reasons
        .iter()
        .map(|(names, why)| format!("{}: {why}", names.join(", ")))
        .collect();
    Some(Failures {
        why: lines.join("; "),
        retry_after_s: longest_wait,
    })
}

/// Whether `lookup` could show a charge that the others have not, so that its failure matters.
fn could_add_charges(
    lookup: &LookupDefinition,
    query: &ProviderLookUpQuery,
    responses: &[LookupResponse<'_>],
    observed: &[ObservedCharge],
) -> bool {
    // Some providers answer an unknown parameter with a server error. That must not block what the others found.
    let has_declared_found = responses.iter().any(|response| {
        response.lookup.support == ProviderFilterSupport::Declared && !response.charges.is_empty()
    });
    if lookup.support == ProviderFilterSupport::Optional && has_declared_found {
        return false;
    }
    if !has_all_charges(responses) {
        return true;
    }
    if lookup.consistency == LookupConsistency::Search {
        return false;
    }
    match lookup.matched {
        None | Some(LookupIdKind::ProviderKey | LookupIdKind::Payment) => false,
        // The charge that our row stores may carry none of our ids, and lie outside the listed period.
        Some(LookupIdKind::ProviderRef) => query
            .provider_ref
            .as_ref()
            .is_none_or(|stored| !observed.iter().any(|charge| charge.is_known_by_id(stored))),
        // An order may have charges of its other payments.
        Some(LookupIdKind::Order) => true,
    }
}

/// Says why a lookup shows no charge of the payment.
fn describe(response: &LookupResponse<'_>) -> String {
    match &response.completeness {
        Completeness::NotAsked(reason) => format!("not asked, because {}", describe_skip(*reason)),
        Completeness::NoResponse { why, .. } | Completeness::Unsupported(why, _) => why.clone(),
        Completeness::FilterIgnored => {
            "the provider returned unrelated charges, so its filter cannot be trusted".to_owned()
        }
        Completeness::TooLong(pages) => {
            format!("none on the first {pages} pages, and the list has more")
        }
        Completeness::Unpaged => "none, but the list may be incomplete".to_owned(),
        Completeness::Complete if !response.charges.is_empty() => {
            "none for this payment".to_owned()
        }
        Completeness::Complete => match response.lookup.consistency {
            LookupConsistency::Strong => "none".to_owned(),
            LookupConsistency::Search => "none yet (the search index may lag behind)".to_owned(),
        },
    }
}

fn describe_skip(reason: LookupSkipReason) -> String {
    match reason {
        LookupSkipReason::Absent(id) => format!("no {} is stored", id.as_str()),
        LookupSkipReason::Unfit(id) => format!(
            "the {} contains characters that this request cannot carry",
            id.as_str()
        ),
        LookupSkipReason::NoLink => "no metadata field holds that id".to_owned(),
        LookupSkipReason::NoTime => "the time of the charge request is not known".to_owned(),
    }
}
