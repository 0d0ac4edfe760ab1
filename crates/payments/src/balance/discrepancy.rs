//! The ways in which a purchase's rows and charges can differ.

use super::State;
use crate::finding::FindingKind;
use crate::money::Money;

/// One difference between a purchase's rows and its charges.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Discrepancy {
    pub kind: FindingKind,
    /// The index of the charge, unless the trouble is that there is none.
    pub entry: Option<usize>,
    pub row: Option<usize>,
    /// The money at stake.
    pub money: Option<Money>,
    /// A clause without a full stop.
    pub detail: String,
}

impl FindingKind {
    /// Returns the state of a purchase whose most urgent discrepancy is of this kind.
    pub fn state(self) -> State {
        match self {
            Self::UnknownId | Self::SeveralCharges => State::NotKnown,
            Self::Disputed | Self::ChargedBack => State::Disputed,
            Self::NotCharged | Self::HoldLapsed => State::NotCollected,
            Self::OtherAmount => State::OtherAmount,
            Self::ChargedTwice => State::ChargedTwice,
            Self::NotRefunded => State::RefundNotSent,
            Self::NotRecorded | Self::OtherCharge => State::NotRecorded,
            Self::NoOrder => State::NoOrder,
            Self::RefundedStillOpen => State::RefundedStillOpen,
            Self::Refunded => State::RefundNotBooked,
            Self::HoldLeftBehind => State::HoldLeftBehind,
            Self::HoldExpiring => State::NotFinal,
        }
    }
}
