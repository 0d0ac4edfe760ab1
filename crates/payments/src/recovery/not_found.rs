//! Decides when "not found" proves that nothing was charged. The same rule covers records, deleted
//! records and payments marked failed.
//!
//! Without a lease, the last possible attempt is `last_send_after` after the operation's creation, or the latest known
//! call if that is later. A run of `retry_command` counts as an attempt.

use super::super::time::{self, Instant};
use crate::evidence::{AbsenceCertainty, Evidence, LookupOutcome};
use crate::policy::{Policy, ProviderGuarantees};

/// Whether the provider lookups of a payment prove that it has no charge.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum NoChargeVerdict<'e> {
    /// Two provider lookups that both found nothing prove together that nothing was charged.
    Proven {
        first: &'e Evidence,
        /// The later of the two provider lookups that found no charge. It confirms the earlier one.
        latest: &'e Evidence,
    },
    NotYet {
        /// A sentence that says which evidence is still needed to prove that the customer was not charged.
        why: String,
        /// The earliest time at which another provider lookup is useful.
        look_again: Instant,
    },
}

/// Decides whether the lookups of a payment, given in any order, prove that it was never charged.
///
/// `last_attempt` is the last time at which a charge request may have been sent: the later of the
/// last known attempt and the end of the last lease. For a payment whose record is gone, pass the
/// latest time of its row and of all its requests.
///
/// Proof needs two empty lookups that could not have missed a charge. Both must start after
/// `last_attempt` plus settle time and skew, and be between `policy.not_found_gap` and
/// `policy.not_found_gap_max` apart. There is no proof if any lookup is disputed or ever found a
/// charge, even a declined one. Failed lookups are ignored. The caller decides how recent the
/// proof must be: an old proof stays valid while nothing new is sent.
pub fn evaluate_no_charge_proof<'e>(
    lookups: &'e [Evidence],
    last_attempt: Instant,
    policy: &Policy,
    guarantees: &ProviderGuarantees,
    now: Instant,
) -> NoChargeVerdict<'e> {
    let not_yet = |why: String, look_again: Instant| NoChargeVerdict::NotYet {
        why,
        look_again: look_again.max(now),
    };
    let gap = policy.not_found_gap;
    let settled = policy.skew.after(guarantees.settle.after(last_attempt));
    let answered = lookups
        .iter()
        .filter(|lookup| !matches!(lookup.outcome, LookupOutcome::Unreachable { .. }));
    let known = answered.filter(|lookup| lookup.started_at <= policy.skew.after(now));
    let Some(latest) = Evidence::newest(known.clone()) else {
        return not_yet(
            "The provider did not respond to any lookup.".to_owned(),
            now,
        );
    };
    let next = gap.after(latest.started_at);
    if let Some((seen, charge)) = known
        .clone()
        .find_map(|lookup| Some((lookup, lookup.charges().first()?)))
    {
        let (at, name, class) = (
            time::format_time_dated_unless_today(seen.started_at, now),
            &charge.provider_ref,
            charge.class,
        );
        return not_yet(format!("The lookup at {at} found {name} ({class})."), next);
    }
    if let Some(why) = lookups
        .iter()
        .find_map(Evidence::describe_operator_objection)
    {
        return not_yet(format!("{why} A person has to decide."), next);
    }
    if !is_strongly_consistent_not_found(latest) {
        return not_yet(
            "NOT FOUND, but this kind of lookup can miss a charge, so it does not prove \
             that there is none."
                .to_owned(),
            next,
        );
    }
    if latest.started_at <= settled {
        let why = "NOT FOUND, but the last attempt is so recent that a charge may still appear.";
        return not_yet(why.to_owned(), settled.max(next));
    }
    let counts = |lookup: &&Evidence| {
        lookup.started_at > settled
            && time::age(lookup.started_at, latest.started_at) <= policy.not_found_gap_max
            && is_strongly_consistent_not_found(lookup)
    };
    let oldest = known.filter(counts).min_by_key(|lookup| lookup.started_at);
    let first = oldest.unwrap_or(latest);
    if time::age(first.started_at, latest.started_at) < gap {
        return not_yet(
            format!(
                "NOT FOUND once. A second lookup {} later has to confirm that there is no \
                 charge.",
                time::format_duration(gap)
            ),
            gap.after(first.started_at),
        );
    }
    NoChargeVerdict::Proven { first, latest }
}

pub(super) fn is_strongly_consistent_not_found(evidence: &Evidence) -> bool {
    matches!(
        evidence.outcome,
        LookupOutcome::NotFound {
            absence: AbsenceCertainty::Consistent,
            ..
        }
    )
}
