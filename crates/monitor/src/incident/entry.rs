//! One payment of an incident, and how it counts.

use payments::balance::{PaymentState, State};
use payments::finding::FindingKind;
use payments::ids::{OrderId, RecordId};
use payments::money::{Money, Totals};
use payments::next_step::NextStep;
use payments::resume::Correction;
use reconcile::ReconciliationFinding;

/// A payment, or the findings of a purchase for which no listed payment stands.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    pub id: RecordId,
    pub order: Option<OrderId>,
    /// The entries of one purchase have the same number.
    pub purchase: usize,
    pub weight: Weight,
    pub subject: Subject,
    pub step: NextStep,
    pub queue: Queue,
    /// What the payment is for. If its row does not say, it is what its charge took.
    pub amount: Option<Money>,
    /// The money that its state is about. For a double charge, that is the amount too much.
    pub money: Totals,
    pub has_finding: bool,
}

/// What an entry adds to the number of purchases that need attention.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Weight {
    /// It stands for its purchase. Only this counts.
    Purchase,
    /// Another entry stands for its purchase, and this one has a step of its own.
    FurtherPayment,
    /// Another entry shows the same payment or the same double charge, so this one is in no line.
    Twin,
    /// A listed charge without ids may be that of an open payment. The two count once, which is a lower bound.
    PossibleRepeat,
    /// The provider has no money for it, or a person has acknowledged that money.
    NotAtRisk,
}

/// Whether an entry can be worked on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Queue {
    Open,
    /// A colleague has the purchase.
    Escalated,
    /// The lists are full, and the payment follows when others are done.
    Later,
    /// It is not at risk and has no step, like the abandoned checkouts of any day. It is in no line.
    Idle,
}

/// The state under which an entry is shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    Payment(PaymentState),
    /// A state that only finished payments have.
    Finding(FindingKind),
    /// The rows are finished, and there is no finding.
    Finished,
    Unasked,
    Unlisted,
}

impl Subject {
    pub(super) fn of_finding(finding: &ReconciliationFinding) -> Self {
        PaymentState::from_finding_kind(finding.kind)
            .map_or(Self::Finding(finding.kind), Self::Payment)
    }

    pub fn is_charged(self) -> bool {
        matches!(self, Self::Payment(state) if state.is_charged())
    }

    pub fn label(self) -> &'static str {
        match self {
            Self::Payment(state) => state.label(),
            // These share their state with another kind.
            Self::Finding(
                kind @ (FindingKind::ChargedBack
                | FindingKind::HoldLapsed
                | FindingKind::OtherCharge),
            ) => kind.label(),
            Self::Finding(kind) if matches!(kind.state(), State::NotKnown | State::NotFinal) => {
                kind.label()
            }
            Self::Finding(kind) => kind.state().label(),
            Self::Finished => "finished in our database",
            Self::Unasked => "not checked",
            Self::Unlisted => "more, not listed yet",
        }
    }

    /// Returns the correction that stands for all those of a line, so that one state has one line of corrections.
    pub fn correction(self) -> Correction {
        match self {
            Self::Payment(PaymentState::Refunded) => Correction::RefundedRow,
            Self::Finding(FindingKind::NoOrder) => Correction::WaitingOrder,
            Self::Payment(_)
            | Self::Finding(_)
            | Self::Finished
            | Self::Unasked
            | Self::Unlisted => Correction::FailedRow,
        }
    }
}

impl Entry {
    /// Whether it is an open charge that names none of our rows.
    pub(super) fn is_charge_without_ids(&self) -> bool {
        self.id.as_charge().is_some()
            && self.order.is_none()
            && self.weight == Weight::Purchase
            && self.subject != Subject::Finished
    }

    pub fn is_unpaid_checkout(&self) -> bool {
        self.weight == Weight::NotAtRisk
            && matches!(self.subject, Subject::Payment(state) if state.is_unpaid())
    }
}
