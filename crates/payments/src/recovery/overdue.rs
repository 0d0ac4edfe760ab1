//! Limits how long a payment may wait, for a provider whose terms have `escalate_after`.

use super::{Decision, RecoveryInputs, RecoveryStep, TableRow};
use crate::balance::ChargeOwner;
use crate::evidence::{AbsenceCertainty, ChargeStatusClass, Evidence, LookupOutcome};
use crate::policy::{Policy, ProviderGuarantees};
use crate::time::Instant;

const CHECK_DASHBOARD_ADVICE: &str =
    "Check the payment in the provider's dashboard, and escalate the record.";

/// Returns advice on when to escalate, for a wait that has no deadline because its start is not
/// known.
fn escalation_advice_without_deadline(row: TableRow) -> Option<&'static str> {
    if matches!(row, TableRow::OrderPaidByAnother | TableRow::ChargeDiffers) {
        Some(
            "If the refund was requested more than 14 days ago, check it in the provider's dashboard and escalate it.",
        )
    } else if row == TableRow::ProviderUnreachable {
        Some(
            "If this lasts for 15 minutes, check the payment in the provider's dashboard and escalate it.",
        )
    } else {
        None
    }
}

/// Explains why an empty provider lookup will never prove that there is no charge. Returns `None` while a charge may
/// still appear, and if the lookup could not have missed one.
pub fn explain_unprovable_charge_absence(
    latest: &Evidence,
    last_attempt: Instant,
    policy: &Policy,
    terms: &ProviderGuarantees,
) -> Option<String> {
    let why = inconclusive_lookup_details(latest)?;
    let settled = policy.skew.after(terms.settle.after(last_attempt));
    (terms.escalate_after.is_some() && latest.started_at > settled).then(|| {
        format!(
            "NOT FOUND, but {} cannot prove that there is no charge, and waiting will not \
             change that ({why}).",
            latest.provider
        )
    })
}

/// Returns the explanation that is stored with a provider lookup which found nothing but could have missed a charge.
/// Returns `None` for any other lookup.
fn inconclusive_lookup_details(evidence: &Evidence) -> Option<&str> {
    match &evidence.outcome {
        LookupOutcome::NotFound { absence, why } => {
            (*absence == AbsenceCertainty::MayHaveMissed).then_some(why)
        }
        LookupOutcome::Found { .. } | LookupOutcome::Unreachable { .. } => None,
    }
}

fn format_date_and_time(at: Instant) -> String {
    at.format("%Y-%m-%d at %H:%M UTC").to_string()
}

impl RecoveryInputs<'_> {
    /// Replaces a recovery decision to wait with a refusal once waiting longer cannot help. Before that point, it adds
    /// the time at which waiting ends to the decision's text.
    pub(super) fn refuse_if_wait_is_overdue(
        &self,
        decision: Decision,
        latest: &Evidence,
    ) -> Decision {
        let (Some(limit), RecoveryStep::Wait { why, look_again }) =
            (self.guarantees.escalate_after, &decision.step)
        else {
            return decision;
        };
        let last_attempt = self.detail.latest_possible_charge_request_time(self.policy);
        let since = last_attempt.unwrap_or(self.detail.record.changed_at);
        if let Some(why) =
            explain_unprovable_charge_absence(latest, since, self.policy, self.guarantees)
        {
            return Decision::refuse(decision.row, why, CHECK_DASHBOARD_ADVICE);
        }
        let settled = self.policy.skew.after(self.guarantees.settle.after(since));
        if inconclusive_lookup_details(latest).is_some() {
            let why = format!(
                "{why} If nothing is found by {}, escalate it.",
                format_date_and_time(settled)
            );
            return Decision::wait(decision.row, why, *look_again);
        }
        if let Some(limit) = escalation_advice_without_deadline(decision.row) {
            return Decision::wait(decision.row, format!("{why} {limit}"), *look_again);
        }
        if !matches!(
            decision.row,
            TableRow::PaidWithDoubt | TableRow::NotFinal | TableRow::Declined
        ) {
            return decision;
        }
        let unrecognised = latest
            .charges_for_recovery_decision()
            .into_iter()
            .find(|hit| {
                hit.class == ChargeStatusClass::Unrecognised
                    && !matches!(
                        hit.determine_charge_owner(self.detail),
                        ChargeOwner::Another { .. }
                    )
            });
        if let Some(hit) = unrecognised {
            let why = format!(
                "The outcome of {} is NOT KNOWN: {} reports \"{}\", which unstuck cannot judge.",
                hit.provider_ref, latest.provider, hit.raw
            );
            return Decision::refuse(decision.row, why, CHECK_DASHBOARD_ADVICE);
        }
        // A decline needs the settle time before it can end the payment.
        let deadline = limit.after(since).max(settled);
        let date = format_date_and_time(deadline);
        if latest.started_at > deadline {
            let why = format!("{why} It should have been final by {date}.");
            return Decision::refuse(decision.row, why, CHECK_DASHBOARD_ADVICE);
        }
        let why = format!("{why} If that has not changed by {date}, escalate it.");
        Decision::wait(decision.row, why, *look_again)
    }
}
