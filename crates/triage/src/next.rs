//! The next step that a support answer recommends.

use serde::{Deserialize, Serialize};

use payments::next_step::NextStep;

/// The released form of [`NextStep`] in tickets and bundles.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SupportNextStep {
    /// Nothing remains to be done except to reply to the customer.
    TellCustomer,
    /// One of the charges has to be refunded, outside unstuck.
    RefundOne,
    /// Ask the provider what happened.
    Lookup,
    /// Resume the payment with the step that the recovery decision table chooses.
    Resume,
    Wait,
    /// Escalate to payments on-call.
    #[serde(rename = "hand_over")]
    Escalate,
}

impl From<NextStep> for SupportNextStep {
    fn from(step: NextStep) -> Self {
        match step {
            NextStep::Resume(_) | NextStep::Correct(_) => Self::Resume,
            NextStep::Refund => Self::RefundOne,
            NextStep::Escalate => Self::Escalate,
            NextStep::LookUp => Self::Lookup,
            NextStep::Wait => Self::Wait,
            NextStep::Nothing => Self::TellCustomer,
        }
    }
}

impl SupportNextStep {
    pub fn description(self) -> &'static str {
        match self {
            Self::TellCustomer => "tell the customer",
            Self::RefundOne => "have one charge refunded (unstuck does not send refunds)",
            Self::Lookup => "ask the provider",
            Self::Resume => "resume the payment (unstuck resume)",
            Self::Wait => "wait and check again",
            Self::Escalate => "escalate to payments on-call",
        }
    }
}
