//! The progress and the results of the engine's work on a set of payments: resuming them, or deciding their requests.

use std::collections::BTreeMap;

use super::plan_text::truncated_list_lines;
use super::steps::{DialogPhase, DialogWizardState, StopRequest};
use crate::data::ConsoleData;
use crate::effect::{BulkPaymentTask, Effect};
use crate::msg::BulkTaskResponse;
use crate::requests::UiRequests;
use crate::ui::{Line, StyleRole};
use document::plan::status_label;
use guard::saved_plan::{BulkTaskProgress, PlanStepReport, PlanStepStatus};

#[derive(Debug, Default)]
pub struct Batches {
    pub(super) progress: BulkTaskProgress,
    pub(super) results: Vec<PlanStepReport>,
    /// The reason why the run ended before every payment had a result.
    failure: Option<String>,
}

impl Batches {
    /// Starts a task for `count` payments, and forgets the results of the last one.
    pub(super) fn start(
        &mut self,
        steps: &mut DialogWizardState,
        task: BulkPaymentTask,
        count: usize,
    ) -> UiRequests {
        *self = Self {
            progress: BulkTaskProgress::with_total(count),
            ..Self::default()
        };
        steps.wish = StopRequest::GoOn;
        steps.go_to_phase(DialogPhase::Acting);
        Effect::Group(steps.run, task).into()
    }

    /// Takes a response of the running task. The last one leads to the result page.
    pub(super) fn on_response(
        &mut self,
        steps: &mut DialogWizardState,
        msg: BulkTaskResponse,
    ) -> UiRequests {
        match msg {
            BulkTaskResponse::Batch(progress, results) => {
                self.progress = progress;
                self.results.extend(results);
                return Effect::PollNow.into();
            }
            BulkTaskResponse::Sent(count) => self.progress.done = self.results.len() + count,
            BulkTaskResponse::Failed(why) => {
                self.failure = Some(why);
                steps.go_to_phase(DialogPhase::Result);
            }
            BulkTaskResponse::Ended => steps.go_to_phase(DialogPhase::Result),
            _ => {}
        }
        UiRequests::none()
    }

    /// Returns how many payments have each result so far.
    pub fn counts(&self) -> BTreeMap<PlanStepStatus, usize> {
        let mut counts = BTreeMap::new();
        for report in &self.results {
            *counts.entry(report.result.status).or_default() += 1;
        }
        counts
    }

    /// Returns the counts as a sentence.
    pub fn summary(&self) -> String {
        let counts = self.counts().into_iter();
        let mut parts: Vec<String> = counts
            .map(|(status, count)| format!("{count} {}", status.label()))
            .collect();
        match self.progress.all.saturating_sub(self.results.len()) {
            0 => {}
            rest => parts.push(format!("{rest} without a result")),
        }
        format!("{}.", parts.join(", "))
    }

    pub(super) fn has(&self, status: PlanStepStatus) -> bool {
        self.results.iter().any(|one| one.result.status == status)
    }

    /// Whether the task failed, left payments out, or had a result that a person must check.
    pub(super) fn has_stopped(&self) -> bool {
        self.failure.is_some()
            || self.has(PlanStepStatus::NotAttempted)
            || self
                .results
                .iter()
                .any(|one| one.result.status.stops_plan_execution())
    }

    /// Returns the result of a task for one payment.
    pub(super) fn only_result(&self) -> Option<&PlanStepReport> {
        self.results.first().filter(|_| self.progress.all == 1)
    }

    pub(super) fn progress_page(&self, banner: &str, wish: StopRequest) -> Vec<Line> {
        let note = match wish {
            StopRequest::GoOn if self.progress.all == 1 => {
                Line::new(StyleRole::Dim, "It is too late to cancel.")
            }
            StopRequest::GoOn => Line::new(
                StyleRole::Dim,
                "Esc stops after the current batch. Nothing that was sent is undone.",
            ),
            StopRequest::Stop => Line::new(
                StyleRole::Caution,
                " ! The run stops after this batch. Press Esc again to quit.",
            ),
            StopRequest::Leave => Line::new(
                StyleRole::Caution,
                " ! Quit the console? This batch ends first, and the other payments stay as they are. Press Esc to stay or Q to quit.",
            ),
        };
        let mut lines = vec![
            Line::new(StyleRole::Write, format!(" {banner} "))
                .append_plain(format!("  {}", self.progress)),
        ];
        if self.progress.done == 0 {
            lines.push(Line::plain(
                "The rows and their charges are read again first.",
            ));
        }
        lines.push(note);
        if self
            .results
            .iter()
            .any(|one| one.result.status.needs_attention())
        {
            lines.extend(self.count_lines());
        }
        lines
    }

    fn count_lines(&self) -> impl Iterator<Item = Line> {
        self.counts().into_iter().map(|(status, count)| {
            Line::new(StyleRole::Heading, format!("{count:>6}  "))
                .append_line(status_label(status).into())
        })
    }

    pub(super) fn headline(&self) -> Line {
        let counts = self.counts();
        let is_complete = self.results.len() == self.progress.all;
        let common = counts
            .keys()
            .next()
            .filter(|_| is_complete && counts.len() == 1);
        let say = |role, word: &str, rest: &str| Line::new(role, word).append_plain(rest);
        match (&self.failure, common, self.progress.all) {
            (Some(why), ..) => Line::new(
                StyleRole::Unknown,
                format!(" ? The run ended early: {why} The audit log (tab 8) shows what was done."),
            ),
            (_, Some(PlanStepStatus::Done), 1) => say(
                StyleRole::Good,
                "ok DONE. ",
                "The payment was changed and then verified.",
            ),
            (_, Some(PlanStepStatus::Done), _) => say(
                StyleRole::Good,
                "ok DONE. ",
                "Every payment was changed and then verified.",
            ),
            (_, Some(PlanStepStatus::Approved), _) => say(
                StyleRole::Good,
                "ok APPROVED. ",
                "You have nothing more to do.",
            ),
            (_, Some(PlanStepStatus::Refused), _) => {
                Line::new(StyleRole::Heading, "The request is refused.")
            }
            (_, Some(PlanStepStatus::WaitingForService), _) => say(
                StyleRole::Good,
                "ok STORED. ",
                "The rest is left to your service.",
            ),
            (_, Some(PlanStepStatus::Skipped), 1) => {
                say(StyleRole::Caution, " ! REFUSED. ", "Nothing was changed.")
            }
            (_, Some(PlanStepStatus::NotKnown), 1) => say(
                StyleRole::Unknown,
                " ? NOT KNOWN. ",
                "It may or may not have happened. Do NOT repeat it.",
            ),
            (
                _,
                Some(status @ (PlanStepStatus::Contradicted | PlanStepStatus::CommandFailed)),
                1,
            ) => say(
                StyleRole::Critical,
                &format!("!! {}. ", status.label()),
                "Do NOT repeat the step.",
            ),
            _ if self.has(PlanStepStatus::Withdrawn) => {
                Line::new(StyleRole::Heading, "The request is withdrawn.")
            }
            _ if is_complete && !self.has(PlanStepStatus::NotAttempted) => {
                Line::new(StyleRole::Heading, "The run has ended.")
            }
            _ => Line::new(StyleRole::Caution, " ! The run stopped before its end."),
        }
    }

    /// Returns what stands below the headline: what was read back of one payment, or the counts and problems of many.
    pub(super) fn result_lines(&self, data: &ConsoleData) -> Vec<Line> {
        if let Some(report) = self.only_result() {
            return vec![
                Line::empty(),
                Line::plain(format!("   {}", report.result.detail)),
            ];
        }
        let mut lines: Vec<Line> = self.count_lines().collect();
        let not_attempted = self
            .results
            .iter()
            .find(|report| report.result.status == PlanStepStatus::NotAttempted);
        lines.extend(
            not_attempted.map(|report| Line::plain(format!("   {}", report.result.detail))),
        );
        let mut problems: Vec<_> = self
            .results
            .iter()
            .filter(|report| report.result.status.needs_attention())
            .collect();
        problems.sort_by_key(|report| !report.result.status.stops_plan_execution());
        let problems = problems.iter().map(|report| {
            format!(
                "{}  {}: {}",
                data.payment_display_label(&report.id),
                report.result.status.label(),
                report.result.detail
            )
        });
        lines.extend(truncated_list_lines(
            &problems.collect::<Vec<_>>(),
            StyleRole::Normal,
        ));
        lines
    }
}
