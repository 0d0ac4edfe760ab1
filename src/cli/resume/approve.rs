//! Approves somebody else's plan. Its requests are read from the database, so the requester's plan
//! file is not needed.

use std::fmt;
use std::str::FromStr;

use super::ResumeArgs;
use super::report::{Results, Status, StepResult};
use crate::cli::out::{CommandResult, Failure, Out};
use crate::cli::settings::Settings;
use console::world::Acting;
use engine::executor::EvidenceStorage;
use engine::session::{Session, Stopped};
use guard::approval::{self, ApprovalRequest, ApprovalState};
use guard::plan::{Refused, Words};
use guard::plan_line::{PlanLine, ReadBack};
use guard::saved_plan::PlanId;
use payments::ids::ApprovalId;
use store::address::Variable;

/// The requests that `--approve` names.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Requests {
    OfPlan(PlanId),
    One(ApprovalId),
}

#[derive(Debug, thiserror::Error)]
#[error("expected the id of a plan (16 hexadecimal digits) or of one approval request (ap_17)")]
pub struct BadRequests;

impl FromStr for Requests {
    type Err = BadRequests;

    fn from_str(text: &str) -> Result<Self, BadRequests> {
        let parsed = match text.strip_prefix("ap_") {
            Some(number) => number.parse().ok().map(ApprovalId).map(Self::One),
            None => text.parse().ok().map(Self::OfPlan),
        };
        parsed.ok_or(BadRequests)
    }
}

impl fmt::Display for Requests {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OfPlan(id) => id.fmt(f),
            Self::One(number) => number.fmt(f),
        }
    }
}

impl Requests {
    fn includes(&self, request: &ApprovalRequest) -> bool {
        match self {
            Self::OfPlan(id) => id.is_tag_of(&request.reason),
            Self::One(number) => request.number == *number,
        }
    }
}

pub async fn run(
    named: &Requests,
    args: &ResumeArgs,
    settings: &Settings,
    variable: Variable<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    let session = super::open_session(settings, variable, out).await?;
    if let Some(why) = &session.server.read_only {
        return Err(Failure::finding(format!("Nothing was approved. {why}")));
    }
    let mut requests = session.store.approval_requests().await?;
    requests.retain(|request| named.includes(request));
    requests.reverse();
    check_one_asker(named, &requests)?;
    let reason = args.reason.as_deref().unwrap_or_default();
    let mut results = Results::new(args.json);
    for request in &requests {
        let mut result = match request.state {
            ApprovalState::Waiting if settings.acting == Acting::On => {
                let result = Box::pin(approve(request, reason, &session)).await;
                result.unwrap_or_else(|stopped| StepResult::stopped(&stopped))
            }
            ApprovalState::Waiting => {
                results.advise("Nothing was approved. To approve, add --act.".to_owned());
                StepResult::new(Status::AwaitingApproval, request.outcome_text())
            }
            ApprovalState::Approved | ApprovalState::Used => {
                StepResult::new(Status::Approved, request.outcome_text()).repeated()
            }
            ApprovalState::Refused
            | ApprovalState::Withdrawn
            | ApprovalState::Expired
            | ApprovalState::Lapsed => StepResult::new(Status::Skipped, request.outcome_text()),
        };
        result.detail = format!("{}\n{}", describe(request), result.detail);
        let result = result.of_request(request.number);
        results.push(&request.id, &request.action, result, out);
    }
    Ok(results.finish(&named.to_string(), out))
}

/// Fails unless there are requests, and all come from one database user. Anybody could quote a
/// plan's id in a reason.
fn check_one_asker(named: &Requests, requests: &[ApprovalRequest]) -> Result<(), Failure> {
    let Some(first) = requests.first() else {
        return Err(Failure::finding(format!(
            "No approval request from the last day matches {named}. The plan's author must \
             first run unstuck resume --apply, which creates the requests."
        )));
    };
    let stranger = requests
        .iter()
        .find(|request| request.session_user != first.session_user);
    stranger.map_or(Ok(()), |other| {
        Err(Failure::finding(format!(
            "Nothing was approved: {} and {} both name plan {named}, but come from different \
             database users. Approve each request by its own id.",
            first.number, other.number
        )))
    })
}

/// Describes who requested which change, and why.
fn describe(request: &ApprovalRequest) -> String {
    let mut lines = vec![format!(
        "{} by {}, ticket {}: {}",
        request.number,
        request.operator,
        request.ticket.as_deref().unwrap_or("none"),
        request.reason.replace('\n', " ")
    )];
    let order = request.order.as_ref().map(|order| format!("order {order}"));
    let money = request.money.as_ref().map(ToString::to_string);
    let promises = request.plan.iter().flat_map(|plan| &plan.promises);
    let facts: Vec<String> = money
        .into_iter()
        .chain(order)
        .chain(promises.map(PlanLine::asked))
        .collect();
    lines.push(facts.join("; "));
    lines.join("\n")
}

/// Approves one request based on the approver's own look-up, and verifies that the approval was
/// stored.
async fn approve(
    request: &ApprovalRequest,
    reason: &str,
    session: &Session,
) -> Result<StepResult, Stopped> {
    let context = &session.context;
    if request.operator == context.operator || request.session_user == context.role {
        let way_out = "Ask an approver, who must connect as a different database user.";
        return Err(Refused::new("You cannot approve your own plan.", way_out).into());
    }
    // The requester may have named the order. It is shown with the request, so the approval covers
    // it too.
    if let Some(order) = &request.order {
        session.store.name_order(&request.id, order.clone());
    }
    let before = session.read(&request.id).await?;
    let (facts, _) = session.look_up(&before, EvidenceStorage::Database).await?;
    // The id that the approver typed takes the place of the phrase.
    let phrase = approval::approvable(request, &facts, context)?;
    let words = Words {
        reason: reason.to_owned(),
        phrase: phrase.shown().to_owned(),
        ..Words::default()
    };
    let action = approval::approve(request, &facts, &words, context)?;
    if let Some(failed) = StepResult::unless_done(session.store.consent(action).await) {
        return Ok(failed);
    }
    let answered = PlanLine::Answered {
        request: request.number,
        state: ApprovalState::Approved,
    };
    Ok(
        match answered.read_back(&session.read(&request.id).await?) {
            ReadBack::Yes(detail) => StepResult::new(Status::Approved, detail),
            ReadBack::No(detail) => StepResult::new(Status::Contradicted, detail),
            ReadBack::NotKnown(detail) => StepResult::new(Status::NotKnown, detail),
        },
    )
}
