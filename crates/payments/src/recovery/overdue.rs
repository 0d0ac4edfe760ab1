//! Ends a wait that cannot help, and limits the others for a provider whose terms have `escalate_after`.

use super::facts::Facts;
use super::{Decision, RecoveryStep, TableRow, Wait};
use crate::balance::ChargeOwner;
use crate::evidence::{AbsenceCertainty, ChargeStatusClass, Evidence, LookupOutcome};
use crate::policy::{Policy, ProviderGuarantees};
use crate::refusal::StepRefusal;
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
    let limit = latest.why_never_complete();
    let is_lasting = limit.is_some() || terms.escalate_after.is_some();
    let why = limit.map_or_else(|| why.to_owned(), |limit| format!("{why}; {limit}"));
    (is_lasting && latest.started_at > settled).then(|| {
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

fn check_dashboard(why: String) -> StepRefusal {
    StepRefusal::new(why, CHECK_DASHBOARD_ADVICE)
}

impl Facts<'_> {
    /// Refuses once waiting longer cannot help. Before that, it adds to a wait when it will end.
    pub(super) fn end_overdue_wait(&self, decision: Decision) -> Decision {
        let (row, RecoveryStep::Wait { why, look_again }) = (decision.row, &decision.step) else {
            return decision;
        };
        let Ok(latest) = self.usable_lookup() else {
            return decision;
        };
        if row.needs_no_lookup() {
            return decision;
        }
        let wait_and_say = |ending: &str| {
            let (why, look_again) = (format!("{why} {ending}"), *look_again);
            row.wait(Wait { why, look_again })
        };
        let since = self
            .last_possible_attempt()
            .unwrap_or(self.detail.record.changed_at);
        let settled = self.visible_at(since);

        if let Some(why) =
            explain_unprovable_charge_absence(latest, since, self.policy, &self.guarantees)
        {
            return row.refuse(self.ask_for_statement(why));
        }
        let Some(limit) = self.guarantees.escalate_after else {
            return decision;
        };
        if inconclusive_lookup_details(latest).is_some() {
            let date = format_date_and_time(settled);
            return wait_and_say(&format!("If nothing is found by {date}, escalate it."));
        }
        if let Some(advice) = escalation_advice_without_deadline(row) {
            return wait_and_say(advice);
        }
        // The other waits end by themselves, with a second lookup or when the key is forgotten.
        if !matches!(
            row,
            TableRow::PaidWithDoubt | TableRow::NotFinal | TableRow::Declined
        ) {
            return decision;
        }
        if let Some(why) = self.unrecognised_charge(latest) {
            return row.refuse(check_dashboard(why));
        }
        // A decline needs the settle time before it can end the payment.
        let deadline = limit.after(since).max(settled);
        let date = format_date_and_time(deadline);
        if latest.started_at > deadline {
            return row.refuse(check_dashboard(format!(
                "{why} It should have been final by {date}."
            )));
        }
        wait_and_say(&format!("If that has not changed by {date}, escalate it."))
    }

    fn unrecognised_charge(&self, latest: &Evidence) -> Option<String> {
        let charge = latest
            .charges_for_recovery_decision()
            .into_iter()
            .find(|charge| {
                charge.class == ChargeStatusClass::Unrecognised
                    && !matches!(
                        charge.determine_charge_owner(self.detail),
                        ChargeOwner::Another { .. }
                    )
            })?;
        Some(format!(
            "The outcome of {} is NOT KNOWN: {} reports \"{}\", which unstuck cannot judge.",
            charge.provider_ref, latest.provider, charge.raw
        ))
    }
}
