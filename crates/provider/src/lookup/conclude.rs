//! Combines the results of several lookups.
//!
//! A failed lookup does not cancel what another one found. If two results disagree, the strongly
//! consistent one wins; if both are equally reliable, nothing is concluded.

use std::collections::BTreeMap;

use payments::evidence::{
    AbsenceCertainty, ChargeMatchBasis, ChargeStatusClass, LookupOutcome, ObservedCharge,
};
use payments::ids::ProviderRef;
use payments::query::ProviderLookUpQuery;
use payments::spelling::{OrderIdSimilarity, compare_order_ids};

use super::ask::{Completeness, LookupResponse};
use super::reply::AttemptPeriodListing;
use crate::adapter::template::{LookupIdKind, LookupSkipReason};
use crate::adapter::{LookupConsistency, LookupDefinition, ProviderFilterSupport};

pub type LookupWithResponse<'a> = (&'a LookupDefinition, LookupResponse);

/// Combines the responses to several provider lookups for one payment into one outcome.
pub fn combine_look_up_results(
    query: &ProviderLookUpQuery,
    responses: &[LookupWithResponse<'_>],
    period: AttemptPeriodListing,
) -> LookupOutcome {
    let Some(observed) = merge_charges(query, responses) else {
        return unreachable_outcome("two lookups disagree about the same charge; look it up again");
    };
    let (complete, failed) = (
        responses_hold_all_payment_charges(responses),
        describe_failed_look_ups(query, responses, &observed),
    );
    // A declined charge of another payment took no money. If all charges are known, this payment
    // has none.
    let declined = |charge: &ObservedCharge| charge.class == ChargeStatusClass::Failed;
    let none_of_it = complete
        && observed
            .iter()
            .all(|charge| declined(charge) && !belongs_to_payment(charge, query));
    if !observed.is_empty() && !none_of_it {
        return LookupOutcome::Found {
            observed,
            unanswered: failed.map(|(why, _)| why),
            others: certainty_that_no_charge_exists(responses),
        };
    }
    if let Some((why, retry_after_s)) = failed {
        return LookupOutcome::Unreachable { why, retry_after_s };
    }
    if responses
        .iter()
        .all(|(_, part)| matches!(part.completeness, Completeness::NotAsked(_)))
    {
        return match period {
            AttemptPeriodListing::List => {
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
        .map(|(lookup, part)| describe_look_up_result(lookup, part))
        .collect();
    if !responses
        .iter()
        .any(|(_, part)| was_look_up_sent_and_supported(part))
    {
        return unreachable_outcome(&why.join("; "));
    }
    why.extend(observed.iter().map(|charge| {
        format!(
            "{} was declined and belongs to another payment",
            charge.provider_ref
        )
    }));
    LookupOutcome::NotFound {
        absence: certainty_that_no_charge_exists(responses),
        why: why.join("; "),
    }
}

fn was_look_up_sent_and_supported(part: &LookupResponse) -> bool {
    !matches!(
        part.completeness,
        Completeness::NotAsked(_) | Completeness::Unsupported(_)
    )
}

fn unreachable_outcome(why: &str) -> LookupOutcome {
    LookupOutcome::Unreachable {
        why: why.to_owned(),
        retry_after_s: None,
    }
}

/// Whether the provider's responses certainly contain all charges of the payment. That requires one complete list
/// filtered by our id, or a complete list by time for every kind of provider object.
pub fn responses_hold_all_payment_charges(responses: &[LookupWithResponse<'_>]) -> bool {
    let is_whole = |(lookup, part): &&LookupWithResponse<'_>| {
        lookup.returns_all_payment_charges()
            && part.completeness == Completeness::Complete
            && !(part.charges.is_empty() && lookup.may_falsely_report_not_found())
    };
    let by_time = || {
        responses
            .iter()
            .filter(|(lookup, _)| lookup.matched.is_none())
    };
    let is_listed = |(wanted, _): &LookupWithResponse<'_>| {
        let mut lists = by_time().filter(is_whole);
        lists.any(|(lookup, _)| lookup.object == wanted.object)
    };
    let mut whole = responses.iter().filter(is_whole);
    whole.any(|(lookup, _)| lookup.matched.is_some() || by_time().all(is_listed))
}

/// Merges the charges from several provider responses so that each appears once. Returns `None` if two equally reliable
/// responses describe the same charge differently.
fn merge_charges(
    query: &ProviderLookUpQuery,
    responses: &[LookupWithResponse<'_>],
) -> Option<Vec<ObservedCharge>> {
    let mut charges: BTreeMap<&ProviderRef, (&LookupDefinition, ObservedCharge)> = BTreeMap::new();
    for (lookup, part) in responses {
        for charge in &part.charges {
            let mut newer = charge.clone();
            if lookup.matched.is_none()
                && !belongs_to_payment(charge, query)
                && !belongs_to_order(charge, query)
            {
                newer.details.found_by = ChargeMatchBasis::AmountAndTime;
            }
            let Some((first, known)) = charges.get_mut(&charge.provider_ref) else {
                charges.insert(&charge.provider_ref, (lookup, newer));
                continue;
            };
            merge_charge_ids(&mut newer, known);
            merge_charge_ids(known, &newer);
            match (first.consistency, lookup.consistency) {
                (LookupConsistency::Search, LookupConsistency::Strong) => {
                    *first = lookup;
                    *known = newer;
                }
                (LookupConsistency::Strong, LookupConsistency::Search) => {}
                // An attempt whose payment intent could not be read again does not contradict that intent.
                _ if first.object != lookup.object && newer.class == ChargeStatusClass::Failed => {}
                _ if first.object != lookup.object && known.class == ChargeStatusClass::Failed => {
                    *known = newer;
                }
                _ if observations_disagree(known, &newer) => return None,
                _ => {}
            }
        }
    }
    Some(charges.into_values().map(|(_, charge)| charge).collect())
}

/// Adds the ids that another response has for the same charge. One response may have come through a wrapper object,
/// such as a Checkout Session.
fn merge_charge_ids(charge: &mut ObservedCharge, other: &ObservedCharge) {
    for alias in &other.aliases {
        if !charge.is_known_by_id(alias) {
            charge.aliases.push(alias.clone());
        }
    }
    charge.details.subtotal = charge.details.subtotal.or(other
        .details
        .subtotal
        .filter(|_| other.money() == charge.money()));
    charge.details.mentions_order |= other.details.mentions_order;
    (charge.details.further_ids).extend(other.details.further_ids.clone());
    charge.reference = charge.reference.take().or_else(|| other.reference.clone());
    charge.order = charge.order.take().or_else(|| other.order.clone());
    charge.provider_key = charge
        .provider_key
        .take()
        .or_else(|| other.provider_key.clone());
    if other.details.found_by == ChargeMatchBasis::Id {
        charge.details.found_by = ChargeMatchBasis::Id;
    }
}

fn observations_disagree(one: &ObservedCharge, other: &ObservedCharge) -> bool {
    one.class != other.class
        || one.money != other.money
        || one.mode != other.mode
        || one.reference != other.reference
        || one.order != other.order
        || one.provider_key != other.provider_key
}

fn belongs_to_order(charge: &ObservedCharge, query: &ProviderLookUpQuery) -> bool {
    let orders = charge.order.as_ref().zip(query.order.as_ref());
    orders.is_some_and(|(theirs, ours)| {
        compare_order_ids(theirs.as_str(), ours.as_str()) != OrderIdSimilarity::Other
    })
}

fn belongs_to_payment(charge: &ObservedCharge, query: &ProviderLookUpQuery) -> bool {
    (query.provider_key.is_some() && charge.provider_key == query.provider_key)
        || (query.payment.is_some() && charge.reference == query.payment)
        || query
            .provider_ref
            .as_ref()
            .is_some_and(|wanted| has_provider_ref(charge, wanted))
}

fn has_provider_ref(charge: &ObservedCharge, wanted: &ProviderRef) -> bool {
    charge.provider_ref == *wanted || charge.aliases.contains(wanted)
}

/// Describes the failed lookups that could have found more charges.
fn describe_failed_look_ups(
    query: &ProviderLookUpQuery,
    responses: &[LookupWithResponse<'_>],
    observed: &[ObservedCharge],
) -> Option<(String, Option<u64>)> {
    let complete = responses_hold_all_payment_charges(responses);
    let stored_is_there = || {
        let stored = query.provider_ref.as_ref();
        stored.is_some_and(|stored| {
            observed
                .iter()
                .any(|charge| has_provider_ref(charge, stored))
        })
    };
    // Some providers answer an unknown parameter with a server error. That must not block what the others found.
    let found_by_declared = responses.iter().any(|(lookup, part)| {
        lookup.support == ProviderFilterSupport::Declared && !part.charges.is_empty()
    });
    let needed = |lookup: &LookupDefinition| match (lookup.matched, lookup.consistency) {
        _ if lookup.support == ProviderFilterSupport::Optional && found_by_declared => false,
        _ if !complete => true,
        (_, LookupConsistency::Search)
        | (
            None | Some(LookupIdKind::ProviderKey | LookupIdKind::Payment),
            LookupConsistency::Strong,
        ) => false,
        (Some(LookupIdKind::ProviderRef), LookupConsistency::Strong) => !stored_is_there(),
        (Some(LookupIdKind::Order), LookupConsistency::Strong) => true,
    };
    // A list that is too long stays too long, so a lookup by id has to be enough in that case.
    let by_id = responses.iter().any(|(lookup, part)| {
        !matches!(lookup.matched, None | Some(LookupIdKind::ProviderRef))
            && part.completeness < Completeness::TooLong(0)
    });
    let is_paid = |charge: &ObservedCharge| {
        charge.class.has_ever_moved_money() && belongs_to_payment(charge, query)
    };
    let by_id = by_id || observed.iter().any(is_paid);
    // A reason that several lookups share is reported once.
    let mut reasons: Vec<(Vec<&str>, String)> = Vec::new();
    let mut longest = None;
    for (lookup, part) in responses.iter().filter(|(lookup, _)| needed(lookup)) {
        let why = match &part.completeness {
            Completeness::NoResponse {
                why, retry_after_s, ..
            } => {
                longest = longest.max(*retry_after_s);
                why.clone()
            }
            Completeness::TooLong(pages) if !by_id => {
                format!("the list was cut off after {pages} pages")
            }
            Completeness::TooLong(_)
            | Completeness::Complete
            | Completeness::Unpaged
            | Completeness::FilterIgnored
            | Completeness::NotAsked(_)
            | Completeness::Unsupported(_) => {
                continue;
            }
        };
        match reasons.iter_mut().find(|(_, known)| *known == why) {
            Some((names, _)) => names.push(&lookup.name),
            None => reasons.push((vec![&lookup.name], why)),
        }
    }
    let message: Vec<String> = reasons
        .iter()
        .map(|(names, why)| format!("{}: {why}", names.join(", ")))
        .collect();
    (!message.is_empty()).then(|| (message.join("; "), longest))
}

/// Returns how certain it is that no charge exists. It is certain only if a strongly consistent lookup by idempotency
/// key, by our reference or by time was read to its last page. A charge id that the provider does not know says nothing
/// about other charges, and a lookup by order covers more than this payment.
fn certainty_that_no_charge_exists(responses: &[LookupWithResponse<'_>]) -> AbsenceCertainty {
    let foreign = responses
        .iter()
        .any(|(_, part)| part.completeness == Completeness::FilterIgnored);
    if responses_hold_all_payment_charges(responses) && !foreign {
        AbsenceCertainty::Consistent
    } else {
        AbsenceCertainty::MayHaveMissed
    }
}

fn describe_look_up_result(lookup: &LookupDefinition, part: &LookupResponse) -> String {
    let name = &lookup.name;
    match &part.completeness {
        Completeness::NotAsked(LookupSkipReason::Absent(id)) => {
            format!("{name}: not asked, because no {} is stored", id.as_str())
        }
        Completeness::NotAsked(LookupSkipReason::Unfit(id)) => {
            format!(
                "{name}: not asked, because the {} contains characters that this request \
                 cannot carry",
                id.as_str()
            )
        }
        Completeness::NotAsked(LookupSkipReason::NoLink) => {
            format!("{name}: not asked, because no metadata field holds that id")
        }
        Completeness::NotAsked(LookupSkipReason::NoTime) => {
            format!("{name}: not asked, because the time of the charge request is not known")
        }
        Completeness::NoResponse { why, .. } | Completeness::Unsupported(why) => {
            format!("{name}: {why}")
        }
        Completeness::FilterIgnored => {
            format!(
                "{name}: the provider returned unrelated charges, so its filter cannot be trusted"
            )
        }
        Completeness::TooLong(pages) => {
            format!("{name}: none on the first {pages} pages, and the list has more")
        }
        Completeness::Unpaged => format!("{name}: none, but the list may be incomplete"),
        Completeness::Complete if !part.charges.is_empty() => {
            format!("{name}: none for this payment")
        }
        Completeness::Complete => match lookup.consistency {
            LookupConsistency::Strong => format!("{name}: none"),
            LookupConsistency::Search => {
                format!("{name}: none yet (the search index may lag behind)")
            }
        },
    }
}
