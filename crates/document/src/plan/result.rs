//! The result of carrying out a plan, or of deciding its requests.

use std::collections::BTreeMap;

use super::{MAX_PAYMENTS_DESCRIBED, add_problems};
use crate::{Count, Document, INDENT, Text, Tone};
use guard::log::Outcome;
use guard::plan_line::PlanEffectVerification as Verification;
use guard::saved_plan::{PlanStepReport, PlanStepResult, PlanStepStatus};
use payments::ids::RecordId;

const DO_NOT_REPEAT: &str = "Do NOT repeat the step.";

#[derive(Debug, Clone, Copy)]
pub struct Results<'a> {
    pub reports: &'a [PlanStepReport],
    /// The number of steps that should have a report.
    pub all: usize,
}

impl Results<'_> {
    pub fn counts(self) -> BTreeMap<PlanStepStatus, usize> {
        let mut counts = BTreeMap::new();
        for report in self.reports {
            *counts.entry(report.result.status).or_default() += 1;
        }
        counts
    }

    pub fn verdict(self) -> Text {
        let mut statuses: Vec<PlanStepStatus> = self.counts().into_keys().collect();
        if self.reports.len() < self.all {
            statuses.push(PlanStepStatus::NotAttempted);
        }
        verdict(&statuses, self.all)
    }

    pub fn add_counts(self, page: &mut Document) {
        for (status, count) in self.counts() {
            page.add_count(Count {
                count,
                label: status_label(status),
                ..Count::default()
            });
        }
    }

    /// Adds what was read back of one step, or the counts and the problems of several. `name` names a payment.
    pub fn add_outcomes(self, page: &mut Document, name: impl Fn(&RecordId) -> String) {
        if let ([only], 1) = (self.reports, self.all) {
            page.add_blank_line();
            return page.add_item(INDENT, &only.result.detail);
        }
        self.add_counts(page);
        let describe = |report: &PlanStepReport| {
            let (status, detail) = (status_label(report.result.status), &report.result.detail);
            Text::from(format!("{}  ", name(&report.id))) + status + format!(": {detail}")
        };
        let (mut problems, others): (Vec<_>, Vec<_>) = self
            .reports
            .iter()
            .partition(|report| report.result.status.needs_attention());
        let (untried, others): (Vec<_>, Vec<_>) = others
            .into_iter()
            .partition(|report| report.result.status == PlanStepStatus::NotAttempted);
        // All steps that were not attempted have the same reason.
        if let Some(first) = untried.first() {
            page.add_remark(&first.result.detail);
        }
        problems.sort_by_key(|report| !report.result.status.stops_plan_execution());
        add_problems(page, problems.into_iter().map(describe).collect());
        if self.all <= MAX_PAYMENTS_DESCRIBED {
            for report in others {
                let status = status_label(report.result.status);
                page.details(|page| {
                    page.add_item(
                        INDENT,
                        Text::from(format!("{}  ", name(&report.id))) + status,
                    );
                    page.add_item(INDENT.repeat(2), Text::faint(&report.result.detail));
                });
            }
        }
    }
}

/// Adds the result of an action that moves no money, with what was read back of each planned effect.
pub fn add_action_result(
    page: &mut Document,
    outcome: &Outcome,
    read_back: &[(String, Verification)],
) {
    let is_denied = read_back
        .iter()
        .any(|(_, seen)| matches!(seen, Verification::No(_)));
    let is_verified = read_back
        .iter()
        .all(|(_, seen)| matches!(seen, Verification::Yes(_)));
    let failure = PlanStepResult::from_refused_or_unknown_outcome(outcome.clone());
    page.add_title(match &failure {
        Some(result) => verdict(&[result.status], 1),
        None if is_denied => verdict(&[PlanStepStatus::Contradicted], 1),
        None if is_verified => verdict(&[PlanStepStatus::Done], 1),
        None => Text::signed(Tone::Good, "DONE.") + " Not all of it could be verified.",
    });
    if let Some(result) = &failure {
        page.add_item(INDENT, &result.detail);
    }
    for (planned, seen) in read_back {
        let (tone, text) = match seen {
            Verification::Yes(what) => (Tone::Good, format!("yes  {what}")),
            Verification::No(what) if failure.is_some() => (Tone::Plain, format!("no  {what}")),
            Verification::No(what) => (Tone::Critical, format!("no  {what}")),
            Verification::NotKnown(what) => (Tone::Unknown, format!("NOT KNOWN  {what}")),
        };
        page.add_note("Planned", [planned]);
        page.add_note("Verified", [Text::signed(tone, &text)]);
    }
    if let Outcome::Done { log, .. } = outcome {
        let entry = log.map_or_else(|| "not stored".to_owned(), |id| id.to_string());
        page.add_note("Audit log", [entry]);
    }
}

fn verdict(statuses: &[PlanStepStatus], all: usize) -> Text {
    use PlanStepStatus as Status;
    let (tone, word, rest) = match (statuses, all) {
        _ if statuses.contains(&Status::NotAttempted) => {
            (Tone::Caution, "The run stopped before its end.", "")
        }
        ([Status::Done], 1) => (Tone::Good, "DONE.", "The change was verified."),
        ([Status::Done], _) => (Tone::Good, "DONE.", "Every change was verified."),
        ([Status::Approved], _) => (Tone::Good, "APPROVED.", "The plan's author runs it."),
        ([Status::WaitingForService], _) => {
            (Tone::Good, "STORED.", "The rest is left to your service.")
        }
        ([Status::AwaitingApproval], _) => (Tone::Info, "WAITING.", "An approver has to decide."),
        ([Status::Skipped], _) => (Tone::Caution, "REFUSED.", "Nothing was changed."),
        ([Status::NotKnown], 1) => (
            Tone::Unknown,
            "NOT KNOWN.",
            "It may or may not have happened. Do NOT repeat it.",
        ),
        ([Status::Contradicted], 1) => (Tone::Critical, "CONTRADICTED.", DO_NOT_REPEAT),
        ([Status::CommandFailed], 1) => (Tone::Critical, "COMMAND FAILED.", DO_NOT_REPEAT),
        ([Status::Refused], _) => return Text::strong(Tone::Plain, "The request is refused."),
        _ if statuses.contains(&Status::Withdrawn) => {
            return Text::strong(Tone::Plain, "The request is withdrawn.");
        }
        _ => return Text::strong(Tone::Plain, "The run has ended."),
    };
    Text::signed(tone, word) + format!(" {rest}")
}

pub fn status_label(status: PlanStepStatus) -> Text {
    let tone = match status {
        PlanStepStatus::Done | PlanStepStatus::Approved => Tone::Good,
        PlanStepStatus::WaitingForService
        | PlanStepStatus::AwaitingApproval
        | PlanStepStatus::Refused
        | PlanStepStatus::Withdrawn => Tone::Plain,
        PlanStepStatus::Skipped | PlanStepStatus::StillOpen | PlanStepStatus::NotAttempted => {
            Tone::Caution
        }
        PlanStepStatus::CommandFailed | PlanStepStatus::Contradicted => Tone::Critical,
        PlanStepStatus::NotKnown => Tone::Unknown,
    };
    Text::toned(tone, status.label())
}
