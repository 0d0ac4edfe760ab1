//! Checks that a charge can decide a payment: its owner, mode and amount, and any refund or
//! dispute.

use super::hits::Hit;
use super::{ESCALATION_ADVICE, MANUAL_RECONCILIATION_ADVICE, RecoveryInputs};
use crate::balance::ChargeOwner;
use crate::evidence::{ChargeStatusClass, ObservedCharge, REUSED_ID};
use crate::money::Money;
use crate::refusal::{ChargeMismatch, StepRefusal};

impl RecoveryInputs<'_> {
    /// Refuses a charge that may be somebody else's, or is in the wrong mode (row 7 of the recovery table). Charges that
    /// match only the order, or belong to another payment, are not checked here.
    pub(super) fn refuse_if_foreign(&self, hit: &Hit<'_>) -> Option<StepRefusal> {
        let charge = hit.charge;
        let name = &charge.provider_ref;
        if charge.details.has_reused_id {
            return Some(StepRefusal::new(
                format!("{name} {REUSED_ID}."),
                ESCALATION_ADVICE,
            ));
        }
        match &hit.owner {
            ChargeOwner::ThisPayment => self.refuse_if_wrong_live_or_test_mode(charge),
            ChargeOwner::Contested { ours, theirs } => Some(StepRefusal::new(
                format!("{name} carries our {ours}, but belongs to {theirs}."),
                MANUAL_RECONCILIATION_ADVICE,
            )),
            ChargeOwner::Unnamed => Some(StepRefusal::new(
                format!(
                    "{name} ({}, {}) has no id that links it to any payment, so it may \
                     belong to this one.",
                    charge.class,
                    charge.money()
                ),
                ESCALATION_ADVICE,
            )),
            ChargeOwner::ThisOrder | ChargeOwner::Another { .. } => None,
        }
    }

    /// Returns a refusal if the charge may be in the wrong mode (test or live).
    pub(super) fn refuse_if_wrong_live_or_test_mode(
        &self,
        hit: &ObservedCharge,
    ) -> Option<StepRefusal> {
        let name = &hit.provider_ref;
        let why = match (self.policy.mode, hit.mode) {
            (Some(wanted), Some(seen)) if wanted != seen => {
                format!("{name} is in the wrong mode (test or live) for this environment.")
            }
            (Some(_), None) => {
                format!("The provider does not say whether {name} is a test or a live charge.")
            }
            (Some(_) | None, _) => return None,
        };
        Some(StepRefusal::new(why, ESCALATION_ADVICE).with_mismatch(ChargeMismatch::Mode))
    }

    pub(super) fn refuse_if_money_mismatch(&self, hit: &ObservedCharge) -> Option<StepRefusal> {
        let name = &hit.provider_ref;
        let refuse = |why: String| Some(StepRefusal::new(why, ESCALATION_ADVICE));
        let refuse_amount = |why: String| {
            Some(StepRefusal::new(why, ESCALATION_ADVICE).with_mismatch(ChargeMismatch::Amount))
        };
        match hit.class {
            // A refund in progress leads to a wait, once the charge has passed the other checks.
            ChargeStatusClass::Failed | ChargeStatusClass::Refunding => return None,
            ChargeStatusClass::Disputed => {
                return refuse(format!("The customer has disputed {name} with the bank."));
            }
            ChargeStatusClass::ChargedBack => {
                return refuse(format!(
                    "{name} was charged back: the bank returned the money to the customer."
                ));
            }
            ChargeStatusClass::Reversed => {
                return refuse(format!("{name} was reversed or refunded."));
            }
            ChargeStatusClass::Settled => {
                return refuse(format!(
                    "{name} was settled without a charge, by a trial, a discount or a payment outside the provider."
                ));
            }
            // Some providers report no amount until the customer has paid.
            ChargeStatusClass::Pending | ChargeStatusClass::Open if hit.money.amount == 0 => {
                return None;
            }
            ChargeStatusClass::Succeeded
            | ChargeStatusClass::Authorised
            | ChargeStatusClass::Pending
            | ChargeStatusClass::Open
            | ChargeStatusClass::Unrecognised => {}
        }
        // Where our amount is not stored, a charge made with the record's own provider key supplies it.
        let has_own_key =
            self.detail.provider_key.is_some() && hit.provider_key == self.detail.provider_key;
        let Some(ours) = &self
            .detail
            .record
            .money
            .clone()
            .or_else(|| has_own_key.then(|| hit.money()))
        else {
            return refuse_amount(format!(
                "The amount of our payment is not known, so it cannot be compared with \
                 {name}."
            ));
        };
        let ours = &hit.due_for_price(ours);
        if &hit.money() != ours {
            return refuse_amount(format!(
                "{name} is for {}, but our payment is for {ours}.",
                hit.money()
            ));
        }
        if let Some(back) = hit.money.refunded.filter(|back| *back != 0) {
            return refuse(if back < ours.minor {
                format!("{name} was refunded in part.")
            } else {
                format!(
                    "{name} ({}) has refunds of {}.",
                    hit.raw,
                    Money::new(back, &hit.money.currency)
                )
            });
        }
        match hit.money.captured {
            Some(captured)
                if hit.class == ChargeStatusClass::Succeeded && captured != ours.minor =>
            {
                let captured = Money {
                    minor: captured,
                    currency: ours.currency.clone(),
                };
                refuse_amount(if captured.minor > ours.minor {
                    format!("{name} took {captured}, but our payment is for only {ours}.")
                } else {
                    format!("{name} captured only {captured} of {ours}.")
                })
            }
            Some(_) | None => None,
        }
    }
}
