//! The progress and the results of the engine's work on a set of payments: resuming them, or deciding their requests.

use std::collections::BTreeMap;

use super::steps::{DialogPhase, DialogWizardState, StopRequest};
use crate::effect::{BulkPaymentTask, Effect};
use crate::msg::BulkTaskResponse;
use crate::requests::UiRequests;
use crate::ui::{Line, StyleRole, document_lines};
use document::plan::result::Results;
use guard::saved_plan::{BulkTaskProgress, PlanStepReport, PlanStepStatus};

#[derive(Debug, Default)]
pub struct Batches {
    pub(super) progress: BulkTaskProgress,
    pub(super) results: Vec<PlanStepReport>,
    /// The reason why the run ended before every payment had a result.
    pub(super) failure: Option<String>,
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
        self.so_far().counts()
    }

    pub(super) fn so_far(&self) -> Results<'_> {
        Results {
            reports: &self.results,
            all: self.progress.all,
        }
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
            lines.extend(document_lines(|page| self.so_far().add_counts(page)));
        }
        lines
    }
}
