//! Combines the results of several look-ups.
//!
//! A failed look-up does not cancel what another one found. If two results disagree, the strongly
//! consistent one wins; if both are equally reliable, nothing is concluded.

use std::collections::BTreeMap;

use payments::evidence::{Absence, Class, FoundBy, LookupOutcome, Observed};
use payments::ids::ProviderRef;
use payments::query::Query;
use payments::spelling::{Spelling, same_order};

use super::adapter::{Consistency, LookUp, Support};
use super::ask::{Completeness, LookUpResponse};
use super::reply::AttemptPeriod;
use super::template::{Id, NotAsked};

pub type Part<'a> = (&'a LookUp, LookUpResponse);

/// Returns the overall outcome of the given look-ups.
pub fn conclude(query: &Query, responses: &[Part<'_>], period: AttemptPeriod) -> LookupOutcome {
    let Some(observed) = merged(query, responses) else {
        return unreachable("two look-ups disagree about the same charge; look it up again");
    };
    let (complete, failed) = (is_complete(responses), failed(query, responses, &observed));
    // A declined charge of another payment took no money. If all charges are known, this payment
    // has none.
    let declined = |hit: &Observed| hit.class == Class::Failed;
    let none_of_it = complete
        && observed
            .iter()
            .all(|hit| declined(hit) && !is_own(hit, query));
    if !observed.is_empty() && !none_of_it {
        return LookupOutcome::Found {
            observed,
            unanswered: failed.map(|(why, _)| why),
            others: absence(responses),
        };
    }
    if let Some((why, retry_after_s)) = failed {
        return LookupOutcome::Unreachable { why, retry_after_s };
    }
    if responses
        .iter()
        .all(|(_, part)| matches!(part.rest, Completeness::NotAsked(_)))
    {
        return match period {
            AttemptPeriod::List => {
                unreachable("the record has no id that this provider can look up")
            }
            AttemptPeriod::Skip => LookupOutcome::NotFound {
                absence: Absence::MayHaveMissed,
                why: "the provider has no search by our ids".to_owned(),
            },
        };
    }
    let mut why: Vec<String> = responses
        .iter()
        .map(|(look_up, part)| describe_result(look_up, part))
        .collect();
    if !responses.iter().any(|(_, part)| was_answered(part)) {
        return unreachable(&why.join("; "));
    }
    why.extend(observed.iter().map(|hit| {
        format!(
            "{} was declined and belongs to another payment",
            hit.provider_ref
        )
    }));
    LookupOutcome::NotFound {
        absence: absence(responses),
        why: why.join("; "),
    }
}

fn was_answered(part: &LookUpResponse) -> bool {
    !matches!(
        part.rest,
        Completeness::NotAsked(_) | Completeness::Unsupported(_)
    )
}

fn unreachable(why: &str) -> LookupOutcome {
    LookupOutcome::Unreachable {
        why: why.to_owned(),
        retry_after_s: None,
    }
}

/// Whether the responses certainly hold all charges of the payment. That takes one list by our id,
/// or the lists by time of every kind of object together.
pub fn is_complete(responses: &[Part<'_>]) -> bool {
    let is_whole = |(look_up, part): &&Part<'_>| {
        look_up.is_complete()
            && part.rest == Completeness::Complete
            && !(part.hits.is_empty() && look_up.absence_is_unreliable())
    };
    let by_time = || {
        responses
            .iter()
            .filter(|(look_up, _)| look_up.matched.is_none())
    };
    let is_listed = |(wanted, _): &Part<'_>| {
        let mut lists = by_time().filter(is_whole);
        lists.any(|(look_up, _)| look_up.object == wanted.object)
    };
    let mut whole = responses.iter().filter(is_whole);
    whole.any(|(look_up, _)| look_up.matched.is_some() || by_time().all(is_listed))
}

/// Returns every charge once, or `None` if two equally reliable responses describe one charge
/// differently.
fn merged(query: &Query, responses: &[Part<'_>]) -> Option<Vec<Observed>> {
    let mut hits: BTreeMap<&ProviderRef, (&LookUp, Observed)> = BTreeMap::new();
    for (look_up, part) in responses {
        for hit in &part.hits {
            let mut newer = hit.clone();
            if look_up.matched.is_none() && !is_own(hit, query) && !is_of_order(hit, query) {
                newer.details.found_by = FoundBy::AmountAndTime;
            }
            let Some((first, known)) = hits.get_mut(&hit.provider_ref) else {
                hits.insert(&hit.provider_ref, (look_up, newer));
                continue;
            };
            add_ids(&mut newer, known);
            add_ids(known, &newer);
            match (first.consistency, look_up.consistency) {
                (Consistency::Search, Consistency::Strong) => {
                    *first = look_up;
                    *known = newer;
                }
                (Consistency::Strong, Consistency::Search) => {}
                // An attempt whose payment intent could not be read again does not contradict that intent.
                _ if first.object != look_up.object && newer.class == Class::Failed => {}
                _ if first.object != look_up.object && known.class == Class::Failed => {
                    *known = newer;
                }
                _ if disagree(known, &newer) => return None,
                _ => {}
            }
        }
    }
    Some(hits.into_values().map(|(_, hit)| hit).collect())
}

/// Adds the ids that another response has for the same charge. One of them may have come through a
/// wrapper.
fn add_ids(hit: &mut Observed, other: &Observed) {
    for alias in &other.aliases {
        if !hit.is(alias) {
            hit.aliases.push(alias.clone());
        }
    }
    hit.reference = hit.reference.take().or_else(|| other.reference.clone());
    hit.order = hit.order.take().or_else(|| other.order.clone());
    hit.provider_key = hit
        .provider_key
        .take()
        .or_else(|| other.provider_key.clone());
    if other.details.found_by == FoundBy::Id {
        hit.details.found_by = FoundBy::Id;
    }
}

fn disagree(one: &Observed, other: &Observed) -> bool {
    one.class != other.class
        || one.money != other.money
        || one.mode != other.mode
        || one.reference != other.reference
        || one.order != other.order
        || one.provider_key != other.provider_key
}

fn is_of_order(hit: &Observed, query: &Query) -> bool {
    let orders = hit.order.as_ref().zip(query.order.as_ref());
    orders
        .is_some_and(|(theirs, ours)| same_order(theirs.as_str(), ours.as_str()) != Spelling::Other)
}

fn is_own(hit: &Observed, query: &Query) -> bool {
    (query.provider_key.is_some() && hit.provider_key == query.provider_key)
        || (query.payment.is_some() && hit.reference == query.payment)
        || query
            .provider_ref
            .as_ref()
            .is_some_and(|wanted| carries(hit, wanted))
}

fn carries(hit: &Observed, wanted: &ProviderRef) -> bool {
    hit.provider_ref == *wanted || hit.aliases.contains(wanted)
}

/// Describes the failed look-ups that could have found more charges.
fn failed(
    query: &Query,
    responses: &[Part<'_>],
    observed: &[Observed],
) -> Option<(String, Option<u64>)> {
    let complete = is_complete(responses);
    let stored_is_there = || {
        let stored = query.provider_ref.as_ref();
        stored.is_some_and(|stored| observed.iter().any(|hit| carries(hit, stored)))
    };
    // Some providers answer an unknown parameter with a server error. That must not block what the others found.
    let found_by_declared = responses
        .iter()
        .any(|(look_up, part)| look_up.support == Support::Declared && !part.hits.is_empty());
    let needed = |look_up: &LookUp| match (look_up.matched, look_up.consistency) {
        _ if look_up.support == Support::Optional && found_by_declared => false,
        _ if !complete => true,
        (_, Consistency::Search)
        | (None | Some(Id::ProviderKey | Id::Payment), Consistency::Strong) => false,
        (Some(Id::ProviderRef), Consistency::Strong) => !stored_is_there(),
        (Some(Id::Order), Consistency::Strong) => true,
    };
    // A list that is too long stays too long, so a look-up by id has to be enough in that case.
    let by_id = responses.iter().any(|(look_up, part)| {
        !matches!(look_up.matched, None | Some(Id::ProviderRef))
            && part.rest < Completeness::TooLong(0)
    });
    let is_paid = |hit: &Observed| hit.class.moved_money() && is_own(hit, query);
    let by_id = by_id || observed.iter().any(is_paid);
    // A reason that several look-ups share is reported once.
    let mut reasons: Vec<(Vec<&str>, String)> = Vec::new();
    let mut longest = None;
    for (look_up, part) in responses.iter().filter(|(look_up, _)| needed(look_up)) {
        let why = match &part.rest {
            Completeness::NoResponse { why, retry_after_s } => {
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

/// Absence is certain only if a consistent look-up by key, by our reference or by time was read to
/// its end. An unknown provider id says nothing about other charges, and an order covers more than
/// this record.
fn absence(responses: &[Part<'_>]) -> Absence {
    let foreign = responses
        .iter()
        .any(|(_, part)| part.rest == Completeness::FilterIgnored);
    if is_complete(responses) && !foreign {
        Absence::Consistent
    } else {
        Absence::MayHaveMissed
    }
}

fn describe_result(look_up: &LookUp, part: &LookUpResponse) -> String {
    let name = &look_up.name;
    match &part.rest {
        Completeness::NotAsked(NotAsked::Absent(id)) => {
            format!("{name}: not asked, because no {} is stored", id.as_str())
        }
        Completeness::NotAsked(NotAsked::Unfit(id)) => {
            format!(
                "{name}: not asked, because the {} contains characters that this request \
                 cannot carry",
                id.as_str()
            )
        }
        Completeness::NotAsked(NotAsked::NoLink) => {
            format!("{name}: not asked, because no metadata field holds that id")
        }
        Completeness::NotAsked(NotAsked::NoTime) => {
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
        Completeness::Complete if !part.hits.is_empty() => format!("{name}: none for this payment"),
        Completeness::Complete => match look_up.consistency {
            Consistency::Strong => format!("{name}: none"),
            Consistency::Search => format!("{name}: none yet (the search index may lag behind)"),
        },
    }
}
