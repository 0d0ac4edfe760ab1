//! Prints the results of a plan's steps, as text and as JSON.

use serde_json::{Value, json};

use super::plan::PaidStateByRecord;
use crate::cli::out::{ExitCode, Out};
use document::plan::result::{Results, status_label};
use document::{Document, Text};
use guard::saved_plan::{PlanStepReport, PlanStepStatus};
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

/// How a run of `--apply` or `--approve` has ended.
#[derive(Default)]
pub struct Run {
    /// One report for each step, including those that were not attempted.
    pub reports: Vec<PlanStepReport>,
    /// What the operator has to do next.
    pub advice: Option<String>,
    /// Whether `--watch` or a resend has waited for the steps that were left to the service.
    pub has_waited: bool,
}

impl Run {
    pub fn page(&self) -> Document {
        let (reports, all) = (self.reports.as_slice(), self.reports.len());
        let results = Results { reports, all };
        let mut page = Document::new(results.verdict());
        results.add_outcomes(&mut page, ToString::to_string);
        if self.advice.is_some() {
            page.add_blank_line();
        }
        for line in self.advice.iter().flat_map(|advice| advice.lines()) {
            page.add_paragraph(line);
        }
        page
    }

    /// `review` is what an approver was shown.
    pub fn to_json(&self, plan: &str, review: &Value) -> Value {
        let step = |PlanStepReport { id, step, result }: &PlanStepReport| {
            json!({
                "scope": id.scope,
                "key": id.key,
                "step": step,
                "result": result.status.as_str(),
                "request": result.request.map(|number| number.to_string()),
                "detail": result.detail,
            })
        };
        let steps: Vec<Value> = self.reports.iter().map(step).collect();
        json!({ "plan": plan, "steps": steps, "next": self.advice, "review": review })
    }

    pub fn exit_code(&self) -> ExitCode {
        let codes = self.reports.iter().map(|report| {
            if report.result.status == PlanStepStatus::WaitingForService && self.has_waited {
                ExitCode::Finding
            } else {
                exit_code_for_step_status(report.result.status)
            }
        });
        codes
            .max_by_key(|code| code.number())
            .unwrap_or(ExitCode::Ok)
    }
}
