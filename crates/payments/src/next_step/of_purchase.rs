//! The next step of a whole purchase, whose payments may each have their own.

use super::NextStep;
use crate::balance::{Balance, OpenEnd};
use crate::finding::FindingKind;

impl NextStep {
    /// Returns the step that a purchase's money calls for, whatever its payments need. A refund on top of a pending one
    /// or of a dispute would pay the customer twice.
    pub fn set_by_money(balance: &Balance) -> Option<Self> {
        if balance
            .open_ends
            .iter()
            .any(|end| matches!(end, OpenEnd::Refund(_)))
        {
            return Some(Self::Wait);
        }
        if balance.has(FindingKind::Disputed) || balance.has(FindingKind::ChargedBack) {
            return Some(Self::Escalate);
        }
        (balance.charged.is_twice() && balance.refund_obstacle.is_none()).then_some(Self::Refund)
    }

    /// Returns the one step of some purchases. `by_money` has their results of [`Self::set_by_money`], and `others` the
    /// steps of their payments and those that a reader's doubts call for.
    pub fn of_purchases(by_money: &[Self], others: &[Self]) -> Self {
        for step in [Self::Wait, Self::Escalate, Self::Refund] {
            if by_money.contains(&step) {
                return step;
            }
        }
        // A resume comes last, because every other step may change what it would write.
        let first = others
            .iter()
            .copied()
            .min_by_key(|step| (*step == Self::Nothing, step.resume_kind().is_some(), *step));
        first.unwrap_or(Self::Nothing)
    }
}
