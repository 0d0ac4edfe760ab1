//! The wording for a stored decision that the team's service carries out: adopt, fail, reverse or not charged.
//!
//! None of these can charge. Retries, which can, are worded in [`crate::retry_text`].

use crate::data::ConsoleData;
use crate::notice::Notice;
use crate::ui::{Line, StyleRole};
use guard::action::RequestedAction;
use guard::approval::{ResumeRequest, ResumeRequestState};
use payments::ids::RecordId;
use payments::time::{Instant, Now, format_duration, format_time_dated_unless_today, time_until};

/// Returns the record's newest stored resume decision, unless a retry request is newer.
pub(crate) fn newest_resume_decision<'w>(
    data: &'w ConsoleData,
    id: &RecordId,
) -> Option<&'w ResumeRequest> {
    let request = &data.retry_requests.newest_for_record(id)?.request;
    (!request.is_retry()).then_some(request)
}

/// Returns the record's stored resume decision, if the payment service has yet to carry it out.
pub(crate) fn pending_resume_decision<'w>(
    data: &'w ConsoleData,
    id: &RecordId,
) -> Option<&'w ResumeRequest> {
    newest_resume_decision(data, id).filter(|decision| decision.waits_for_service())
}

/// Returns the title of an operator action, for the menu and for the action's dialog.
pub(crate) fn operator_action_title(
    data: &ConsoleData,
    id: &RecordId,
    request: RequestedAction,
) -> &'static str {
    if request == RequestedAction::Withdraw && newest_resume_decision(data, id).is_some() {
        "Withdraw the decision"
    } else {
        request.title()
    }
}

/// Returns a line that names the setting that lets the console write to the service's tables directly, if the record's
/// tables allow that.
pub(crate) fn enable_direct_writes_hint_line(data: &ConsoleData, id: &RecordId) -> Option<Line> {
    let advice = data
        .records
        .get(id)?
        .detail
        .mapping
        .direct_writes
        .how_to_enable()?;
    Some(Line::new(StyleRole::Dim, format!("   {advice}")))
}

/// Returns the instructions that the team's application has to follow to resume this payment, with its ids filled in.
/// The command itself is shown in the plan.
pub(crate) fn application_instruction_lines(
    data: &ConsoleData,
    id: &RecordId,
    now: Now,
) -> Vec<Line> {
    let Some((record, step)) = data.records.get(id).zip(data.next_recovery_step(id, now)) else {
        return Vec::new();
    };
    let Some(own) = record
        .instruction_for_application(&step, None)
        .filter(|own| !own.sentences.is_empty())
    else {
        return Vec::new();
    };
    let heading = format!("   {}  ", own.heading());
    vec![Line::new(StyleRole::Heading, heading).append_plain(own.sentences.join(" "))]
}

/// Returns the lines that show the state of a stored resume decision at the database's time `at`.
pub(crate) fn resume_decision_state_lines(decision: &ResumeRequest, at: Instant) -> Vec<Line> {
    let (role, state) = match decision.state {
        ResumeRequestState::Waiting
        | ResumeRequestState::Unanswered
        | ResumeRequestState::Taken => (StyleRole::Info, " i Waiting for your service"),
        ResumeRequestState::Finished => (StyleRole::Good, "ok FINISHED"),
        ResumeRequestState::Refused => (StyleRole::Caution, " ! REFUSED"),
        ResumeRequestState::Withdrawn => (StyleRole::Dim, "   Withdrawn"),
        ResumeRequestState::Expired => (StyleRole::Caution, " ! EXPIRED"),
    };
    vec![
        Line::new(role, state)
            .append_plain(format!("  {}", describe_resume_decision(decision, at))),
    ]
}

/// Returns the notice that tells an operator that their resume decision was finished, withdrawn or refused, or has
/// expired.
pub(crate) fn resume_decision_outcome_notice(decision: &ResumeRequest, now: Now) -> Option<Notice> {
    let text = format!(
        "{}: {}",
        decision.id,
        describe_resume_decision(decision, now.0)
    );
    match decision.state {
        ResumeRequestState::Waiting
        | ResumeRequestState::Unanswered
        | ResumeRequestState::Taken => None,
        ResumeRequestState::Finished | ResumeRequestState::Withdrawn => {
            Some(Notice::info(text, now))
        }
        ResumeRequestState::Refused | ResumeRequestState::Expired => {
            Some(Notice::caution(text, now))
        }
    }
}

fn describe_resume_decision(decision: &ResumeRequest, at: Instant) -> String {
    let subject = format!(
        "Decision {} ({})",
        decision.number.0,
        decision.service_task_text()
    );
    let changed_at = format_time_dated_unless_today(decision.state_at, at);
    let expiry = format_time_dated_unless_today(decision.not_after, at);
    let detail = decision
        .detail
        .as_deref()
        .map_or_else(String::new, |detail| format!(": {detail}"));
    let worker = decision.worker.as_deref();
    let name = worker.unwrap_or("your service");
    match (decision.state, worker) {
        (ResumeRequestState::Waiting | ResumeRequestState::Unanswered, _) => format!(
            "{subject} by {} is stored. It expires at {expiry} ({} left).",
            decision.operator,
            format_duration(time_until(decision.not_after, at))
        ),
        (ResumeRequestState::Taken, _) => {
            format!("{subject} was claimed by {name} at {changed_at}.")
        }
        // Nobody took it, so it is not known who changed the rows, or when.
        (ResumeRequestState::Finished, None) => {
            format!("{subject} is finished: your tables agree with it.")
        }
        (ResumeRequestState::Finished, Some(_)) => {
            format!("{subject} was finished by {name} at {changed_at}{detail}.")
        }
        (ResumeRequestState::Refused, _) => {
            format!("{subject} was refused by {name} at {changed_at}{detail}.")
        }
        (ResumeRequestState::Withdrawn, _) => {
            format!("{subject} was withdrawn by {name} at {changed_at}{detail}.")
        }
        (ResumeRequestState::Expired, None) => {
            format!("{subject} expired at {expiry} before your service carried it out.")
        }
        (ResumeRequestState::Expired, Some(_)) => {
            format!("{subject} was claimed by {name}, which reported no result by {expiry}.")
        }
    }
}
