//! The name of a next step in lists, and its words on screens and in reports.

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
