//! When "not found" is proof that nothing was charged. One rule for records, lost records and payments marked failed.

use super::super::evidence::{Absence, Evidence, LookupOutcome};
use super::super::policy::{Policy, ProviderTerms};
use super::super::time::{self, Instant};

/// What the look-ups of one payment say about its absence at the provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NotFound<'e> {
    /// Nothing was charged. These two look-ups prove it together.
    Proven {
        first: &'e Evidence,
        /// The one that agrees.
        latest: &'e Evidence,
    },
    NotYet {
        /// What is missing, as a sentence.
        why: String,
        /// From when another look-up can tell more.
        look_again: Instant,
    },
}

/// Whether the provider never charged a payment, by all look-ups that were made for it, in any order.
///
/// `last_attempt` is the last moment at which a call to charge may have been sent: the latest known attempt or the end of
/// the last lease, whichever is later. For a payment whose record is gone, take the latest of its row and of all requests.
///
/// Proof takes two look-ups that could not miss a charge, both begun after `last_attempt` plus settle time and skew,
/// `policy.not_found_gap` apart and not more than `policy.not_found_gap_max`, and no look-up that ever found a charge, also
/// a declined one. One look-up that a second person disputes, and nothing is proven any more. Look-ups without an answer prove nothing and take nothing away. How fresh the proof has to be is
/// for the caller to say: an old one still holds as long as nobody sent anything since.
pub fn not_found<'e>(
    look_ups: &'e [Evidence],
    last_attempt: Instant,
    policy: &Policy,
    terms: &ProviderTerms,
    now: Instant,
) -> NotFound<'e> {
    let not_yet = |why: String, look_again: Instant| NotFound::NotYet {
        why,
        look_again: look_again.max(now),
    };
    let gap = policy.not_found_gap;
    let settled = policy.skew.after(terms.settle.after(last_attempt));
    let answered = look_ups
        .iter()
        .filter(|one| !matches!(one.outcome, LookupOutcome::Unreachable { .. }));
    let known = answered.filter(|one| one.started_at <= policy.skew.after(now));
    let Some(latest) = known.clone().max_by_key(|one| (one.started_at, one.id)) else {
        return not_yet("No look-up had an answer.".to_owned(), now);
    };
    let next = gap.after(latest.started_at);
    if let Some((seen, charge)) = known
        .clone()
        .find_map(|one| Some((one, one.charges().first()?)))
    {
        let (at, name, class) = (
            time::clock(seen.started_at),
            &charge.provider_ref,
            charge.class,
        );
        return not_yet(format!("The look-up at {at} found {name} ({class})."), next);
    }
    if let Some(why) = look_ups.iter().find_map(Evidence::dispute) {
        return not_yet(format!("{why} A person has to decide."), next);
    }
    if !could_not_miss(latest) {
        return not_yet(
            "NOT FOUND by a look-up that can miss a charge: not proof of absence.".to_owned(),
            next,
        );
    }
    if latest.started_at <= settled {
        let why = "NOT FOUND, but the last attempt is too recent for it to be proof.";
        return not_yet(why.to_owned(), settled.max(next));
    }
    let agrees = |earlier: &&Evidence| {
        let apart = time::age(earlier.started_at, latest.started_at);
        earlier.started_at > settled
            && (gap..=policy.not_found_gap_max).contains(&apart)
            && could_not_miss(earlier)
    };
    let Some(first) = known
        .filter(agrees)
        .min_by_key(|earlier| earlier.started_at)
    else {
        return not_yet(
            format!(
                "NOT FOUND once. A second look-up {} later has to agree.",
                time::words(gap)
            ),
            next,
        );
    };
    NotFound::Proven { first, latest }
}

fn could_not_miss(evidence: &Evidence) -> bool {
    matches!(
        evidence.outcome,
        LookupOutcome::NotFound {
            absence: Absence::Consistent,
            ..
        }
    )
}
