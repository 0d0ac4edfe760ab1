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

use super::ask::{LookUpCompleteness, LookUpResponse};
use super::reply::AttemptPeriodListing;
use crate::adapter::template::{LookUpIdKind, LookUpSkipReason};
use crate::adapter::{LookUpConsistency, LookUpDefinition, ProviderFilterSupport};

pub type LookUpWithResponse<'a> = (&'a LookUpDefinition, LookUpResponse);

/// Combines the responses to several provider lookups for one payment into one outcome.
pub fn combine_look_up_results(
    query: &ProviderLookUpQuery,
    responses: &[LookUpWithResponse<'_>],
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
    let declined = |hit: &ObservedCharge| hit.class == ChargeStatusClass::Failed;
    let none_of_it = complete
        && observed
            .iter()
            .all(|hit| declined(hit) && !belongs_to_payment(hit, query));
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
        .all(|(_, part)| matches!(part.rest, LookUpCompleteness::NotAsked(_)))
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
        .map(|(look_up, part)| describe_look_up_result(look_up, part))
        .collect();
    if !responses
        .iter()
        .any(|(_, part)| was_look_up_sent_and_supported(part))
    {
        return unreachable_outcome(&why.join("; "));
    }
    why.extend(observed.iter().map(|hit| {
        format!(
            "{} was declined and belongs to another payment",
            hit.provider_ref
        )
    }));
    LookupOutcome::NotFound {
        absence: certainty_that_no_charge_exists(responses),
        why: why.join("; "),
    }
}

fn was_look_up_sent_and_supported(part: &LookUpResponse) -> bool {
    !matches!(
        part.rest,
        LookUpCompleteness::NotAsked(_) | LookUpCompleteness::Unsupported(_)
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
pub fn responses_hold_all_payment_charges(responses: &[LookUpWithResponse<'_>]) -> bool {
    let is_whole = |(look_up, part): &&LookUpWithResponse<'_>| {
        look_up.returns_all_payment_charges()
            && part.rest == LookUpCompleteness::Complete
            && !(part.hits.is_empty() && look_up.may_falsely_report_not_found())
    };
    let by_time = || {
        responses
            .iter()
            .filter(|(look_up, _)| look_up.matched.is_none())
    };
    let is_listed = |(wanted, _): &LookUpWithResponse<'_>| {
        let mut lists = by_time().filter(is_whole);
        lists.any(|(look_up, _)| look_up.object == wanted.object)
    };
    let mut whole = responses.iter().filter(is_whole);
    whole.any(|(look_up, _)| look_up.matched.is_some() || by_time().all(is_listed))
}

/// Merges the charges from several provider responses so that each appears once. Returns `None` if two equally reliable
/// responses describe the same charge differently.
fn merge_charges(
    query: &ProviderLookUpQuery,
    responses: &[LookUpWithResponse<'_>],
) -> Option<Vec<ObservedCharge>> {
    let mut hits: BTreeMap<&ProviderRef, (&LookUpDefinition, ObservedCharge)> = BTreeMap::new();
    for (look_up, part) in responses {
        for hit in &part.hits {
            let mut newer = hit.clone();
            if look_up.matched.is_none()
                && !belongs_to_payment(hit, query)
                && !belongs_to_order(hit, query)
            {
                newer.details.found_by = ChargeMatchBasis::AmountAndTime;
            }
            let Some((first, known)) = hits.get_mut(&hit.provider_ref) else {
                hits.insert(&hit.provider_ref, (look_up, newer));
                continue;
            };
            merge_charge_ids(&mut newer, known);
            merge_charge_ids(known, &newer);
            match (first.consistency, look_up.consistency) {
                (LookUpConsistency::Search, LookUpConsistency::Strong) => {
                    *first = look_up;
                    *known = newer;
                }
                (LookUpConsistency::Strong, LookUpConsistency::Search) => {}
                // An attempt whose payment intent could not be read again does not contradict that intent.
                _ if first.object != look_up.object && newer.class == ChargeStatusClass::Failed => {
                }
                _ if first.object != look_up.object && known.class == ChargeStatusClass::Failed => {
                    *known = newer;
                }
                _ if observations_disagree(known, &newer) => return None,
                _ => {}
            }
        }
    }
    Some(hits.into_values().map(|(_, hit)| hit).collect())
}

/// Adds the ids that another response has for the same charge. One response may have come through a wrapper object,
/// such as a Checkout Session.
fn merge_charge_ids(hit: &mut ObservedCharge, other: &ObservedCharge) {
    for alias in &other.aliases {
        if !hit.is_known_by_id(alias) {
            hit.aliases.push(alias.clone());
        }
    }
    hit.details.subtotal = hit.details.subtotal.or(other
        .details
        .subtotal
        .filter(|_| other.money() == hit.money()));
    hit.details.mentions_order |= other.details.mentions_order;
    (hit.details.further_ids).extend(other.details.further_ids.clone());
    hit.reference = hit.reference.take().or_else(|| other.reference.clone());
    hit.order = hit.order.take().or_else(|| other.order.clone());
    hit.provider_key = hit
        .provider_key
        .take()
        .or_else(|| other.provider_key.clone());
    if other.details.found_by == ChargeMatchBasis::Id {
        hit.details.found_by = ChargeMatchBasis::Id;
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

fn belongs_to_order(hit: &ObservedCharge, query: &ProviderLookUpQuery) -> bool {
    let orders = hit.order.as_ref().zip(query.order.as_ref());
    orders.is_some_and(|(theirs, ours)| {
        compare_order_ids(theirs.as_str(), ours.as_str()) != OrderIdSimilarity::Other
    })
}

fn belongs_to_payment(hit: &ObservedCharge, query: &ProviderLookUpQuery) -> bool {
    (query.provider_key.is_some() && hit.provider_key == query.provider_key)
        || (query.payment.is_some() && hit.reference == query.payment)
        || query
            .provider_ref
            .as_ref()
            .is_some_and(|wanted| has_provider_ref(hit, wanted))
}

fn has_provider_ref(hit: &ObservedCharge, wanted: &ProviderRef) -> bool {
    hit.provider_ref == *wanted || hit.aliases.contains(wanted)
}

/// Describes the failed lookups that could have found more charges.
fn describe_failed_look_ups(
    query: &ProviderLookUpQuery,
    responses: &[LookUpWithResponse<'_>],
    observed: &[ObservedCharge],
) -> Option<(String, Option<u64>)> {
    let complete = responses_hold_all_payment_charges(responses);
    let stored_is_there = || {
        let stored = query.provider_ref.as_ref();
        stored.is_some_and(|stored| observed.iter().any(|hit| has_provider_ref(hit, stored)))
    };
    // Some providers answer an unknown parameter with a server error. That must not block what the others found.
    let found_by_declared = responses.iter().any(|(look_up, part)| {
        look_up.support == ProviderFilterSupport::Declared && !part.hits.is_empty()
    });
    let needed = |look_up: &LookUpDefinition| match (look_up.matched, look_up.consistency) {
        _ if look_up.support == ProviderFilterSupport::Optional && found_by_declared => false,
        _ if !complete => true,
        (_, LookUpConsistency::Search)
        | (
            None | Some(LookUpIdKind::ProviderKey | LookUpIdKind::Payment),
            LookUpConsistency::Strong,
        ) => false,
        (Some(LookUpIdKind::ProviderRef), LookUpConsistency::Strong) => !stored_is_there(),
        (Some(LookUpIdKind::Order), LookUpConsistency::Strong) => true,
    };
    // A list that is too long stays too long, so a lookup by id has to be enough in that case.
    let by_id = responses.iter().any(|(look_up, part)| {
        !matches!(look_up.matched, None | Some(LookUpIdKind::ProviderRef))
            && part.rest < LookUpCompleteness::TooLong(0)
    });
    let is_paid =
        |hit: &ObservedCharge| hit.class.has_ever_moved_money() && belongs_to_payment(hit, query);
    let by_id = by_id || observed.iter().any(is_paid);
    // A reason that several lookups share is reported once.
    let mut reasons: Vec<(Vec<&str>, String)> = Vec::new();
    let mut longest = None;
    for (look_up, part) in responses.iter().filter(|(look_up, _)| needed(look_up)) {
        let why = match &part.rest {
            LookUpCompleteness::NoResponse {
                why, retry_after_s, ..
            } => {
                longest = longest.max(*retry_after_s);
                why.clone()
            }
            LookUpCompleteness::TooLong(pages) if !by_id => {
                format!("the list was cut off after {pages} pages")
            }
            LookUpCompleteness::TooLong(_)
            | LookUpCompleteness::Complete
            | LookUpCompleteness::Unpaged
            | LookUpCompleteness::FilterIgnored
            | LookUpCompleteness::NotAsked(_)
            | LookUpCompleteness::Unsupported(_) => {
                continue;
            }
        };
        match reasons.iter_mut().find(|(_, known)| *known == why) {
            Some((names, _)) => names.push(&look_up.name),
            None => reasons.push((vec![&look_up.name], why)),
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
fn certainty_that_no_charge_exists(responses: &[LookUpWithResponse<'_>]) -> AbsenceCertainty {
    let foreign = responses
        .iter()
        .any(|(_, part)| part.rest == LookUpCompleteness::FilterIgnored);
    if responses_hold_all_payment_charges(responses) && !foreign {
        AbsenceCertainty::Consistent
    } else {
        AbsenceCertainty::MayHaveMissed
    }
}

fn describe_look_up_result(look_up: &LookUpDefinition, part: &LookUpResponse) -> String {
    let name = &look_up.name;
    match &part.rest {
        LookUpCompleteness::NotAsked(LookUpSkipReason::Absent(id)) => {
            format!("{name}: not asked, because no {} is stored", id.as_str())
        }
        LookUpCompleteness::NotAsked(LookUpSkipReason::Unfit(id)) => {
            format!(
                "{name}: not asked, because the {} contains characters that this request \
                 cannot carry",
                id.as_str()
            )
        }
        LookUpCompleteness::NotAsked(LookUpSkipReason::NoLink) => {
            format!("{name}: not asked, because no metadata field holds that id")
        }
        LookUpCompleteness::NotAsked(LookUpSkipReason::NoTime) => {
            format!("{name}: not asked, because the time of the charge request is not known")
        }
        LookUpCompleteness::NoResponse { why, .. } | LookUpCompleteness::Unsupported(why) => {
            format!("{name}: {why}")
        }
        LookUpCompleteness::FilterIgnored => {
            format!(
                "{name}: the provider returned unrelated charges, so its filter cannot be trusted"
            )
        }
        LookUpCompleteness::TooLong(pages) => {
            format!("{name}: none on the first {pages} pages, and the list has more")
        }
        LookUpCompleteness::Unpaged => format!("{name}: none, but the list may be incomplete"),
        LookUpCompleteness::Complete if !part.hits.is_empty() => {
            format!("{name}: none for this payment")
        }
        LookUpCompleteness::Complete => match look_up.consistency {
            LookUpConsistency::Strong => format!("{name}: none"),
            LookUpConsistency::Search => {
                format!("{name}: none yet (the search index may lag behind)")
            }
        },
    }
}
