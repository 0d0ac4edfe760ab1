//! Adds the results of lookups to a case, and gives their charges to the balance.

use super::{Charge, Origin, SupportCase};
use payments::evidence::{
    AbsenceCertainty, ChargeStatusClass, Evidence, LookupOutcome, ObservedCharge,
};
use payments::ids::{OrderId, PaymentId, RecordId};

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
                for seen in observed {
                    let charge = Charge {
                        provider: Some(evidence.provider.clone()),
                        ..Charge::looked_up(seen.clone(), evidence.started_at)
                    };
                    let position = charges
                        .iter()
                        .position(|known| known.id() == charge.id())
                        .or_else(|| {
                            charges
                                .iter()
                                .position(|known| is_same_charge_with_new_id(known, &charge))
                        });
                    match position.and_then(|position| charges.get_mut(position)) {
                        // Lookups for two keys of one order may both have found the charge. Keep
                        // the newer result.
                        Some(known) if known.asked_at > charge.asked_at => {}
                        Some(known) => *known = charge,
                        None => charges.push(charge),
                    }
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

    /// Returns a charge with the ids by which the balance may tie it. A bundle's ids are matched as text instead, so
    /// its charge keeps only its main id.
    pub(crate) fn charge_for_balance(&self, charge: &Charge) -> ObservedCharge {
        let mut observed = charge.observed.clone();
        match self.origin {
            Origin::Live => self.replace_order_code(&mut observed),
            Origin::Bundle => {
                observed.aliases.clear();
                observed.reference = None;
                observed.order = None;
                observed.provider_key = None;
            }
        }
        observed
    }

    /// Replaces the order number that customers quote with the order's id, where no link has done that.
    fn replace_order_code(&self, charge: &mut ObservedCharge) {
        let reference = charge.reference.as_ref().map(PaymentId::as_str);
        let Some(named) = charge.order.as_ref().map(OrderId::as_str).or(reference) else {
            return;
        };
        let mut payments = self.payments.iter().flatten();
        let Some(row) =
            payments.find(|row| row.order_code.as_ref().map(OrderId::as_str) == Some(named))
        else {
            return;
        };
        if reference == Some(named) {
            charge.reference = None;
        }
        charge.order.clone_from(&row.stored.order);
    }
}

/// Whether two lookups saw one charge before and after it got its id. Until it is paid, some providers
/// name a payment only by our reference, which stays as an alias.
fn is_same_charge_with_new_id(one: &Charge, other: &Charge) -> bool {
    let became = |earlier: &Charge, later: &Charge| {
        earlier.asked_at < later.asked_at
            && earlier.observed.aliases.is_empty()
            && matches!(
                earlier.observed.class,
                ChargeStatusClass::Open | ChargeStatusClass::Pending
            )
            && earlier.id().is_some_and(|id| later.has_id(id))
    };
    became(one, other) || became(other, one)
}
