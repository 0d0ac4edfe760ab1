//! The one state of an open payment. Every screen, plan and report shows it in the same words.

use serde::{Deserialize, Serialize};

use crate::record_facts::RecordWithHistory;
use payments::evidence::{
    AbsenceCertainty, ChargeOwner, ChargeStatusClass, LookupOutcome, ObservedCharge,
};
use payments::live::FindingKind;
use payments::payment::PaymentStatus;
use payments::record::RecordDetail;
use payments::recovery::is_fully_refunded;
use payments::terms::OrderPaymentModel;

/// What has happened to the money of an open payment. The most urgent state comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PaymentState {
    /// The provider has the money, and our database does not show it.
    Charged,
    /// The provider has the money of this payment, and of another charge for the same order.
    ChargedTwice,
    /// What happened to the money is not known: the provider did not respond, the charge is not final, or the charge
    /// may belong to another payment.
    NotKnown,
    /// The amount is authorised and not captured.
    Held,
    Declined,
    /// The customer began to pay and has not finished.
    Abandoned,
    /// The provider has no charge for the payment, according to a look-up that could not have missed one.
    NoCharge,
    /// The charge was refunded in full.
    Refunded,
}

impl PaymentState {
    pub fn label(self) -> &'static str {
        match self {
            Self::Charged => "charged but not recorded",
            Self::ChargedTwice => "charged twice",
            Self::NotKnown => "not known",
            Self::Held => "held",
            Self::Declined => "declined",
            Self::Abandoned => "abandoned",
            Self::NoCharge => "no charge found",
            Self::Refunded => "charged, then refunded",
        }
    }

    /// Whether the provider has taken money for this payment that our database does not record.
    pub fn is_charged(self) -> bool {
        matches!(self, Self::Charged | Self::ChargedTwice)
    }

    /// Returns the state of an open payment that follows from a mismatch found by live reconciliation, or `None` if
    /// this kind of mismatch implies no state.
    pub fn from_finding_kind(kind: FindingKind) -> Option<Self> {
        [
            (FindingKind::NotRecorded, Self::Charged),
            (FindingKind::ChargedTwice, Self::ChargedTwice),
        ]
        .into_iter()
        .find_map(|(known, state)| (known == kind).then_some(state))
    }

    /// Classifies a payment by its newest provider look-up. Returns `None` if the payment was never looked up.
    pub fn from_newest_look_up(facts: &RecordWithHistory) -> Option<Self> {
        let evidence = facts.newest_provider_look_up()?;
        let is_complete = match &evidence.outcome {
            _ if evidence.disputed.is_some() => return Some(Self::NotKnown),
            LookupOutcome::NotFound {
                absence: AbsenceCertainty::Consistent,
                ..
            } => return Some(Self::NoCharge),
            LookupOutcome::NotFound { .. } | LookupOutcome::Unreachable { .. } => {
                return Some(Self::NotKnown);
            }
            LookupOutcome::Found { unanswered, .. } => unanswered.is_none(),
        };
        let detail = &facts.detail;
        let charges = evidence.charges_for_recovery_decision();
        let own = || {
            charges
                .iter()
                .copied()
                .filter(|charge| is_charge_of_this_payment(charge, detail))
        };
        let has_own = |class| own().any(|charge| charge.class == class);
        if let Some(paid) = own().find(|charge| charge.class == ChargeStatusClass::Succeeded) {
            let is_double =
                |other: &ObservedCharge| is_duplicate_charge_for_order(other, paid, detail);
            return Some(if charges.iter().copied().any(is_double) {
                Self::ChargedTwice
            } else {
                Self::Charged
            });
        }
        let is_unpaid = |charge: &ObservedCharge| {
            matches!(
                charge.class,
                ChargeStatusClass::Failed | ChargeStatusClass::Open
            )
        };
        let is_unpaid_or_held = |charge: &ObservedCharge| {
            is_unpaid(charge) || charge.class == ChargeStatusClass::Authorised
        };
        let is_refunded = own()
            .all(|charge| charge.class == ChargeStatusClass::Failed || is_fully_refunded(charge));
        Some(if !is_complete {
            Self::NotKnown
        } else if has_own(ChargeStatusClass::Reversed) && is_refunded {
            Self::Refunded
        } else if has_own(ChargeStatusClass::Authorised)
            && charges.iter().copied().all(is_unpaid_or_held)
        {
            Self::Held
        } else if !charges.iter().copied().all(is_unpaid) {
            Self::NotKnown
        } else if own().any(is_declined_attempt) && !own().any(is_checkout_without_attempt) {
            Self::Declined
        } else if has_own(ChargeStatusClass::Open) {
            Self::Abandoned
        } else {
            Self::NotKnown
        })
    }
}

fn is_charge_of_this_payment(charge: &ObservedCharge, detail: &RecordDetail) -> bool {
    let owner = charge.determine_charge_owner(detail);
    owner == ChargeOwner::ThisPayment
        || (owner == ChargeOwner::ThisOrder && charge.is_linked_only_by_order_id(detail))
}

/// Whether the charge was declined. A declined attempt may stay open at the provider, because the customer can try
/// another card.
fn is_declined_attempt(charge: &ObservedCharge) -> bool {
    charge.class == ChargeStatusClass::Failed || charge.details.declined_because.is_some()
}

fn is_checkout_without_attempt(charge: &ObservedCharge) -> bool {
    charge.class == ChargeStatusClass::Open && !is_declined_attempt(charge)
}

/// Whether `other` is a second unrefunded charge for the order that the charge `paid` has paid. A charge of a different
/// amount, such as a deposit or a card verification, counts only if a paid payment row of the order stores its id.
fn is_duplicate_charge_for_order(
    other: &ObservedCharge,
    paid: &ObservedCharge,
    detail: &RecordDetail,
) -> bool {
    let is_recorded = detail.siblings.iter().any(|sibling| {
        sibling.status == PaymentStatus::Succeeded
            && sibling
                .provider_ref
                .as_ref()
                .is_some_and(|id| other.is_known_by_id(id))
    });
    detail.terms.orders != OrderPaymentModel::PaidSeveralTimes
        && other.class == ChargeStatusClass::Succeeded
        && !other.is_known_by_id(&paid.provider_ref)
        && !other.is_matched_only_by_amount_and_time()
        && (is_recorded || other.money() == paid.money())
}

#[cfg(test)]
mod tests {
    use payments::samples::{
        charge_of_sample_payment, paid_sibling_payment, sample_lookup_with_charges,
        stuck_record_detail,
    };

    use super::*;
    use crate::samples::sample_record_with_look_ups;

    fn payment_state_for_charges(
        charges: Vec<ObservedCharge>,
        paid_by: Option<&str>,
    ) -> PaymentState {
        let mut detail = stuck_record_detail();
        detail
            .siblings
            .extend(paid_by.map(|id| paid_sibling_payment("pay_other", id)));
        PaymentState::from_newest_look_up(&sample_record_with_look_ups(
            detail,
            vec![sample_lookup_with_charges(5, charges)],
        ))
        .unwrap()
    }

    #[test]
    fn payment_is_charged_twice_only_if_provider_has_two_charges() {
        let charge = |id| charge_of_sample_payment(id, ChargeStatusClass::Succeeded);
        assert_eq!(
            payment_state_for_charges(vec![charge("ch_1")], None),
            PaymentState::Charged
        );
        assert_eq!(
            payment_state_for_charges(vec![charge("ch_1")], Some("ch_1")),
            PaymentState::NotKnown
        );
        assert_eq!(
            payment_state_for_charges(vec![charge("ch_1")], Some("ch_2")),
            PaymentState::Charged
        );
        assert_eq!(
            payment_state_for_charges(vec![charge("ch_1"), charge("ch_2")], Some("ch_2")),
            PaymentState::ChargedTwice
        );
    }

    #[test]
    fn an_authorisation_is_held() {
        assert_eq!(
            payment_state_for_charges(
                vec![charge_of_sample_payment(
                    "ch_1",
                    ChargeStatusClass::Authorised
                )],
                None
            ),
            PaymentState::Held
        );
    }

    #[test]
    fn only_a_full_refund_counts_as_refunded() {
        let mut charge = charge_of_sample_payment("ch_1", ChargeStatusClass::Reversed);
        charge.money.captured = Some(charge.money.amount);
        charge.money.refunded = Some(charge.money.amount);
        assert_eq!(
            payment_state_for_charges(vec![charge.clone()], None),
            PaymentState::Refunded
        );
        charge.money.refunded = Some(1);
        assert_eq!(
            payment_state_for_charges(vec![charge.clone()], None),
            PaymentState::NotKnown
        );
        charge.money.refunded = None;
        charge
            .details
            .caveats
            .push("The amount is not shown.".to_owned());
        assert_eq!(
            payment_state_for_charges(vec![charge], None),
            PaymentState::NotKnown
        );
    }
}
