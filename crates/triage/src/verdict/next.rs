//! Chooses the next step for a support question from the needs that the evidence shows.

use std::collections::BTreeSet;

use super::SupportNextStep;

/// A follow-up action that the evidence of a support case calls for. If several apply, the variant that is declared
/// first decides what support should do next.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Need {
    /// A refund is in progress. Another one would pay the customer twice.
    RefundOnItsWay,
    /// A charge is disputed or was charged back: the bank decides, and a refund on top would pay twice.
    Disputed,
    /// One purchase was charged more than once, and that is proven.
    RefundOne,
    /// A person has to decide what to do, because the recovery decision table refuses to act or the evidence sources
    /// contradict each other.
    Person,
    /// A provider lookup is needed, because there is none or it is too old.
    Lookup,
    /// The support team has to wait, because some state in the evidence is not final yet.
    Time,
    /// The recovery decision table has a recovery step to take for the payment.
    Recovery,
}

/// Chooses the next action for support staff, according to the most urgent of the case's follow-up needs.
pub(super) fn next(needs: &BTreeSet<Need>) -> SupportNextStep {
    match needs.first() {
        Some(Need::RefundOnItsWay | Need::Time) => SupportNextStep::Wait,
        Some(Need::Disputed | Need::Person) => SupportNextStep::Escalate,
        Some(Need::RefundOne) => SupportNextStep::RefundOne,
        Some(Need::Lookup) => SupportNextStep::Lookup,
        Some(Need::Recovery) => SupportNextStep::Resume,
        None => SupportNextStep::TellCustomer,
    }
}
