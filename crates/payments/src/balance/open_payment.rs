//! The one state of an open payment. Every screen, plan and report shows it in the same words.

use serde::{Deserialize, Serialize};

use super::{Balance, Charged, DoubtKind, Entry, OpenEnd, Owner, Role, State};
use crate::evidence::ChargeStatusClass;
use crate::finding::FindingKind;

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
    /// The customer began to pay, and may still be in the checkout.
    InCheckout,
    /// The customer began to pay and has left.
    Abandoned,
    /// The provider has no charge for the payment, according to a lookup that could not have missed one.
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
            Self::InCheckout => "not paid so far",
            Self::Abandoned => "abandoned",
            Self::NoCharge => "no charge found",
            Self::Refunded => State::RefundedStillOpen.label(),
        }
    }

    /// Whether the provider has taken money for this payment that our database does not record.
    pub fn is_charged(self) -> bool {
        matches!(self, Self::Charged | Self::ChargedTwice)
    }

    /// Whether the payment is known to have taken no money, which also happens on days without an incident.
    pub fn is_unpaid(self) -> bool {
        matches!(
            self,
            Self::Declined | Self::InCheckout | Self::Abandoned | Self::NoCharge
        )
    }

    /// Returns the state of an open payment that follows from a mismatch found by live reconciliation, or `None` if
    /// this kind of mismatch implies no state.
    pub fn from_finding_kind(kind: FindingKind) -> Option<Self> {
        [
            (FindingKind::NotRecorded, Self::Charged),
            (FindingKind::ChargedTwice, Self::ChargedTwice),
            (FindingKind::RefundedStillOpen, Self::Refunded),
        ]
        .into_iter()
        .find_map(|(known, state)| (known == kind).then_some(state))
    }

    /// Words a balance whose first row is the open payment.
    pub fn from_balance(balance: &Balance) -> Self {
        let operation = |row: usize| balance.rows.get(row).map(|row| &row.operation);
        let is_own = |entry: &&Entry| {
            !matches!(entry.owner, Owner::Contested { .. })
                && entry.row.is_none_or(|row| operation(row) == operation(0))
        };
        let own = || balance.counted().filter(is_own);
        let pays = |entry: &Entry| {
            entry.role == Role::Pays && entry.charge.status() == ChargeStatusClass::Succeeded
        };
        let has_end = |is_it: fn(&OpenEnd) -> bool| balance.open_ends.iter().any(is_it);
        let has_doubt = (balance.doubts.iter()).any(|doubt| doubt.kind < DoubtKind::UnsafeToRefund);
        match balance.state {
            _ if balance.has_doubt(DoubtKind::Contradiction) => Self::NotKnown,
            _ if balance.has(FindingKind::ChargedTwice) => Self::ChargedTwice,
            _ if matches!(balance.charged, Charged::Unclear(_)) => Self::NotKnown,
            _ if own().any(pays) => Self::Charged,
            _ if has_doubt => Self::NotKnown,
            State::RefundedStillOpen => Self::Refunded,
            _ if has_end(|end| matches!(end, OpenEnd::Processing(_))) => Self::NotKnown,
            _ if own().any(|one| one.charge.status() == ChargeStatusClass::Authorised) => {
                Self::Held
            }
            _ if own().any(|one| !one.charge.is_unpaid()) => Self::NotKnown,
            _ if own().any(|one| !one.charge.is_declined()) => {
                if has_end(|end| matches!(end, OpenEnd::Checkout(_))) {
                    Self::InCheckout
                } else {
                    Self::Abandoned
                }
            }
            _ if own().next().is_some() => Self::Declined,
            State::Stuck | State::NotFinal | State::Clear(_) if balance.entries.is_empty() => {
                Self::NoCharge
            }
            State::NotKnown
            | State::Disputed
            | State::NotCollected
            | State::OtherAmount
            | State::ChargedTwice
            | State::RefundNotSent
            | State::NotRecorded
            | State::NoOrder
            | State::RefundNotBooked
            | State::HoldLeftBehind
            | State::NotFinal
            | State::Stuck
            | State::Clear(_) => Self::NotKnown,
        }
    }
}
