//! The released form of a next step, which tickets and bundles are written and read in.

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use payments::next_step::NextStep;
use payments::resume::ResumeKind;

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
            NextStep::State | NextStep::Escalate => Self::Escalate,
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

impl From<SupportNextStep> for NextStep {
    fn from(step: SupportNextStep) -> Self {
        match step {
            // A file does not say which resume it means, and no answer depends on that.
            SupportNextStep::Resume => Self::Resume(ResumeKind::Adopt),
            SupportNextStep::RefundOne => Self::Refund,
            SupportNextStep::Escalate => Self::Escalate,
            SupportNextStep::Lookup => Self::LookUp,
            SupportNextStep::Wait => Self::Wait,
            SupportNextStep::TellCustomer => Self::Nothing,
        }
    }
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde passes a reference"
)]
pub(crate) fn serialize<S: Serializer>(step: &NextStep, to: S) -> Result<S::Ok, S::Error> {
    SupportNextStep::from(*step).serialize(to)
}

pub(crate) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<NextStep, D::Error> {
    SupportNextStep::deserialize(from).map(NextStep::from)
}

pub(crate) mod optional {
    use super::{Deserialize, Deserializer, NextStep, Serialize, Serializer, SupportNextStep};

    #[expect(
        clippy::ref_option,
        clippy::trivially_copy_pass_by_ref,
        reason = "serde passes a reference"
    )]
    pub fn serialize<S: Serializer>(step: &Option<NextStep>, to: S) -> Result<S::Ok, S::Error> {
        step.map(SupportNextStep::from).serialize(to)
    }

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Option<NextStep>, D::Error> {
        Ok(Option::<SupportNextStep>::deserialize(from)?.map(NextStep::from))
    }
}
