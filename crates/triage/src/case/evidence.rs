//! Adds the results of lookups to a case.

use super::file::MAX_LIST_ITEMS_PER_ROW;
use super::{Charge, SupportCase};
use payments::evidence::{
    AbsenceCertainty, ChargeStatusClass, Evidence, LookupOutcome, ObservedCharge,
};
use payments::ids::RecordId;

impl SupportCase {
    /// Adds the result of a provider lookup for one of the support case's idempotency keys. The charges are added with
    /// [`Self::add_charges_from_lookup`].
    pub fn add_provider_lookup_for_key(&mut self, id: &RecordId, evidence: &Evidence) {
        self.add_charges_from_lookup(evidence);
        let answered = match &evidence.outcome {
            LookupOutcome::Found {
                unanswered: None, ..
            }
            | LookupOutcome::NotFound {
                absence: AbsenceCertainty::Consistent,
                ..
            } => true,
            LookupOutcome::Found {
                unanswered: Some(_),
                ..
            }
            | LookupOutcome::NotFound {
                absence: AbsenceCertainty::MayHaveMissed,
                ..
            }
            | LookupOutcome::Unreachable { .. } => false,
        };
        if answered {
            self.not_asked.retain(|key| key != id);
        }
    }

    /// Adds the charges that a provider lookup found, keeping the newest state of each. A lookup that failed or may
    /// have missed a charge does not turn missing provider evidence into an empty list.
    pub fn add_charges_from_lookup(&mut self, evidence: &Evidence) {
        match &evidence.outcome {
            LookupOutcome::Found { observed, .. } => {
                let charges = self.charges.get_or_insert_default();
                for one in observed {
                    let charge = Charge {
                        asked_at: Some(evidence.started_at),
                        provider: Some(evidence.provider.clone()),
                        ..Charge::from(one)
                    };
                    let position = charges
                        .iter()
                        .position(|known| known.provider_ref == charge.provider_ref)
                        .or_else(|| {
                            charges
                                .iter()
                                .position(|known| is_same_charge_with_new_id(known, &charge))
                        });
                    match position.and_then(|position| charges.get_mut(position)) {
                        // Lookups for two keys of one order may both have found the charge. Keep
                        // the newer result.
                        Some(known) if known.asked_at > charge.asked_at => continue,
                        Some(known) => *known = charge,
                        None => charges.push(charge),
                    }
                    let id = one.provider_ref.clone();
                    self.live.charges.insert(id, one.clone());
                }
            }
            LookupOutcome::NotFound {
                absence: AbsenceCertainty::Consistent,
                ..
            } => {
                self.charges.get_or_insert_default();
            }
            LookupOutcome::NotFound {
                absence: AbsenceCertainty::MayHaveMissed,
                ..
            }
            | LookupOutcome::Unreachable { .. } => {}
        }
    }
}

/// Whether two lookups saw one charge before and after it got its id. Until it is paid, some providers
/// name a payment only by our reference, which stays as an alias.
fn is_same_charge_with_new_id(one: &Charge, other: &Charge) -> bool {
    let became = |earlier: &Charge, later: &Charge| {
        earlier.asked_at < later.asked_at
            && earlier.aliases.is_empty()
            && matches!(
                earlier.class,
                Some(ChargeStatusClass::Open | ChargeStatusClass::Pending)
            )
            && earlier
                .provider_ref
                .as_ref()
                .is_some_and(|id| later.has_id(id))
    };
    became(one, other) || became(other, one)
}

impl From<&ObservedCharge> for Charge {
    fn from(seen: &ObservedCharge) -> Self {
        Self {
            provider_ref: Some(seen.provider_ref.clone()),
            aliases: seen.aliases.clone(),
            reference: seen.reference.as_ref().map(ToString::to_string),
            order: seen.order.clone(),
            provider_key: seen.provider_key.clone(),
            class: Some(seen.class),
            amount: Some(seen.money.amount),
            subtotal: seen.details.subtotal,
            captured: seen.money.captured,
            refunded: seen.money.refunded,
            currency: Some(seen.money.currency.clone()),
            created_at: seen.created_at,
            paid_at: seen.details.paid_at,
            asked_at: None,
            warning: None,
            declined_because: seen.details.declined_because.clone(),
            hold_expires_at: seen.details.hold_expires_at,
            refunds: seen
                .details
                .refunds
                .iter()
                .take(MAX_LIST_ITEMS_PER_ROW)
                .cloned()
                .collect(),
            dispute: seen.details.dispute,
            other_payer: false,
            caveats: seen
                .details
                .caveats
                .iter()
                .take(MAX_LIST_ITEMS_PER_ROW)
                .cloned()
                .collect(),
            refund_visibility: seen.details.refund_visibility,
            refund_by: seen.details.refund_by.clone(),
            subscription: seen.details.subscription.clone(),
            payout: seen.details.is_payout,
            dashboard: seen.details.dashboard.clone(),
            provider: None,
        }
    }
}
