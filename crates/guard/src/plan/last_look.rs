//! The final check with the provider, between the confirmation and the change. No database lock can
//! detect a refund or a late charge.

use super::draw::provider_look_up_hash_input;
use super::{Armed, Command};
use crate::action::Change;
use payments::evidence::{Absence, Evidence, LookupOutcome, Observed};
use payments::policy::Context;

impl Armed {
    /// Returns true if the final provider look-up, made just before the change, matches the plan's look-up: the same
    /// charges, the same owners, and the same completeness.
    pub fn matches_final_provider_look_up(&self, last_look: &Evidence) -> bool {
        self.rests_on.as_ref().is_some_and(|before| {
            let is_known = |now| {
                before
                    .charges()
                    .iter()
                    .any(|then| has_same_charge_references(then, now))
            };
            provider_look_up_hash_input(before) == provider_look_up_hash_input(last_look)
                && last_look
                    .charges_for_recovery_decision()
                    .into_iter()
                    .all(is_known)
                && incomplete_look_up_reasons(before) == incomplete_look_up_reasons(last_look)
        })
    }

    /// Abandons the change. The returned action stores only the provider look-up that contradicted the change, and what
    /// was attempted.
    #[must_use]
    pub fn into_look_up_only_action(self, context: &Context) -> Self {
        let id = self.record_id();
        let Command {
            action,
            version,
            attempt,
            plan_hash,
            reason,
            ticket,
            incident,
            ..
        } = self.order;
        let glass = incident
            .map(|incident| format!(", break-glass {incident}"))
            .unwrap_or_default();
        let look_up = Command::new(
            Change::LookUp.as_str(),
            &id,
            &format!("[stops {action}{glass}] {reason}"),
            context,
        );
        Self {
            order: Command {
                version,
                attempt,
                plan_hash,
                ticket,
                ..look_up
            },
            change: Change::LookUp,
            rests_on: None,
        }
    }
}

fn has_same_charge_references(then: &Observed, now: &Observed) -> bool {
    (
        &then.provider_ref,
        &then.reference,
        &then.order,
        &then.provider_key,
        then.mode,
    ) == (
        &now.provider_ref,
        &now.reference,
        &now.order,
        &now.provider_key,
        now.mode,
    )
}

/// Returns the reasons why a look-up may have missed another charge: a failed request, or a search
/// index that lags.
fn incomplete_look_up_reasons(evidence: &Evidence) -> Option<(bool, Absence)> {
    let LookupOutcome::Found {
        unanswered, others, ..
    } = &evidence.outcome
    else {
        return None;
    };
    Some((unanswered.is_some(), *others))
}
