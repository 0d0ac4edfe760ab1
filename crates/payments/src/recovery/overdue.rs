//! Limits how long a payment may wait, for a provider whose terms have `escalate_after`.

use super::super::evidence::{Absence, ChargeOwner, Class, Evidence, LookupOutcome};
use super::super::policy::{Policy, ProviderTerms};
use super::super::time::Instant;
use super::{Case, Decision, Step};

const DASHBOARD: &str = "Check the payment in the provider's dashboard, and escalate the record.";

/// The rows that wait for a charge to become final.
const NOT_FINAL: [u8; 3] = [9, 12, 13];

/// The rows that wait for a refund, and the row that waits for the provider to respond.
const REFUNDING: [u8; 2] = [4, 7];
const UNREACHABLE: u8 = 6;

/// Returns advice on when to escalate, for a wait that has no deadline because its start is not
/// known.
fn undated_limit(row: u8) -> Option<&'static str> {
    if REFUNDING.contains(&row) {
        Some(
            "If the refund was requested more than 14 days ago, check it in the provider's dashboard and escalate it.",
        )
    } else if row == UNREACHABLE {
        Some(
            "If this lasts for 15 minutes, check the payment in the provider's dashboard and escalate it.",
        )
    } else {
        None
    }
}

/// Explains why an empty look-up will never become proof. Returns `None` while a charge may still
/// appear, and if the look-up could not have missed one.
pub fn unprovable_absence(
    latest: &Evidence,
    last_attempt: Instant,
    policy: &Policy,
    terms: &ProviderTerms,
) -> Option<String> {
    let why = may_have_missed(latest)?;
    let settled = policy.skew.after(terms.settle.after(last_attempt));
    (terms.escalate_after.is_some() && latest.started_at > settled).then(|| {
        format!(
            "NOT FOUND, but {} cannot prove that there is no charge, and waiting will not \
             change that ({why}).",
            latest.provider
        )
    })
}

/// Returns the details of a look-up that found nothing and could have missed a charge.
fn may_have_missed(evidence: &Evidence) -> Option<&str> {
    match &evidence.outcome {
        LookupOutcome::NotFound { absence, why } => {
            (*absence == Absence::MayHaveMissed).then_some(why)
        }
        LookupOutcome::Found { .. } | LookupOutcome::Unreachable { .. } => None,
    }
}

fn date(at: Instant) -> String {
    at.format("%Y-%m-%d at %H:%M UTC").to_string()
}

impl Case<'_> {
    /// Replaces a wait by a refusal once more time cannot help, and otherwise says when that will be.
    pub(super) fn unless_overdue(&self, decision: Decision, latest: &Evidence) -> Decision {
        let (Some(limit), Step::Wait { why, look_again }) =
            (self.terms.escalate_after, &decision.step)
        else {
            return decision;
        };
        let last_attempt = self.detail.last_possible_attempt(self.policy);
        let since = last_attempt.unwrap_or(self.detail.record.changed_at);
        if let Some(why) = unprovable_absence(latest, since, self.policy, self.terms) {
            return Decision::refuse(decision.row, why, DASHBOARD);
        }
        let settled = self.policy.skew.after(self.terms.settle.after(since));
        if may_have_missed(latest).is_some() {
            let why = format!(
                "{why} If nothing is found by {}, escalate it.",
                date(settled)
            );
            return Decision::wait(decision.row, why, *look_again);
        }
        if let Some(limit) = undated_limit(decision.row) {
            return Decision::wait(decision.row, format!("{why} {limit}"), *look_again);
        }
        if !NOT_FINAL.contains(&decision.row) {
            return decision;
        }
        let unrecognised = latest.deciding_charges().into_iter().find(|hit| {
            hit.class == Class::Unrecognised
                && !matches!(hit.owner(self.detail), ChargeOwner::Another { .. })
        });
        if let Some(hit) = unrecognised {
            let why = format!(
                "The outcome of {} is NOT KNOWN: {} reports \"{}\", which unstuck cannot judge.",
                hit.provider_ref, latest.provider, hit.raw
            );
            return Decision::refuse(decision.row, why, DASHBOARD);
        }
        // A decline needs the settle time before it can end the payment.
        let deadline = limit.after(since).max(settled);
        let date = date(deadline);
        if latest.started_at > deadline {
            let why = format!("{why} It should have been final by {date}.");
            return Decision::refuse(decision.row, why, DASHBOARD);
        }
        let why = format!("{why} If that has not changed by {date}, escalate it.");
        Decision::wait(decision.row, why, *look_again)
    }
}
