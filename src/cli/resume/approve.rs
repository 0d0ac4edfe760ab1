//! Approves somebody else's plan. Its requests are read from the database, so the requester's plan
//! file is not needed.

use std::fmt;
use std::str::FromStr;

use super::ResumeArgs;
use super::progress::{self, FEW};
use super::report::{self, Results};
use crate::cli::out::{CommandResult, Failure, Out};
use config::settings::Settings;
use console::world::Acting;
use engine::group::Approving;
use engine::session::Session;
use guard::approval::ApprovalRequest;
use guard::plan::OperatorInput;
use guard::plan_line::PlanLine;
use guard::saved_plan::{PlanId, Review, StepReport, Verdict};
use payments::ids::ApprovalId;
use pgconnect::Variable;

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
    async fn read(&self, session: &Session) -> Result<Review, Failure> {
        let requests = match self {
            Self::OfPlan(id) => session.store.requests_of_plan(id).await?,
            Self::One(number) => {
                let mut all = session.store.approval_requests().await?;
                all.retain(|request| request.number == *number);
                all
            }
        };
        if requests.is_empty() {
            return Err(Failure::finding(format!(
                "No approval request from the last day matches {self}. The plan's author must first run unstuck resume --apply, which creates the requests."
            )));
        }
        Review::new(requests)
            .map_err(|refused| Failure::finding(format!("Nothing was approved. {refused}")))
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
    let review = named.read(&session).await?;
    let requests = review.requests.clone();
    let mut results = Results::new(args.json, requests.len());
    results.add_review(&review);
    if !args.json && review.stated().is_some() {
        if let Some(first) = requests.first().filter(|_| requests.len() > FEW) {
            out.line(&requester(first));
        }
        report::print_review(&review, out);
    }
    let mut requests_left = requests.iter();
    let mut push = |mut report: StepReport, results: &mut Results, out: &mut Out<'_>| {
        if let Some(request) = requests_left.next() {
            report.result.detail = format!("{}\n{}", describe(request), report.result.detail);
        }
        results.push(report, out);
    };
    if settings.acting == Acting::Off {
        if review.waiting().next().is_some() {
            results.advise("Nothing was approved. To approve, add --act.".to_owned());
        }
        for request in &requests {
            let report = StepReport {
                id: request.id.clone(),
                step: request.action.clone(),
                result: Approving::standing(request),
            };
            push(report, &mut results, out);
        }
        return Ok(results.finish(&named.to_string(), out));
    }
    // The id that the approver typed takes the place of the phrase.
    let input = OperatorInput {
        reason: args.reason.clone().unwrap_or_default(),
        phrase: review.phrase(&session.context).shown().to_owned(),
        ..OperatorInput::default()
    };
    let ruling = review
        .decide(Verdict::Approve, &input, &session.context)
        .map_err(|refused| Failure::finding(refused.to_string()))?;
    let mut run = Approving::new(&session, &ruling);
    let mut advance = progress::bar("Approving", requests.len(), out);
    while let Some(batch) = Box::pin(run.next_batch()).await {
        let count = batch.len();
        for report in batch {
            push(report, &mut results, out);
        }
        advance(count, out);
    }
    Ok(results.finish(&named.to_string(), out))
}

fn requester(request: &ApprovalRequest) -> String {
    format!(
        "{} by {}, ticket {}: {}",
        request.number,
        request.operator,
        request.ticket.as_deref().unwrap_or("none"),
        request.reason.replace('\n', " ")
    )
}

/// Describes who requested which change, and why.
fn describe(request: &ApprovalRequest) -> String {
    let mut lines = vec![requester(request)];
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
