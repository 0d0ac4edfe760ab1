//! The final check with the provider, between the confirmation and the change. No database lock can
//! detect a refund or a late charge.

use super::draw::reported;
use super::{Armed, Command};
use crate::action::Change;
use payments::evidence::{Absence, Evidence, LookupOutcome, Observed};
use payments::policy::Context;

impl Armed {
    /// Whether the final check matches the plan's look-up: the same charges, the same owners, and
    /// the same completeness.
    pub fn is_confirmed_by(&self, last_look: &Evidence) -> bool {
        self.rests_on.as_ref().is_some_and(|before| {
            let is_known = |now| {
                before
                    .charges()
                    .iter()
                    .any(|then| has_same_owner(then, now))
            };
            reported(before) == reported(last_look)
                && last_look.deciding_charges().into_iter().all(is_known)
                && gaps(before) == gaps(last_look)
        })
    }

    /// Abandons the change. The result stores only the look-up that contradicted it, and what was
    /// attempted.
    #[must_use]
    pub fn into_look_up(self, context: &Context) -> Self {
        let id = self.id();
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

fn has_same_owner(then: &Observed, now: &Observed) -> bool {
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
fn gaps(evidence: &Evidence) -> Option<(bool, Absence)> {
    let LookupOutcome::Found {
        unanswered, others, ..
    } = &evidence.outcome
    else {
        return None;
    };
    Some((unanswered.is_some(), *others))
}
