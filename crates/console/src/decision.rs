//! The wording for a stored decision that the team's service carries out: adopt, fail, reverse or not charged.
//!
//! None of these can charge. Retries, which can, are worded in [`crate::retry_text`].

use crate::notice::Notice;
use crate::ui::{Line, Role};
use crate::world::World;
use guard::action::Request;
use guard::approval::{ResumeRequest, ResumeState};
use guard::plan_line::PlanLine;
use payments::ids::RecordId;
use payments::time::{Instant, Now, dated, format_duration, until};

/// The operation's newest decision, unless a retry is newer.
pub fn newest<'w>(world: &'w World, id: &RecordId) -> Option<&'w ResumeRequest> {
    let request = &world.retry_requests.get(id)?.request;
    (!request.is_retry()).then_some(request)
}

/// The operation's decision, if the service has yet to carry it out.
pub fn waiting<'w>(world: &'w World, id: &RecordId) -> Option<&'w ResumeRequest> {
    newest(world, id).filter(|decision| decision.waits_for_service())
}

/// Whether a plan only stores a decision.
pub fn is_promised(promises: &[PlanLine]) -> bool {
    promises
        .iter()
        .any(|promise| matches!(promise, PlanLine::Decided { .. }))
}

/// The title of a request in the menu and in its dialog.
pub fn title(world: &World, id: &RecordId, request: Request) -> &'static str {
    if request == Request::Withdraw && newest(world, id).is_some() {
        "Withdraw the decision"
    } else {
        request.title()
    }
}

/// Names the configuration that turns direct writes on, where the operation's tables allow them.
pub fn advice_line(world: &World, id: &RecordId) -> Option<Line> {
    let advice = world.records.get(id)?.detail.terms.direct_writes.advice()?;
    Some(Line::new(Role::Dim, format!("   {advice}")))
}

/// The step that the application has to take for this operation, with its ids filled in. A plan shows the command itself.
pub fn instruction_lines(world: &World, id: &RecordId, now: Now) -> Vec<Line> {
    let Some((facts, step)) = world.records.get(id).zip(world.step(id, now)) else {
        return Vec::new();
    };
    let Some(own) = facts
        .instruction(&step)
        .filter(|own| !own.sentences.is_empty())
    else {
        return Vec::new();
    };
    let heading = format!("   {}  ", own.heading());
    vec![Line::new(Role::Heading, heading).then(own.sentences.join(" "))]
}

/// The state of a decision at the database's time `at`.
pub fn state_lines(decision: &ResumeRequest, at: Instant) -> Vec<Line> {
    let (role, state) = match decision.state {
        ResumeState::Waiting | ResumeState::Unanswered | ResumeState::Taken => {
            (Role::Info, " i Waiting for your service")
        }
        ResumeState::Finished => (Role::Good, "ok FINISHED"),
        ResumeState::Refused => (Role::Caution, " ! REFUSED"),
        ResumeState::Withdrawn => (Role::Dim, "   Withdrawn"),
        ResumeState::Expired => (Role::Caution, " ! EXPIRED"),
    };
    vec![Line::new(role, state).then(format!("  {}", describe(decision, at)))]
}

/// The notice for an operator whose decision has ended.
pub fn notice(decision: &ResumeRequest, now: Now) -> Option<Notice> {
    let text = format!("{}: {}", decision.id, describe(decision, now.0));
    match decision.state {
        ResumeState::Waiting | ResumeState::Unanswered | ResumeState::Taken => None,
        ResumeState::Finished | ResumeState::Withdrawn => Some(Notice::info(text, now)),
        ResumeState::Refused | ResumeState::Expired => Some(Notice::caution(text, now)),
    }
}

fn describe(decision: &ResumeRequest, at: Instant) -> String {
    let subject = format!("Decision {} ({})", decision.number, decision.task());
    let changed_at = dated(decision.state_at, at);
    let expiry = dated(decision.not_after, at);
    let detail = decision
        .detail
        .as_deref()
        .map_or_else(String::new, |detail| format!(": {detail}"));
    let worker = decision.worker.as_deref();
    let name = worker.unwrap_or("your service");
    match (decision.state, worker) {
        (ResumeState::Waiting | ResumeState::Unanswered, _) => format!(
            "{subject} by {} is stored. It expires at {expiry} ({} left).",
            decision.operator,
            format_duration(until(decision.not_after, at))
        ),
        (ResumeState::Taken, _) => format!("{subject} was claimed by {name} at {changed_at}."),
        // Nobody took it, so it is not known who changed the rows, or when.
        (ResumeState::Finished, None) => {
            format!("{subject} is finished: your tables agree with it.")
        }
        (ResumeState::Finished, Some(_)) => {
            format!("{subject} was finished by {name} at {changed_at}{detail}.")
        }
        (ResumeState::Refused, _) => {
            format!("{subject} was refused by {name} at {changed_at}{detail}.")
        }
        (ResumeState::Withdrawn, _) => {
            format!("{subject} was withdrawn by {name} at {changed_at}{detail}.")
        }
        (ResumeState::Expired, None) => {
            format!("{subject} expired at {expiry} before your service carried it out.")
        }
        (ResumeState::Expired, Some(_)) => {
            format!("{subject} was claimed by {name}, which reported no result by {expiry}.")
        }
    }
}
