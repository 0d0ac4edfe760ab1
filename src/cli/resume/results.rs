//! Prints the results of a plan's steps, as text and as JSON.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::json::{left_out_json, plan_subtotals_json};
use super::page::MARK_AS_PAID_EXPLANATION;
use super::plan::PaidStateByRecord;
use super::progress::MAX_PAYMENTS_PRINTED_SINGLY;
use crate::cli::out::{ExitCode, Out};
use document::plan::status_label;
use document::{Document, Text, Tone};
use guard::saved_plan::{ApprovalReview, PlanStepReport, PlanStepStatus};
use payments::next_step::StepInPlan;
use payments::resume::ResumeKind;
use payments::time::{self, Seconds};

pub fn print_waiting_notice(limit: Seconds, out: &mut Out<'_>) {
    out.print_line("");
    out.print_line(&format!(
        "Waiting up to {} for your service to update the payments.",
        time::format_duration(limit)
    ));
    out.show_activity("Reading the payments");
}

pub fn print_watch_results(watched: &PaidStateByRecord, out: &mut Out<'_>) {
    let mut page = Document::default();
    for (id, agreement) in watched {
        let status = if agreement.is_recorded_as_paid() {
            PlanStepStatus::Done
        } else {
            PlanStepStatus::WaitingForService
        };
        page.add_paragraph(Text::from(format!("{id}  ")) + status_label(status));
        page.add_item("    ", agreement.describe());
    }
    out.print(&page);
}

fn exit_code_for_step_status(status: PlanStepStatus) -> ExitCode {
    match status {
        PlanStepStatus::Done
        | PlanStepStatus::WaitingForService
        | PlanStepStatus::Approved
        | PlanStepStatus::Refused
        | PlanStepStatus::Withdrawn => ExitCode::Ok,
        PlanStepStatus::AwaitingApproval
        | PlanStepStatus::Skipped
        | PlanStepStatus::StillOpen
        | PlanStepStatus::CommandFailed
        | PlanStepStatus::Contradicted
        | PlanStepStatus::NotAttempted => ExitCode::Finding,
        PlanStepStatus::NotKnown => ExitCode::NotKnown,
    }
}

/// Collects and prints the results of a resume plan's steps. Text is printed as each step ends, and JSON when all have
/// ended.
pub struct ResumeResultPrinter {
    json: Option<Vec<Value>>,
    /// The resume plan's totals and left-out payments that an approver is shown, as JSON.
    review: Option<Value>,
    /// The total number of recovery steps in this run. If there are many, the text output shows only the steps that
    /// need attention.
    all: usize,
    counts: BTreeMap<PlanStepStatus, usize>,
    advice: Option<String>,
    /// Whether `--watch` or a resend has waited for the recovery steps that were left to the payment service.
    has_waited: bool,
    /// Whether a printed step is named `adopt`, so that the text has to explain the name.
    has_adopt: bool,
}

impl ResumeResultPrinter {
    pub fn new(json: bool, all: usize) -> Self {
        Self {
            json: json.then(Vec::new),
            review: None,
            all,
            counts: BTreeMap::new(),
            advice: None,
            has_waited: false,
            has_adopt: false,
        }
    }

    pub fn add_approval_review(&mut self, review: &ApprovalReview) {
        let stated = review.requester_summary().cloned().unwrap_or_default();
        self.review = Some(json!({
            "waiting": plan_subtotals_json(&review.subtotals()),
            "totals": plan_subtotals_json(&stated.planned),
            "exceptions": plan_subtotals_json(&stated.exceptions),
            "charged_left_out": left_out_json(&stated.left_out.charged),
        }));
    }

    pub fn push(&mut self, report: PlanStepReport, out: &mut Out<'_>) {
        let PlanStepReport { id, step, result } = report;
        let status = result.status;
        let count = self.counts.entry(status).or_default();
        *count += 1;
        if let Some(steps) = &mut self.json {
            return steps.push(json!({
                "scope": id.scope,
                "key": id.key,
                "step": step,
                "result": status.as_str(),
                "request": result.request.map(|number| number.to_string()),
                "detail": result.detail,
            }));
        }
        let is_notable = self.all == 1
            || status.needs_attention()
            || (status == PlanStepStatus::NotAttempted && *count == 1);
        if !is_notable && self.all > MAX_PAYMENTS_PRINTED_SINGLY {
            return;
        }
        self.has_adopt |= step.parse() == Ok(ResumeKind::Adopt);
        let add = |page: &mut Document, name: &str| {
            page.add_paragraph(Text::from(format!("{name:<9}  {id}  ")) + status_label(status));
            for line in result.detail.lines() {
                page.add_item("    ", line);
            }
        };
        let mut page = Document::default();
        page.details(|page| add(page, &step));
        if is_notable {
            page.summary(|page| add(page, StepInPlan::from(step.clone()).label()));
        }
        out.print(&page);
    }

    pub fn count_waiting_as_failure(&mut self) {
        self.has_waited = true;
    }

    pub fn begin_waiting_for_service(&mut self, limit: Seconds, out: &mut Out<'_>) {
        self.has_waited = true;
        if self.json.is_none() {
            print_waiting_notice(limit, out);
        }
    }

    /// Replaces the result of a recovery step that was waiting for the payment service.
    pub fn replace_waiting_result(&mut self, report: PlanStepReport, out: &mut Out<'_>) {
        if let Some(count) = self.counts.get_mut(&PlanStepStatus::WaitingForService) {
            *count = count.saturating_sub(1);
        }
        self.counts.retain(|_, count| *count > 0);
        if let Some(steps) = &mut self.json {
            let (scope, key) = (json!(report.id.scope), json!(report.id.key));
            steps.retain(|old| old.get("scope") != Some(&scope) || old.get("key") != Some(&key));
        }
        self.push(report, out);
    }

    /// Sets the closing advice that tells the operator what to do next.
    pub fn set_advice(&mut self, advice: String) {
        self.advice = Some(advice);
    }

    pub fn print_summary_and_get_exit_code(self, plan: &str, out: &mut Out<'_>) -> ExitCode {
        if let Some(steps) = self.json {
            out.print_json(&json!({ "plan": plan, "steps": steps, "next": self.advice, "review": self.review }));
        } else {
            let mut verdict = Text::strong(Tone::Plain, format!("{plan}:"));
            for (nth, (status, count)) in self.counts.iter().enumerate() {
                let comma = if nth == 0 { "" } else { "," };
                verdict = verdict + format!("{comma} {count} ") + status_label(*status);
            }
            let mut page = Document::default();
            page.add_blank_line();
            if self.has_adopt {
                page.details(|page| page.add_paragraph(MARK_AS_PAID_EXPLANATION));
            }
            page.add_title(verdict + ".");
            for line in self.advice.iter().flat_map(|advice| advice.lines()) {
                page.add_paragraph(line);
            }
            out.print(&page);
        }
        let codes = self.counts.keys().map(|status| {
            if *status == PlanStepStatus::WaitingForService && self.has_waited {
                ExitCode::Finding
            } else {
                exit_code_for_step_status(*status)
            }
        });
        codes
            .max_by_key(|code| code.number())
            .unwrap_or(ExitCode::Ok)
    }
}
