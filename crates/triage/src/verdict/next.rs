//! Chooses the next step for a support question from the needs that the evidence shows.

use std::collections::BTreeSet;

use super::Next;

/// A need that the evidence shows. The first in this order decides the next step.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Need {
    /// A refund is in progress. Another one would pay the customer twice.
    RefundOnItsWay,
    /// A charge is disputed or was charged back: the bank decides, and a refund on top would pay twice.
    Disputed,
    /// One purchase was charged more than once, and that is proven.
    RefundOne,
    /// The recovery table refuses, or sources contradict each other.
    Person,
    /// There is no look-up, or it is too old.
    Lookup,
    /// Something is not final yet.
    Time,
    /// The recovery table has a step to take.
    Recovery,
}

/// The next step of a support answer.
pub(super) fn next(needs: &BTreeSet<Need>) -> Next {
    match needs.first() {
        Some(Need::RefundOnItsWay | Need::Time) => Next::Wait,
        Some(Need::Disputed | Need::Person) => Next::Escalate,
        Some(Need::RefundOne) => Next::RefundOne,
        Some(Need::Lookup) => Next::Lookup,
        Some(Need::Recovery) => Next::Resume,
        None => Next::TellCustomer,
    }
}
