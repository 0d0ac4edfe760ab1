//! Sums up a purchase in one state.

use super::{Basis, Discrepancy, Doubt, DoubtKind, Ledger, OpenEnd, RecordState};

/// The state of a purchase. The first that applies wins.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum State {
    /// The sources contradict each other, or what would decide could not be read.
    #[default]
    NotKnown,
    Disputed,
    /// A row is paid or authorised, and its charge has no money.
    NotCollected,
    OtherAmount,
    ChargedTwice,
    RefundNotSent,
    /// Money is kept and not booked. The row may be open or marked as failed.
    NotRecorded,
    /// Money is booked and kept, and the order waits, is cancelled or is missing.
    NoOrder,
    RefundedStillOpen,
    RefundNotBooked,
    HoldLeftBehind,
    NotFinal,
    /// A record blocks its client, although the money agrees with the rows.
    Stuck,
    /// Booked equals kept, and kept money has a paid order.
    Clear(Basis),
}

impl State {
    pub fn label(self) -> &'static str {
        match self {
            Self::NotKnown => "not known",
            Self::Disputed => "disputed",
            Self::NotCollected => "not collected",
            Self::OtherAmount => "other amount",
            Self::ChargedTwice => "charged twice",
            Self::RefundNotSent => "refund not sent",
            Self::NotRecorded => "charged but not recorded",
            Self::NoOrder => "paid, but no order",
            Self::RefundedStillOpen => "refunded, still open",
            Self::RefundNotBooked => "refund not booked",
            Self::HoldLeftBehind => "hold left behind",
            Self::NotFinal => "not final",
            Self::Stuck => "stuck",
            Self::Clear(_) => "clear",
        }
    }

    /// Whether a purchase in this state lets its incident end.
    pub fn is_over(self) -> bool {
        matches!(self, Self::Clear(_) | Self::NotFinal)
    }

    /// Ranks the states, the most urgent first.
    pub fn urgency(self) -> u8 {
        match self {
            Self::NotKnown => 0,
            Self::Disputed => 1,
            Self::NotCollected => 2,
            Self::OtherAmount => 3,
            Self::ChargedTwice => 4,
            Self::RefundNotSent => 5,
            Self::NotRecorded => 6,
            Self::NoOrder => 7,
            Self::RefundedStillOpen => 8,
            Self::RefundNotBooked => 9,
            Self::HoldLeftBehind => 10,
            Self::NotFinal => 11,
            Self::Stuck => 12,
            Self::Clear(_) => 13,
        }
    }
}

impl Ledger<'_> {
    pub(super) fn state(
        &self,
        discrepancies: &[Discrepancy],
        open_ends: &[OpenEnd],
        doubts: &[Doubt],
    ) -> State {
        let worst_doubt = doubts.iter().map(|doubt| doubt.kind).min();
        // A discrepancy means nothing if its sources cannot be trusted.
        if worst_doubt.is_some_and(|kind| kind <= DoubtKind::Contradiction) {
            return State::NotKnown;
        }
        if let Some(first) = discrepancies.first() {
            return first.kind.state();
        }
        // The charge that such a row stores has paid another order.
        if self.purchase.has_row_with_shared_charge() {
            return State::NotCollected;
        }
        if open_ends.iter().any(is_moving) {
            return State::NotFinal;
        }
        // An all-clear needs a reason to believe that there is no further charge.
        let Some(basis) = self.purchase.coverage.basis else {
            return State::NotKnown;
        };
        if worst_doubt.is_some_and(|kind| kind <= DoubtKind::Unsearched) {
            return State::NotKnown;
        }
        let rows = &self.purchase.rows;
        if rows.iter().any(|row| row.record != RecordState::Closed) {
            return State::Stuck;
        }
        State::Clear(basis)
    }
}

fn is_moving(end: &OpenEnd) -> bool {
    !matches!(
        end,
        OpenEnd::AbandonedCheckout(_) | OpenEnd::Attempt(_) | OpenEnd::Unclosed(_)
    )
}
