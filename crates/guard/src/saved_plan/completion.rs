//! Sums up the verification of a step's effects.

use crate::approval::{ResumeRequest, ResumeRequestState, WAITING_FOR_SERVICE};
use crate::plan_line::{PlanEffectVerification, PlanLine};
use crate::record_history::RecordWithHistory;
use payments::application::{LEFT_AFTER_RESEND, RecordedPaidState};
use payments::record::RecordStatus;
use payments::recovery::ClientRetry;
use payments::resume::ResumeKind;
use payments::time;
use payments::timeline::TimelineEntry;

/// The result of verifying a plan step's effects after the database reported the step as done.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum VerifiedPlanStepOutcome {
    Done(String),
    /// The resume decision is stored, and the team's service has yet to carry it out.
    WaitingForService(String),
    /// The external command that is configured in `[finish]` was not started, failed or timed out.
    CommandFailed(String),
    Contradicted(String),
    NotKnown(String),
}

impl VerifiedPlanStepOutcome {
    pub fn from_planned_effects(promises: &[PlanLine], after: &RecordWithHistory) -> Self {
        if let [PlanLine::RetryByCommand { .. }, command] = promises {
            return Self::of_retried_rows(command, after);
        }
        // The read-back of a finished record says what it replays.
        let says_retry = promises
            .iter()
            .any(|line| matches!(line, PlanLine::RecordDone { .. }));
        let outcome = Self::verify(promises, after);
        let Some(retry) = ClientRetry::at(&after.detail, after.at).phrase() else {
            return outcome;
        };
        match outcome {
            Self::Done(text) if !says_retry => {
                Self::Done(format!("{text}; the client's retry {retry}"))
            }
            Self::WaitingForService(text) => {
                Self::WaitingForService(format!("{text} The client's retry {retry}."))
            }
            outcome @ (Self::Done(_)
            | Self::CommandFailed(_)
            | Self::Contradicted(_)
            | Self::NotKnown(_)) => outcome,
        }
    }

    /// Judges a payment that the application has given a new name, under which the decision is not stored.
    pub fn of_relinked_payment(after: &RecordWithHistory) -> Self {
        let rows = RecordedPaidState::from_record_detail(&after.detail);
        let record = &after.detail.record;
        let change = match (record.id.as_charge(), &record.payment) {
            (Some(_), Some(row)) => format!("replaced its row with {row}"),
            _ => format!("linked it to the record {}", record.id),
        };
        let text = format!("{} Your application has {change}", rows.describe());
        if rows.is_recorded_as_paid() {
            Self::Done(text)
        } else {
            Self::WaitingForService(format!("{text}."))
        }
    }

    fn verify(promises: &[PlanLine], after: &RecordWithHistory) -> Self {
        let mut confirmed = Vec::new();
        let mut contradicted = Vec::new();
        let mut not_known = Vec::new();
        let mut command_end = None;
        for promise in promises {
            let is_command = matches!(promise, PlanLine::RunCommand { .. });
            match promise.verify_effect(after) {
                PlanEffectVerification::No(text) if is_command => {
                    return Self::for_failed_external_command(&text, after);
                }
                PlanEffectVerification::Yes(text) if is_command => command_end = Some(text),
                PlanEffectVerification::Yes(text) => confirmed.push(text),
                PlanEffectVerification::No(text) => contradicted.push(text),
                PlanEffectVerification::NotKnown(text) => not_known.push(text),
            }
        }
        // Two effects can confirm the same charge id. A text that another one ends with is dropped, so it is printed once.
        let whole = confirmed.clone();
        confirmed.retain(|text| {
            !whole
                .iter()
                .any(|other| other.ends_with(&format!(", {text}")))
        });
        let in_progress = after.detail.record.status == RecordStatus::Processing;
        let promises_line = |wanted: fn(&PlanLine) -> bool| promises.iter().any(wanted);
        if !contradicted.is_empty() {
            Self::Contradicted(contradicted.join("; "))
        } else if !not_known.is_empty() {
            Self::NotKnown(not_known.join("; "))
        } else if let Some(decision) = find_stored_resume_decision(promises, after) {
            Self::from_stored_decision(decision, command_end.as_deref(), after)
        } else if in_progress
            && promises_line(|line| matches!(line, PlanLine::RetryRequested { .. }))
        {
            Self::WaitingForService(format!(
                "Your service may now retry, and may charge ({}).",
                confirmed.join("; ")
            ))
        } else {
            confirmed.extend(rows_written(after));
            Self::Done(confirmed.join("; "))
        }
    }

    fn for_failed_external_command(end: &str, after: &RecordWithHistory) -> Self {
        let rows = RecordedPaidState::from_record_detail(&after.detail).describe();
        let next = after.resume_request_awaiting_service().map_or_else(
            || "Running the command again needs a new plan.".to_owned(),
            |decision| {
                let until = time::format_time_dated_unless_today(decision.not_after, after.at);
                format!(
                    "Decision {} stays open until {until}. A new plan is possible after that.",
                    decision.number.0
                )
            },
        );
        Self::CommandFailed(format!("The decision was stored, but {end}. {rows} {next}"))
    }

    /// Verifies a plan step that only stored a resume decision for the payment service to carry out. The service may
    /// already have done so.
    fn from_stored_decision(
        decision: &ResumeRequest,
        command_end: Option<&str>,
        after: &RecordWithHistory,
    ) -> Self {
        let number = decision.number.0;
        let agreement = RecordedPaidState::from_record_detail(&after.detail);
        match decision.state {
            ResumeRequestState::Waiting
            | ResumeRequestState::Unanswered
            | ResumeRequestState::Taken => {
                let stored = format!(
                    "Decision {number} is stored and is {WAITING_FOR_SERVICE} to {}, until {}.",
                    decision.service_task_text(),
                    time::format_time_dated_unless_today(decision.not_after, after.at)
                );
                let mut sentences = vec![stored];
                sentences
                    .extend(command_end.map(|end| format!("According to the audit log, {end}.")));
                if agreement == RecordedPaidState::OrderNotPaid {
                    sentences.push(agreement.describe().to_owned());
                }
                sentences.extend(
                    after
                        .instruction_for_pending_resume()
                        .map(|step| step.text_including_command()),
                );
                sentences.extend(after.detail.mapping.unattended.warning(decision.action));
                if decision.action == ResumeKind::Adopt && after.detail.resends_to().is_some() {
                    sentences.push(format!(
                        "The resend has not finished the payment so far. {LEFT_AFTER_RESEND}"
                    ));
                }
                Self::WaitingForService(sentences.join(" "))
            }
            ResumeRequestState::Finished
                if after.detail.record.status == RecordStatus::Done
                    || after.detail.rows.is_record_done =>
            {
                let mut parts: Vec<String> =
                    command_end.iter().map(|end| (*end).to_owned()).collect();
                parts.push(format!("your service has carried out decision {number}"));
                if agreement == RecordedPaidState::PaymentAndOrder {
                    parts.push("the payment and order are paid".to_owned());
                }
                Self::Done(parts.join("; "))
            }
            ResumeRequestState::Refused
                if decision.worker.is_none() && decision.detail.is_some() =>
            {
                Self::Contradicted(format!(
                    "decision {number} has ended, because {}",
                    decision.detail.as_deref().unwrap_or_default()
                ))
            }
            ResumeRequestState::Finished
            | ResumeRequestState::Refused
            | ResumeRequestState::Withdrawn
            | ResumeRequestState::Expired => Self::Contradicted(format!(
                "decision {number} is {}, and the record is {}",
                decision.state.as_str(),
                after.detail.record.status
            )),
        }
    }
}

/// Returns how many rows of each table a team's SQL has written, as the newest change's entry in the audit log has it.
fn rows_written(after: &RecordWithHistory) -> Option<String> {
    const LABEL: &str = "rows written: ";
    let mut entries = after
        .timeline
        .value()?
        .iter()
        .rev()
        .filter_map(TimelineEntry::logged);
    let change =
        entries.find(|row| row.entry == "outcome" && row.action.parse::<ResumeKind>().is_ok())?;
    let (_, counts) = change.note.as_ref()?.rsplit_once(LABEL)?;
    Some(format!("{LABEL}{counts}"))
}

/// Returns the resume decision that carrying out the plan stored in the database, or `None` if the plan's effects
/// (`promises`) do not include storing one.
fn find_stored_resume_decision<'f>(
    promises: &[PlanLine],
    after: &'f RecordWithHistory,
) -> Option<&'f ResumeRequest> {
    promises.iter().find_map(|promise| {
        let PlanLine::Decided { newest, .. } = promise else {
            return None;
        };
        after.next_resume_request_after(*newest)
    })
}
