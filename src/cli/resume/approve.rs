//! Approves somebody else's plan. Its requests are read from the database, so the requester's plan
//! file is not needed.

use std::fmt;
use std::str::FromStr;

use serde_json::{Value, json};

use super::json::{left_out_json, plan_subtotals_json};
use super::results::Run;
use super::{ResumeArgs, progress};
use crate::cli::out::{CommandResult, Failure, Out};
use config::settings::Settings;
use console::data::WriteMode;
use document::Document;
use document::plan::approval;
use engine::act::session::OperatorSession;
use engine::group::BulkApprovalJob;
use guard::approval::ApprovalRequest;
use guard::plan::OperatorInput;
use guard::saved_plan::{ApprovalReview, ApprovalVerdict, PlanId, PlanStepReport};
use payments::ids::ApprovalId;
use pgconnect::EnvVarReader;

/// Selects the approval requests for `--approve`: all those of one resume plan, or a single one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ApprovalSelector {
    OfPlan(PlanId),
    One(ApprovalId),
}

#[derive(Debug, thiserror::Error)]
#[error("expected the id of a plan (16 hexadecimal digits) or of one approval request (ap_17)")]
pub struct InvalidApprovalSelector;

impl FromStr for ApprovalSelector {
    type Err = InvalidApprovalSelector;

    fn from_str(text: &str) -> Result<Self, InvalidApprovalSelector> {
        let parsed = match text.strip_prefix("ap_") {
            Some(number) => number.parse().ok().map(ApprovalId).map(Self::One),
            None => text.parse().ok().map(Self::OfPlan),
        };
        parsed.ok_or(InvalidApprovalSelector)
    }
}

impl fmt::Display for ApprovalSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::OfPlan(id) => id.fmt(f),
            Self::One(number) => number.fmt(f),
        }
    }
}

impl ApprovalSelector {
    async fn load_requests_to_review(
        &self,
        session: &OperatorSession,
    ) -> Result<ApprovalReview, Failure> {
        let requests = match self {
            Self::OfPlan(id) => session.store.approval_requests_for_plan(id).await?,
            Self::One(number) => {
                let mut all = session.store.approval_requests().await?;
                all.retain(|request| request.number == *number);
                all
            }
        };
        if requests.is_empty() {
            return Err(Failure::problem_or_refusal(format!(
                "No approval request from the last day matches {self}. The plan's author must first run unstuck resume --apply, which creates the requests."
            )));
        }
        ApprovalReview::new(requests).map_err(|refused| {
            Failure::problem_or_refusal(format!("Nothing was approved. {refused}"))
        })
    }
}

pub async fn run(
    named: &ApprovalSelector,
    args: &ResumeArgs,
    settings: &Settings,
    variable: EnvVarReader<'_>,
    out: &mut Out<'_>,
) -> CommandResult {
    let session = super::open_session(settings, variable, out).await?;
    if let Some(why) = &session.server.read_only {
        return Err(Failure::problem_or_refusal(format!(
            "Nothing was approved. {why}"
        )));
    }
    let review = named.load_requests_to_review(&session).await?;
    if !args.json {
        let mut page = Document::default();
        approval::add_review(&mut page, &review, |_| {});
        out.print(&page);
        out.print_line("");
    }
    let mut run = match settings.acting {
        WriteMode::Off => unchanged(&review),
        WriteMode::On => Box::pin(approve(&session, review.clone(), args, out)).await?,
    };
    if args.json {
        for (report, request) in run.reports.iter_mut().zip(&review.requests) {
            report.result.detail.insert_str(0, &describe(request));
        }
        out.print_json(&run.to_json(&named.to_string(), &review_json(&review)));
    } else {
        out.print(&run.page());
    }
    Ok(run.exit_code())
}

/// Reports the state that each request already has.
fn unchanged(review: &ApprovalReview) -> Run {
    let report = |request: &ApprovalRequest| PlanStepReport {
        id: request.id.clone(),
        step: request.action.clone(),
        result: BulkApprovalJob::step_result_for_approval_state(request),
    };
    let is_waiting = review.waiting_requests().next().is_some();
    Run {
        reports: review.requests.iter().map(report).collect(),
        advice: is_waiting.then(|| "Nothing was approved. To approve, add --act.".to_owned()),
        has_waited: false,
    }
}

async fn approve(
    session: &OperatorSession,
    review: ApprovalReview,
    args: &ResumeArgs,
    out: &mut Out<'_>,
) -> Result<Run, Failure> {
    // The id that the approver typed takes the place of the phrase.
    let phrase = review.confirmation_phrase(&session.context);
    let input = OperatorInput {
        reason: args.reason.clone().unwrap_or_default(),
        phrase: phrase.display_text().to_owned(),
        ..OperatorInput::default()
    };
    let ruling = review
        .approve_refuse_or_withdraw(ApprovalVerdict::Approve, &input, &session.context)
        .map_err(|refused| Failure::problem_or_refusal(refused.to_string()))?;
    let mut job = BulkApprovalJob::new(session, &ruling);
    let mut advance = progress::start_progress_bar("Approving", ruling.requests().len(), out);
    let mut run = Run::default();
    while let Some(batch) = Box::pin(job.next_batch()).await {
        advance(batch.len(), out);
        run.reports.extend(batch);
    }
    Ok(run)
}

fn describe(request: &ApprovalRequest) -> String {
    let mut page = Document::default();
    approval::add_request(&mut page, request);
    approval::add_requester(&mut page, request);
    page.to_plain_text().trim_start().to_owned()
}

fn review_json(review: &ApprovalReview) -> Value {
    let stated = review.requester_summary().cloned().unwrap_or_default();
    json!({
        "waiting": plan_subtotals_json(&review.subtotals()),
        "totals": plan_subtotals_json(&stated.planned),
        "exceptions": plan_subtotals_json(&stated.exceptions),
        "charged_left_out": left_out_json(&stated.left_out.charged),
    })
}
