//! Checks that a charge can decide a payment: its owner, mode and amount, and any refund or
//! dispute.

use super::super::evidence::{ChargeOwner, Class, Observed};
use super::super::money::Money;
use super::{Case, ESCALATE, Refused, TRIAGE};

impl Case<'_> {
    /// Row 7: returns the reason why this charge cannot mark the payment as paid or failed. Charges
    /// that match only the order, or belong to another payment, are not checked here.
    pub(super) fn unfit(&self, hit: &Observed) -> Option<Refused> {
        let name = &hit.provider_ref;
        match hit.owner(self.detail) {
            ChargeOwner::ThisPayment => self.wrong_mode(hit).or_else(|| self.wrong_money(hit)),
            ChargeOwner::Contested { ours, theirs } => Some(Refused::new(
                format!("{name} carries our {ours}, but belongs to {theirs}."),
                TRIAGE,
            )),
            ChargeOwner::Unnamed => Some(Refused::new(
                format!(
                    "{name} ({}, {}) has no id that links it to any payment, so it may \
                     belong to this one.",
                    hit.class,
                    hit.money()
                ),
                ESCALATE,
            )),
            ChargeOwner::ThisOrder | ChargeOwner::Another { .. } => None,
        }
    }

    /// Returns a refusal if the charge may be in the wrong mode (test or live).
    pub(super) fn wrong_mode(&self, hit: &Observed) -> Option<Refused> {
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
        Some(Refused::new(why, ESCALATE))
    }

    pub(super) fn wrong_money(&self, hit: &Observed) -> Option<Refused> {
        let name = &hit.provider_ref;
        let refuse = |why: String| Some(Refused::new(why, ESCALATE));
        match hit.class {
            // A refund in progress leads to a wait, once the charge has passed the other checks.
            Class::Failed | Class::Refunding => return None,
            Class::Disputed => {
                return refuse(format!("The customer has disputed {name} with the bank."));
            }
            Class::ChargedBack => {
                return refuse(format!(
                    "{name} was charged back: the bank returned the money to the customer."
                ));
            }
            Class::Reversed => return refuse(format!("{name} was reversed or refunded.")),
            // Some providers report no amount until the customer has paid.
            Class::Pending | Class::Open if hit.money.amount == 0 => return None,
            Class::Succeeded
            | Class::Authorised
            | Class::Pending
            | Class::Open
            | Class::Unrecognised => {}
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
            return refuse(format!(
                "The amount of our payment is not known, so it cannot be compared with \
                 {name}."
            ));
        };
        if &hit.money() != ours {
            return refuse(format!(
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
            Some(captured) if hit.class == Class::Succeeded && captured != ours.minor => {
                let captured = Money {
                    minor: captured,
                    currency: ours.currency.clone(),
                };
                refuse(if captured.minor > ours.minor {
                    format!("{name} took {captured}, but our payment is for only {ours}.")
                } else {
                    format!("{name} captured only {captured} of {ours}.")
                })
            }
            Some(_) | None => None,
        }
    }
}

/// Whether a charge was refunded in full. One without a refunded amount counts as that, unless its
/// adapter has added a caveat.
pub fn is_fully_refunded(hit: &Observed) -> bool {
    hit.class == Class::Reversed
        && hit
            .money
            .refunded
            .map_or(hit.details.caveats.is_empty(), |back| {
                back >= hit.money.captured.unwrap_or(hit.money.amount)
            })
}
