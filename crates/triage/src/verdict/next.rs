//! Chooses the next step for a support question from the needs that the evidence shows.

use std::collections::BTreeSet;

use super::Next;

/// A follow-up action that the evidence calls for. Of several, the variant that is declared first decides what support
/// should do next.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum FollowUpNeed {
    /// A refund is in progress. Another one would pay the customer twice.
    RefundOnItsWay,
    /// A charge is disputed or was charged back: the bank decides, and a refund on top would pay twice.
    Disputed,
    /// One purchase was charged more than once, and that is proven.
    RefundOne,
    /// A person has to decide, because the recovery decision table refuses to act or the sources contradict each other.
    Person,
    /// A provider look-up is needed, because there is none or it is too old.
    Lookup,
    /// Support has to wait, because something is not final yet.
    Time,
    /// The recovery decision table has a recovery step to take for the payment.
    Recovery,
}

/// Chooses what support should do next from the follow-up need with the highest priority.
pub(super) fn next(needs: &BTreeSet<FollowUpNeed>) -> Next {
    match needs.first() {
        Some(FollowUpNeed::RefundOnItsWay | FollowUpNeed::Time) => Next::Wait,
        Some(FollowUpNeed::Disputed | FollowUpNeed::Person) => Next::Escalate,
        Some(FollowUpNeed::RefundOne) => Next::RefundOne,
        Some(FollowUpNeed::Lookup) => Next::Lookup,
        Some(FollowUpNeed::Recovery) => Next::Resume,
        None => Next::TellCustomer,
    }
}
