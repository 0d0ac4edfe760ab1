//! Approves somebody else's plan. Its requests are read from the database, so the requester's plan
//! file is not needed.

use std::fmt;
use std::str::FromStr;

use super::ResumeArgs;
use super::progress::{self, MAX_PAYMENTS_PRINTED_SINGLY};
use super::results::ResumeResultPrinter;
use crate::cli::out::{CommandResult, Failure, Out};
use config::settings::Settings;
use console::data::WriteMode;
use document::{Document, Text, Tone, plan};
use engine::act::session::OperatorSession;
use engine::group::BulkApprovalJob;
use guard::approval::{ApprovalRequest, ApprovalRequirement};
use guard::plan::OperatorInput;
use guard::plan_line::PlanLine;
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
    let requests = review.requests.clone();
    let mut results = ResumeResultPrinter::new(args.json, requests.len());
    results.add_approval_review(&review);
    if !args.json {
        out.print(&review_page(&review));
    }
    let mut requests_left = requests.iter();
    let mut push =
        |mut report: PlanStepReport, results: &mut ResumeResultPrinter, out: &mut Out<'_>| {
            if let Some(request) = requests_left.next() {
                report.result.detail = format!(
                    "{}\n{}",
                    describe_approval_request(request),
                    report.result.detail
                );
            }
            results.push(report, out);
        };
    if settings.acting == WriteMode::Off {
        if review.waiting_requests().next().is_some() {
            results.set_advice("Nothing was approved. To approve, add --act.".to_owned());
        }
        for request in &requests {
            let report = PlanStepReport {
                id: request.id.clone(),
                step: request.action.clone(),
                result: BulkApprovalJob::step_result_for_approval_state(request),
            };
            push(report, &mut results, out);
        }
        return Ok(results.print_summary_and_get_exit_code(&named.to_string(), out));
    }
    // The id that the approver typed takes the place of the phrase.
    let input = OperatorInput {
        reason: args.reason.clone().unwrap_or_default(),
        phrase: review
            .confirmation_phrase(&session.context)
            .display_text()
            .to_owned(),
        ..OperatorInput::default()
    };
    let ruling = review
        .approve_refuse_or_withdraw(ApprovalVerdict::Approve, &input, &session.context)
        .map_err(|refused| Failure::problem_or_refusal(refused.to_string()))?;
    let mut run = BulkApprovalJob::new(&session, &ruling);
    let mut advance = progress::start_progress_bar("Approving", requests.len(), out);
    while let Some(batch) = Box::pin(run.next_batch()).await {
        let count = batch.len();
        for report in batch {
            push(report, &mut results, out);
        }
        advance(count, out);
    }
    Ok(results.print_summary_and_get_exit_code(&named.to_string(), out))
}

/// Returns what an approver has to decide on. A few requests are also described one by one, with their results.
fn review_page(review: &ApprovalReview) -> Document {
    let mut page = Document::default();
    let (count, is_stated) = (review.requests.len(), review.requester_summary().is_some());
    let Some(requester) = review.requests.first().map(describe_requester) else {
        return page;
    };
    plan::add_retry_preface(&mut page, &review.effects());
    if is_stated {
        page.details(|page| {
            if count > MAX_PAYMENTS_PRINTED_SINGLY {
                page.add_title(&requester);
            }
            add_review(page, review);
        });
    }
    if count > 1 {
        page.summary(|page| {
            page.add_title(&requester);
            add_review(page, review);
        });
    }
    page
}

fn add_review(page: &mut Document, review: &ApprovalReview) {
    let waiting = review.subtotals();
    if let Some(stated) = review.requester_summary() {
        let add_whole_plan = |page: &mut Document| {
            page.add_heading("The whole plan, as its author saw it");
            plan::add_steps(page, &stated.planned, &Text::default());
        };
        if stated.planned == waiting {
            page.details(add_whole_plan);
        } else {
            add_whole_plan(page);
        }
        plan::add_left_out(page, stated);
        plan::add_reasons_left_out(page, stated);
    }
    if !waiting.is_empty() {
        page.add_heading("Waiting for approval");
        plan::add_steps(page, &waiting, &Text::default());
    }
    plan::add_requested_effects(page, review);
    for reason in review.reasons_for_approval() {
        page.add_remark(Text::toned(Tone::Caution, reason));
    }
    page.details(Document::add_blank_line);
}

fn describe_requester(request: &ApprovalRequest) -> String {
    format!(
        "{} by {}, ticket {}: {}",
        request.number,
        request.operator,
        request.ticket.as_deref().unwrap_or("none"),
        request.reason.replace('\n', " ")
    )
}

/// Describes who requested which change, and why.
fn describe_approval_request(request: &ApprovalRequest) -> String {
    let mut lines = vec![describe_requester(request)];
    let order = request.order.as_ref().map(|order| format!("order {order}"));
    let money = request.money.as_ref().map(ToString::to_string);
    let promises = request.plan.iter().flat_map(|plan| &plan.promises);
    let facts: Vec<String> = money
        .into_iter()
        .chain(order)
        .chain(promises.map(PlanLine::description))
        .collect();
    lines.push(facts.join("; "));
    if let Some(plan) = &request.plan {
        lines.extend(plan::effect_sentences(&plan.wording));
        if let ApprovalRequirement::Yes(why) = &plan.need {
            lines.push(why.clone());
        }
    }
    lines.join("\n")
}
