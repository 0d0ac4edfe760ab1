//! A next step, as far as the summary of a plan tells steps apart.

use serde::{Deserialize, Serialize};

use super::NextStep;
use crate::resume::ResumeKind;

/// Plan files, requests for approval and the JSON of `resume` have the name that [`Self::as_str`] returns.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum StepInPlan {
    Resume(ResumeKind),
    Refuse,
    Wait,
    #[default]
    Nothing,
    /// A name that another release has stored.
    Unrecognised(String),
}

impl StepInPlan {
    pub fn as_str(&self) -> &str {
        match self {
            Self::Resume(kind) => kind.as_str(),
            Self::Refuse => "refuse",
            Self::Wait => "wait",
            Self::Nothing => "nothing",
            Self::Unrecognised(name) => name,
        }
    }

    /// Returns the words that follow a number of payments.
    pub fn label(&self) -> &str {
        match self {
            Self::Resume(kind) => kind.label(),
            Self::Refuse => "need a person",
            Self::Wait => "must wait",
            Self::Nothing => "nothing to do",
            Self::Unrecognised(name) => name,
        }
    }
}

impl NextStep {
    pub fn in_plan(self) -> StepInPlan {
        match self {
            Self::Resume(kind) => StepInPlan::Resume(kind),
            Self::Correct(correction) => StepInPlan::Resume(correction.resume_kind()),
            Self::Refund | Self::State | Self::Escalate => StepInPlan::Refuse,
            Self::LookUp | Self::Wait => StepInPlan::Wait,
            Self::Nothing => StepInPlan::Nothing,
        }
    }
}

impl From<String> for StepInPlan {
    fn from(stored: String) -> Self {
        match stored.as_str() {
            "refuse" => Self::Refuse,
            "wait" => Self::Wait,
            "nothing" => Self::Nothing,
            name => name
                .parse()
                .map_or_else(|_| Self::Unrecognised(name.to_owned()), Self::Resume),
        }
    }
}

impl From<StepInPlan> for String {
    fn from(step: StepInPlan) -> Self {
        step.as_str().to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_name_is_labelled_and_written_back_unchanged() {
        for (stored, label) in [
            ("adopt", "mark as paid"),
            ("hand_back", "let the service retry"),
            ("refuse", "need a person"),
            ("wait", "must wait"),
            ("nothing", "nothing to do"),
            ("split", "split"),
        ] {
            let step = StepInPlan::from(stored.to_owned());
            assert_eq!(step.label(), label);
            assert_eq!(String::from(step), stored);
        }
    }
}
