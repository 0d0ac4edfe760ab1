//! The final check with the provider, between the confirmation and the change. No database lock can
//! detect a refund or a late charge.
//!
//! A final check that agrees with the operator's lookup is not stored. For a provider that cannot be asked, it reads the
//! reports and events again instead.

use super::hash::lookup_hash_input;
use super::{Armed, GuardedCallArguments};
use crate::action::GuardedChange;
use payments::evidence::{AbsenceCertainty, Evidence, LookupOutcome, ObservedCharge};
use payments::policy::OperatorContext;

impl Armed {
    /// Returns true if the final provider lookup, made just before the change, matches the plan's lookup: the same
    /// charges, the same owners, and the same completeness.
    pub fn matches_final_provider_look_up(&self, last_look: &Evidence) -> bool {
        let Some(before) = &self.rests_on else {
            return false;
        };
        if let Some(checked) = before.statement() {
            // A `none` has had every charge of the final lookup checked. A pair has not, so it allows no new one with our ids.
            let is_expected = |charge: &ObservedCharge| {
                checked.charge.as_ref().is_none_or(|stated| {
                    charge.is_same_charge_as(stated)
                        || charge.is_matched_only_by_amount_and_time()
                        || has_charge(before, charge)
                })
            };
            return lookup_hash_input(before) == lookup_hash_input(last_look)
                && last_look.charges().iter().all(is_expected);
        }
        // Beside another payment's charge, one without ids would be overlooked. It ends a proof of absence.
        let counted = if self.change.charge_id().is_none() {
            last_look.charges().iter().collect()
        } else {
            last_look.charges_for_recovery_decision()
        };
        lookup_hash_input(before) == lookup_hash_input(last_look)
            && counted.into_iter().all(|charge| has_charge(before, charge))
            && is_as_complete(last_look, before)
    }

    /// Abandons the planned change. The returned action changes no payment, and only stores the provider lookup that
    /// contradicted the change, with a note of what was attempted.
    #[must_use]
    pub fn into_look_up_only_action(self, context: &OperatorContext) -> Self {
        let id = self.record_id();
        let GuardedCallArguments {
            action,
            version,
            attempt,
            plan_hash,
            reason,
            ticket,
            incident,
            ..
        } = self.arguments;
        let glass = incident.map_or_default(|incident| format!(", break-glass {incident}"));
        let lookup = GuardedCallArguments::new(
            GuardedChange::LookUp.as_str(),
            &id,
            &format!("[stops {action}{glass}] {reason}"),
            context,
        );
        Self {
            arguments: GuardedCallArguments {
                version,
                attempt,
                plan_hash,
                ticket,
                ..lookup
            },
            change: GuardedChange::LookUp,
            rests_on: None,
        }
    }
}

/// Whether an earlier lookup had this charge, with the same ids on it and in the same mode.
fn has_charge(before: &Evidence, now: &ObservedCharge) -> bool {
    before.charges().iter().any(|then| {
        then.provider_ref == now.provider_ref
            && then.reference == now.reference
            && then.order == now.order
            && then.provider_key == now.provider_key
            && then.mode == now.mode
    })
}

/// Whether the final lookup has no doubt that the earlier one did not have. It may have fewer, because the two can have
/// read the provider in different ways.
fn is_as_complete(last_look: &Evidence, before: &Evidence) -> bool {
    let (Some(now), Some(then)) = (doubts(last_look), doubts(before)) else {
        return doubts(last_look) == doubts(before);
    };
    now.into_iter().zip(then).all(|(now, then)| then || !now)
}

/// For a lookup that found charges, says whether a request has failed, and whether its source may have missed a charge.
fn doubts(evidence: &Evidence) -> Option<[bool; 2]> {
    let LookupOutcome::Found {
        unanswered, others, ..
    } = &evidence.outcome
    else {
        return None;
    };
    Some([
        unanswered.is_some(),
        *others == AbsenceCertainty::MayHaveMissed,
    ])
}
