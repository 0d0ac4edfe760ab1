//! The ways in which a purchase's rows and charges can differ.

use super::{Entry, Row, State};
use crate::finding::FindingKind;
use crate::money::Money;
use crate::record::PaymentRowState;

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

impl Entry {
    pub(super) fn report(
        &self,
        kind: FindingKind,
        money: Option<Money>,
        detail: String,
    ) -> Discrepancy {
        Discrepancy {
            kind,
            entry: Some(self.index),
            row: self.row,
            money,
            detail,
        }
    }
}

impl Row {
    pub(super) fn report(&self, index: usize, kind: FindingKind, but: &str) -> Discrepancy {
        Discrepancy {
            kind,
            entry: None,
            row: Some(index),
            money: self.money.clone(),
            detail: format!("{}, but {but}", self.says()),
        }
    }

    /// Begins a clause about a row that the provider contradicts.
    pub(super) fn says(&self) -> String {
        if self.is_only_a_charge() {
            return "the purchase has no payment row".to_owned();
        }
        let state = match self.state {
            PaymentRowState::Paid => "paid",
            PaymentRowState::Refunded => "refunded",
            PaymentRowState::Unfinished | PaymentRowState::Unrecognised => "open",
            PaymentRowState::Failed => "failed",
        };
        format!("{} is {state}", self.name())
    }
}

impl FindingKind {
    /// Returns the state of a purchase whose most urgent discrepancy is of this kind.
    pub fn state(self) -> State {
        match self {
            Self::UnknownId | Self::SeveralCharges | Self::Undecided => State::NotKnown,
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
