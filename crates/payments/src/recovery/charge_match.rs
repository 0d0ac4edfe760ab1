//! Checks that a charge can decide a payment: its owner, mode and amount, and any refund or dispute.

use super::facts::Facts;
use super::found::FoundCharge;
use super::{compare_by_hand, escalate};
use crate::balance::ChargeOwner;
use crate::environment::{Environment, EnvironmentKind, LiveOrTestMode};
use crate::evidence::{ChargeStatusClass, ObservedCharge, REUSED_ID};
use crate::money::Money;
use crate::refusal::{ChargeMismatch, StepRefusal};
use crate::terms::MappingTerms;

impl Facts<'_> {
    /// Refuses a charge that may be this payment's as well as somebody else's, or is its own in the wrong mode.
    pub(super) fn foreign(&self, found: &FoundCharge<'_>) -> Option<StepRefusal> {
        let charge = found.charge;
        let name = &charge.provider_ref;
        if charge.details.has_reused_id {
            return Some(escalate(format!("{name} {REUSED_ID}.")));
        }
        let may_pay_it = found.is_own() || charge.is_linked_only_by_order_id(self.detail);
        if may_pay_it && let Some(other) = &charge.details.other_provider {
            return Some(StepRefusal::new(
                format!(
                    "{other} has {name} ({}, {}) for this purchase, but the payment's row names another provider.",
                    charge.class,
                    charge.money()
                ),
                format!("Have the row name {other}, and plan it again. Or escalate the record."),
            ));
        }
        match &found.owner {
            ChargeOwner::ThisPayment => self.wrong_mode(charge),
            ChargeOwner::Contested { ours, theirs } => Some(compare_by_hand(format!(
                "{name} carries our {ours}, but belongs to {theirs}."
            ))),
            ChargeOwner::Unnamed => Some(self.unnamed(charge)),
            ChargeOwner::ThisOrder | ChargeOwner::Another { .. } => None,
        }
    }

    fn unnamed(&self, charge: &ObservedCharge) -> StepRefusal {
        let why = format!(
            "{} ({}, {}) has no id that links it to any payment, so it may belong to this one.",
            charge.provider_ref,
            charge.class,
            charge.money()
        );
        if charge.class != ChargeStatusClass::Succeeded || self.detail.record.provider_ref.is_some()
        {
            return escalate(why);
        }
        let way_out = "If the provider's portal shows that it does, state that with unstuck resume --stated FILE. \
            Otherwise escalate the record.";
        StepRefusal::new(why, way_out).asking_for_statement()
    }

    /// Gives a charge that names only the order the checks that the payment's own charges have passed.
    pub(super) fn unfit_stand_in(&self, charge: &ObservedCharge) -> Option<StepRefusal> {
        if let Some(refusal) = self.wrong_mode(charge) {
            return Some(refusal);
        }
        // An open checkout has taken no money that could differ.
        if charge.class == ChargeStatusClass::Open {
            return None;
        }
        self.money_mismatch(charge)
    }

    fn wrong_mode(&self, charge: &ObservedCharge) -> Option<StepRefusal> {
        let wanted = self.policy.mode?;
        let name = &charge.provider_ref;
        let why = match charge.mode {
            Some(mode) if mode == wanted => return None,
            Some(_) => format!("{name} is in the wrong mode (test or live) for this environment."),
            None => format!("The provider does not say whether {name} is a test or a live charge."),
        };
        Some(escalate(why).with_mismatch(ChargeMismatch::Mode))
    }

    pub(super) fn money_mismatch(&self, charge: &ObservedCharge) -> Option<StepRefusal> {
        let name = &charge.provider_ref;
        let why = match charge.class {
            // A refund in progress leads to a wait, once the other charges have passed this check.
            ChargeStatusClass::Failed | ChargeStatusClass::Refunding => return None,
            // Some providers report no amount until the customer has paid.
            ChargeStatusClass::Pending | ChargeStatusClass::Open if charge.money.amount == 0 => {
                return None;
            }
            ChargeStatusClass::Succeeded
            | ChargeStatusClass::Authorised
            | ChargeStatusClass::Pending
            | ChargeStatusClass::Open
            | ChargeStatusClass::Unrecognised => return self.other_amount(charge),
            ChargeStatusClass::Disputed => {
                format!("The customer has disputed {name} with the bank.")
            }
            ChargeStatusClass::ChargedBack => {
                format!("{name} was charged back: the bank returned the money to the customer.")
            }
            ChargeStatusClass::Reversed => format!("{name} was reversed or refunded."),
            ChargeStatusClass::Settled => {
                format!(
                    "{name} was settled without a charge, by a trial, a discount or a payment outside the provider."
                )
            }
        };
        Some(escalate(why))
    }

    fn other_amount(&self, charge: &ObservedCharge) -> Option<StepRefusal> {
        let (name, asked) = (&charge.provider_ref, charge.money());
        let Some(price) = self.price_for(charge) else {
            return Some(wrong_amount(format!(
                "The amount of our payment is not known, so it cannot be compared with {name}."
            )));
        };
        let due = charge.due_for_price(&price);
        if asked != due {
            return Some(wrong_amount(format!(
                "{name} is for {asked}, but our payment is for {due}."
            )));
        }
        let refunded = Money::new(charge.money.refunded.unwrap_or(0), &charge.money.currency);
        if refunded.minor != 0 && refunded.minor < due.minor {
            return Some(escalate(format!("{name} was refunded in part.")));
        }
        if refunded.minor != 0 {
            return Some(escalate(format!(
                "{name} ({}) has refunds of {refunded}.",
                charge.raw
            )));
        }
        let captured = Money::new(charge.money.captured?, &charge.money.currency);
        if charge.class != ChargeStatusClass::Succeeded || captured == due {
            return None;
        }
        Some(wrong_amount(if captured.minor > due.minor {
            format!("{name} took {captured}, but our payment is for only {due}.")
        } else {
            format!("{name} captured only {captured} of {due}.")
        }))
    }

    /// Where our amount is not stored, only a charge that was made with the record's own provider key supplies it.
    fn price_for(&self, charge: &ObservedCharge) -> Option<Money> {
        if let Some(stored) = &self.detail.record.money {
            return Some(stored.clone());
        }
        let own_key = self.detail.provider_key.as_ref()?;
        (charge.provider_key.as_ref() == Some(own_key)).then(|| charge.money())
    }

    pub(super) fn other_currency(&self, charge: &ObservedCharge) -> Option<StepRefusal> {
        let (ours, theirs) = (self.detail.record.money.as_ref()?, charge.money());
        if ours.currency == theirs.currency {
            return None;
        }
        let name = &charge.provider_ref;
        Some(wrong_amount(format!(
            "{name} is for {theirs}, but our payment is for {ours}."
        )))
    }
}

fn wrong_amount(why: String) -> StepRefusal {
    escalate(why).with_mismatch(ChargeMismatch::Amount)
}

/// Refuses a charge whose mode the database rejects, whatever the policy says.
pub(super) fn wrong_mode_for(
    environment: &Environment,
    mapping: &MappingTerms,
    charge: &ObservedCharge,
) -> Option<StepRefusal> {
    let is_production = environment.kind == EnvironmentKind::Production;
    let is_wrong = match charge.mode? {
        LiveOrTestMode::Test => is_production,
        LiveOrTestMode::Live => {
            !is_production && mapping.staging_charges.allows_only_test_charges()
        }
    };
    if !is_wrong {
        return None;
    }
    let refusal = StepRefusal::new(
        format!(
            "The provider responded in the wrong mode (test or live) for {}.",
            environment.banner_text()
        ),
        "Production needs a live key, and other environments need a test key. Check the API key and `kind`. For a \
         copy of production, see staging_charges in [finish].",
    );
    Some(refusal.with_mismatch(ChargeMismatch::Mode))
}
