//! Sums up the verification of a step's effects.

use crate::approval::{ResumeRequest, ResumeState, WAITING_FOR_SERVICE};
use crate::plan_line::{PlanLine, ReadBack};
use crate::record_facts::RecordFacts;
use payments::application::Agreement;
use payments::record::RecordStatus;
use payments::time;

/// The verified result of a step that the database reported as done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Completion {
    Done(String),
    /// The decision is stored, and the team's service has yet to carry it out.
    WaitingForService(String),
    /// The team's command was not started, failed or timed out.
    CommandFailed(String),
    Contradicted(String),
    NotKnown(String),
}

impl Completion {
    pub fn of(promises: &[PlanLine], after: &RecordFacts) -> Self {
        let mut confirmed = Vec::new();
        let mut contradicted = Vec::new();
        let mut not_known = Vec::new();
        let mut command_end = None;
        for promise in promises {
            let is_command = matches!(promise, PlanLine::RunCommand { .. });
            match promise.read_back(after) {
                ReadBack::No(text) if is_command => return Self::of_failed_command(&text, after),
                ReadBack::Yes(text) if is_command => command_end = Some(text),
                ReadBack::Yes(text) => confirmed.push(text),
                ReadBack::No(text) => contradicted.push(text),
                ReadBack::NotKnown(text) => not_known.push(text),
            }
        }
        let in_progress = after.detail.record.status == RecordStatus::Processing;
        let promises_line = |wanted: fn(&PlanLine) -> bool| promises.iter().any(wanted);
        if !contradicted.is_empty() {
            Self::Contradicted(contradicted.join("; "))
        } else if !not_known.is_empty() {
            Self::NotKnown(not_known.join("; "))
        } else if let Some(decision) = stored_decision(promises, after) {
            Self::of_decision(decision, command_end.as_deref(), after)
        } else if in_progress
            && promises_line(|line| matches!(line, PlanLine::RetryRequested { .. }))
        {
            Self::WaitingForService(format!(
                "Your service may now retry, and may charge ({}).",
                confirmed.join("; ")
            ))
        } else {
            Self::Done(confirmed.join("; "))
        }
    }

    fn of_failed_command(end: &str, after: &RecordFacts) -> Self {
        let rows = Agreement::of(&after.detail).sentence();
        let next = after.waiting_decision().map_or_else(
            || "Running the command again needs a new plan.".to_owned(),
            |decision| {
                let until = time::dated(decision.not_after, after.at);
                format!(
                    "Decision {} stays open until {until}. A new plan is possible after that.",
                    decision.number
                )
            },
        );
        Self::CommandFailed(format!("The decision was stored, but {end}. {rows} {next}"))
    }

    /// Evaluates a step that only stored a decision. The service may already have carried it out.
    fn of_decision(
        decision: &ResumeRequest,
        command_end: Option<&str>,
        after: &RecordFacts,
    ) -> Self {
        let number = decision.number;
        let agreement = Agreement::of(&after.detail);
        match decision.state {
            ResumeState::Waiting | ResumeState::Unanswered | ResumeState::Taken => {
                let stored = format!(
                    "Decision {number} is stored and is {WAITING_FOR_SERVICE} to {}, until {}.",
                    decision.task(),
                    time::dated(decision.not_after, after.at)
                );
                let mut sentences = vec![stored];
                sentences
                    .extend(command_end.map(|end| format!("According to the audit log, {end}.")));
                if agreement == Agreement::OrderNotPaid {
                    sentences.push(agreement.sentence().to_owned());
                }
                sentences.extend(after.awaited_instruction().map(|step| step.text()));
                sentences.extend(after.detail.terms.direct_writes.advice());
                Self::WaitingForService(sentences.join(" "))
            }
            ResumeState::Finished
                if after.detail.record.status == RecordStatus::Done
                    || after.detail.terms.rows.is_record_done =>
            {
                let mut parts: Vec<String> =
                    command_end.iter().map(|end| (*end).to_owned()).collect();
                parts.push(format!("your service has carried out decision {number}"));
                if agreement == Agreement::PaymentAndOrder {
                    parts.push("the payment and order are paid".to_owned());
                }
                Self::Done(parts.join("; "))
            }
            ResumeState::Refused if decision.worker.is_none() && decision.detail.is_some() => {
                Self::Contradicted(format!(
                    "decision {number} has ended, because {}",
                    decision.detail.as_deref().unwrap_or_default()
                ))
            }
            ResumeState::Finished
            | ResumeState::Refused
            | ResumeState::Withdrawn
            | ResumeState::Expired => Self::Contradicted(format!(
                "decision {number} is {}, and the record is {}",
                decision.state.as_str(),
                after.detail.record.status
            )),
        }
    }
}

/// The decision that these promises stored, if they promised one.
fn stored_decision<'f>(promises: &[PlanLine], after: &'f RecordFacts) -> Option<&'f ResumeRequest> {
    promises.iter().find_map(|promise| {
        let PlanLine::Decided { newest, .. } = promise else {
            return None;
        };
        after.decision_after(*newest)
    })
}
