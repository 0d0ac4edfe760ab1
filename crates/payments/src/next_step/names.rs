//! The released names of a next step, and its words on screens and in reports.

use strum::VariantArray as _;

use super::NextStep;
use crate::balance::{Balance, State};
use crate::resume::{Correction, ResumeKind};

impl NextStep {
    /// Returns the step's name in `list`, `show` and exported lists.
    pub fn list_name(self) -> &'static str {
        match self {
            Self::Resume(ResumeKind::Adopt) => "adopt",
            Self::Resume(ResumeKind::Fail) => "fail",
            Self::Resume(ResumeKind::Reverse) => "reversed",
            Self::Resume(ResumeKind::NotCharged) => "not charged",
            Self::Resume(ResumeKind::LetRetry) => "retry",
            Self::Correct(_) => "correct",
            Self::Refund | Self::State | Self::Escalate => "escalate",
            Self::LookUp => "lookup",
            Self::Wait => "wait",
            Self::Nothing => "-",
        }
    }

    pub fn label(self) -> &'static str {
        match self {
            Self::Resume(kind) => kind.label(),
            Self::Correct(Correction::WaitingOrder) => "pay the order",
            Self::Correct(correction) => correction.resume_kind().label(),
            Self::Refund => "refund",
            Self::State => "state the charge",
            Self::Escalate => "escalate",
            Self::LookUp => "look up",
            Self::Wait => "wait",
            Self::Nothing => "nothing to do",
        }
    }

    /// Returns the step in the imperative, or `None` if the purchase needs nothing.
    pub fn advice(self, balance: &Balance) -> Option<String> {
        let advice = match self {
            Self::Correct(Correction::WaitingOrder) => "pay the order with unstuck resume",
            Self::Resume(ResumeKind::Reverse) | Self::Correct(Correction::RefundedRow) => {
                "mark it as reversed with unstuck resume"
            }
            Self::Resume(ResumeKind::Adopt) | Self::Correct(_) => {
                "mark it as paid with unstuck resume"
            }
            _ if matches!(balance.state, State::Clear(_)) => return None,
            Self::Resume(_) => "resume it",
            Self::Refund => "refund the extra charge",
            Self::State => {
                "find it in the provider's portal, and state the result with unstuck resume --stated FILE"
            }
            Self::Escalate => return Some(task_of_person(balance)),
            Self::LookUp => "check it with unstuck triage",
            Self::Wait => "wait",
            Self::Nothing => return None,
        };
        Some(advice.to_owned())
    }

    /// Returns the name in recordings, which tells apart the steps that share their name in lists.
    fn recorded_name(self) -> &'static str {
        match self {
            Self::Refund => "refund",
            Self::State => "state",
            Self::Correct(correction) => correction.as_str(),
            Self::Resume(_) | Self::Escalate | Self::LookUp | Self::Wait | Self::Nothing => {
                self.list_name()
            }
        }
    }

    /// Returns every step. Of those that share a name, the most general comes first.
    fn all() -> impl Iterator<Item = Self> {
        let resumes = ResumeKind::VARIANTS.iter().copied().map(Self::Resume);
        let corrections = Correction::VARIANTS.iter().copied().map(Self::Correct);
        resumes.chain(corrections).chain([
            Self::Escalate,
            Self::Refund,
            Self::State,
            Self::Wait,
            Self::LookUp,
            Self::Nothing,
        ])
    }
}

fn task_of_person(balance: &Balance) -> String {
    match (balance.state, balance.refund_obstacle) {
        (State::ChargedTwice, Some(obstacle)) => {
            format!("escalate it, because {}", obstacle.description())
        }
        (State::RefundNotSent, _) => {
            "escalate it, because the refund may have been paid in another way".to_owned()
        }
        (State::RefundNotBooked, _) => "book the refund in your application".to_owned(),
        (State::HoldLeftBehind, _) => "capture or release the hold in your application".to_owned(),
        _ => "escalate it".to_owned(),
    }
}

impl From<NextStep> for String {
    fn from(step: NextStep) -> Self {
        step.recorded_name().to_owned()
    }
}

impl TryFrom<String> for NextStep {
    type Error = String;

    /// Recordings of 0.4.0 and earlier have the names of lists.
    fn try_from(name: String) -> Result<Self, String> {
        Self::all()
            .find(|step| step.recorded_name() == name || step.list_name() == name)
            .ok_or_else(|| format!("{name} is not a next step"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_step_is_read_back_from_a_recording() {
        for step in NextStep::all() {
            assert_eq!(NextStep::try_from(String::from(step)), Ok(step));
            let released = NextStep::try_from(step.list_name().to_owned());
            assert_eq!(released.map(NextStep::list_name), Ok(step.list_name()));
        }
    }
}
