//! Draws the pages of a resume.

use super::{Intent, ResumeDialog, Selection};
use crate::data::{ApproverConsoleAvailability, ConsoleData};
use crate::dialog::plan_text::{
    approval_reason_lines, effects_line, no_charge_line, recovery_point_line, step_lines,
    subtotal_lines, truncated_list_lines,
};
use crate::dialog::setup_notes;
use crate::dialog::steps::step_name::{APPROVAL, PHRASE, PLAN, REASON, RESULT};
use crate::dialog::steps::{DialogPhase, DialogWizardState, Outline};
use crate::effect::ReviewSubject;
use crate::ui::{Line, StyleRole, document_lines};
use crate::{decision, retry_text};
use document::plan;
use guard::approval::ApprovalState;
use guard::plan::PlanAssumptions;
use guard::plan_line::PlanLine;
use guard::saved_plan::{DraftPlan, PlanStepStatus, SavedPlanStep};
use payments::time::{Now, format_duration, format_time_of_day, time_until};

impl ResumeDialog {
    pub(in crate::dialog) fn outline(&self, data: &ConsoleData) -> Outline {
        let title = match &self.selection {
            Selection::One(id) => format!("Resume · {}", data.payment_display_label(id)),
            Selection::Many(_) | Selection::All => "Resume payments".to_owned(),
            Selection::Stated(_) => "Resume stated payments".to_owned(),
            Selection::Uncharged(attempt) => format!("Resume · {}", attempt.step.kind().label()),
        };
        let waits = self
            .draft
            .as_ref()
            .is_some_and(|draft| draft.standing.unapproved() > 0);
        let (title, frame, step_names): (_, _, &[&str]) = match self.intent {
            Intent::BreakGlass => (
                format!("BREAK GLASS: {title}"),
                StyleRole::Critical,
                &[PLAN, REASON, PHRASE, RESULT],
            ),
            _ if waits => (
                title,
                StyleRole::Dialog,
                &[PLAN, REASON, PHRASE, APPROVAL, RESULT],
            ),
            _ => (title, StyleRole::Dialog, &[PLAN, REASON, PHRASE, RESULT]),
        };
        Outline {
            title,
            frame,
            step_names,
        }
    }

    pub(in crate::dialog) fn page(
        &self,
        steps: &DialogWizardState,
        data: &ConsoleData,
        width: usize,
        now: Now,
    ) -> Vec<Line> {
        match (&steps.phase, &self.draft, &self.phrase) {
            (DialogPhase::Preparing, ..) => self.preparing_page(),
            (DialogPhase::Plan, Some(draft), _) => self.plan_page(draft, data, now),
            (DialogPhase::Reason, Some(draft), _) => [
                self.form_heading(draft),
                steps.form.lines(&data.setup.context),
            ]
            .concat(),
            (DialogPhase::Phrase, Some(draft), Some(phrase)) => {
                let does = match self.intent {
                    Intent::Ask => "asks an approver for",
                    Intent::Follow => "confirms",
                    Intent::Run | Intent::BreakGlass | Intent::Withdraw => "starts",
                };
                [
                    self.form_heading(draft),
                    steps.confirmation_prompt_lines(phrase, does, now).into(),
                ]
                .concat()
            }
            (DialogPhase::Acting, ..) => {
                let banner = match self.intent {
                    Intent::Ask => "SENDING THE REQUEST",
                    Intent::Withdraw => "WITHDRAWING",
                    Intent::Run | Intent::Follow | Intent::BreakGlass => "RUNNING",
                };
                self.batches.progress_page(banner, steps.wish)
            }
            (DialogPhase::Awaiting, ..) => self.awaiting_page(data),
            (DialogPhase::Approved, Some(draft), _) => self.approved_page(draft),
            (DialogPhase::Result, ..) => self.result_page(data, width, now),
            _ => Vec::new(),
        }
    }

    fn redrawn_line(&self) -> Option<Line> {
        self.redrawn
            .map(|why| Line::new(StyleRole::Info, format!(" i {why} This is a new plan.")))
    }

    fn preparing_page(&self) -> Vec<Line> {
        let mut lines = Vec::from_iter(self.redrawn_line());
        match self.named() {
            Some(_) => lines.push(Line::plain("Asking the provider about this payment.")),
            None if self.batches.progress.all == 0 => {
                lines.push(Line::plain("Reading the open payments."));
            }
            None => lines.extend([
                Line::plain("Asking the provider about each payment."),
                Line::new(StyleRole::Info, self.batches.progress.to_string()),
            ]),
        }
        lines.push(Line::new(
            StyleRole::Dim,
            "No payment is changed. Esc cancels.",
        ));
        lines
    }

    fn plan_page(&self, draft: &DraftPlan, data: &ConsoleData, now: Now) -> Vec<Line> {
        let summary = draft.plan.summary();
        let mut lines = Vec::from_iter(self.redrawn_line());
        lines.extend(standing_line(draft));
        lines.extend(self.break_glass_line());
        lines.extend(document_lines(|page| {
            plan::add_retry_preface(page, &summary.effects);
        }));
        if !lines.is_empty() {
            lines.push(Line::empty());
        }
        let left = format_duration(time_until(draft.plan.expires_at(), now.0));
        match draft.plan.steps() {
            [] if matches!(self.selection, Selection::Uncharged(..)) => lines.push(Line::new(
                StyleRole::Caution,
                " ! None of these records allows this step now.",
            )),
            [] if self.is_stated() => lines.push(Line::new(
                StyleRole::Caution,
                " ! None of these statements can be used now.",
            )),
            [] => lines.push(Line::new(
                StyleRole::Caution,
                " ! None of these payments can be marked as paid or as failed now.",
            )),
            [_] => {}
            _ => lines.push(
                Line::new(StyleRole::Heading, "WHAT WILL HAPPEN")
                    .append_styled(StyleRole::Dim, format!("   start within {left}")),
            ),
        }
        lines.extend(subtotal_lines(&summary.planned));
        lines.extend(recovery_point_line(&draft.recovery_points));
        lines.extend(document_lines(|page| plan::add_left_out(page, summary)));
        if !draft.gaps.is_empty() {
            let text = format!(
                " ? {} could not be read or looked up. See below.",
                draft.gaps.len()
            );
            lines.push(Line::new(StyleRole::Unknown, text));
        }
        if draft.standing.unapproved() > 0 {
            lines.extend(approval_reason_lines(&summary.reasons_for_approval));
        }
        match draft.plan.only_step().zip(draft.assumptions.as_ref()) {
            Some((step, wording)) => lines.extend(one_step_lines(draft, step, wording, data, now)),
            None if draft.plan.steps().is_empty() => {}
            None => lines.extend(many_step_lines(draft)),
        }
        if let Selection::Uncharged(attempt) = self.selection {
            lines.push(Line::new(StyleRole::Key, "o").append_plain(format!(
                " plans the other step instead: {}.",
                attempt.step.other().kind().label()
            )));
        }
        lines.extend(document_lines(|page| {
            plan::add_reasons_left_out(page, summary);
        }));
        lines.extend(truncated_list_lines(&draft.gaps, StyleRole::Unknown));
        lines.extend(setup_notes::configuration_caveat_lines(
            data,
            &summary.planned,
        ));
        lines
    }

    fn break_glass_line(&self) -> Option<Line> {
        let from = self.named().and(self.waiting_request())?.break_glass_from?;
        let text = format!(
            "   In an incident, break-glass (b) is possible from {}.",
            format_time_of_day(from)
        );
        Some(Line::new(StyleRole::Dim, text))
    }

    /// Returns the lines above a form that say what is being confirmed.
    fn form_heading(&self, draft: &DraftPlan) -> Vec<Line> {
        let mut lines = subtotal_lines(&draft.plan.summary().planned);
        if self.intent == Intent::BreakGlass {
            lines.extend([
                Line::new(StyleRole::Critical, "!! BREAK GLASS  Nobody approved this.")
                    .append_plain(" It rests on your lookup alone."),
                Line::new(
                    StyleRole::Critical,
                    "   The audit log permanently shows, in red, your name and the incident.",
                ),
            ]);
        } else {
            lines.extend(
                draft
                    .plan
                    .only_step()
                    .map(|step| effects_line(&step.hash, &step.promises)),
            );
        }
        lines.push(Line::empty());
        lines
    }

    /// Returns the line that the operator sends to an approver.
    pub(super) fn message_for_approver(&self, data: &ConsoleData) -> Option<String> {
        let (awaiting, plan) = (self.awaiting.as_ref()?, &self.draft.as_ref()?.plan);
        let (count, money) = plan.summary().planned_count_and_amount();
        let what = match plan.only_step() {
            Some(step) => format!(
                "{} ({}, {money})",
                step.step.label(),
                data.payment_display_label(&step.id)
            ),
            None if let Selection::Uncharged(attempt) = self.selection => {
                format!(
                    "{} ({count} payments, {money})",
                    attempt.step.kind().label()
                )
            }
            None => format!("resume {count} payments ({money})"),
        };
        let id = match &awaiting.subject {
            ReviewSubject::Plan(id) => id.to_string(),
            ReviewSubject::Request(_, number) => number.to_string(),
        };
        Some(format!(
            "Please approve my plan to {what} on {}, {}. Open `unstuck --act` and press Enter, or run \
             `unstuck resume --approve {id} --act`.",
            data.setup.context.environment.name,
            awaiting.input.ticket.trim(),
        ))
    }

    fn awaiting_page(&self, data: &ConsoleData) -> Vec<Line> {
        let Some((awaiting, message)) = self.awaiting.as_ref().zip(self.message_for_approver(data))
        else {
            return Vec::new();
        };
        let approver = awaiting
            .unused_granted_approvals()
            .find_map(|one| one.decided_by.as_ref());
        let until = awaiting.approval_requests().map(|one| one.expires_at).min();
        let status = match (approver, until) {
            (Some(approver), _) => format!(
                "{approver} has approved {} of {}.",
                awaiting.unused_granted_approvals().count(),
                awaiting.approval_requests().count()
            ),
            (None, Some(until)) => {
                format!("The request is open until {}.", format_time_of_day(until))
            }
            (None, None) => String::new(),
        };
        let mut lines = vec![
            Line::new(StyleRole::Write, " WAITING FOR AN APPROVER ")
                .append_plain(format!("  {status}")),
            Line::empty(),
            Line::plain("Send this to an approver (")
                .append_styled(StyleRole::Key, "y")
                .append_plain(" copies it):"),
            Line::empty(),
            Line::new(StyleRole::Heading, format!("   {message}")),
            Line::empty(),
            Line::plain(if self.starts_by_itself() {
                "While this page is open, the run starts when the approval arrives."
            } else {
                "This step does not start by itself. Its approval lasts two minutes."
            }),
        ];
        if self.batches.has(PlanStepStatus::Done) {
            lines.push(Line::plain(format!("So far: {}", self.batches.summary())));
        }
        lines.extend(self.break_glass_line());
        if let ApproverConsoleAvailability::Free(command) = &data.setup.second {
            lines.extend([
                Line::empty(),
                Line::new(StyleRole::Heading, "Next  ")
                    .append_plain("Press ")
                    .append_styled(StyleRole::Key, "A")
                    .append_plain(" to have a simulated approver answer (only in a demo)."),
                Line::new(
                    StyleRole::Dim,
                    format!("To play the approver yourself: {command}"),
                ),
            ]);
        }
        lines
    }

    fn approved_page(&self, draft: &DraftPlan) -> Vec<Line> {
        let approvals = self
            .awaiting
            .iter()
            .flat_map(super::ApprovalTracker::unused_granted_approvals);
        // The approval that ends first says how long there is time to start.
        let mut lines: Vec<Line> = approvals
            .min_by_key(|approval| approval.act_until)
            .into_iter()
            .map(|one| {
                Line::new(StyleRole::Good, "ok APPROVED. ").append_plain(format!(
                    "{} was {}.",
                    one.number,
                    one.outcome_text()
                ))
            })
            .collect();
        lines.push(Line::empty());
        lines.extend(self.form_heading(draft));
        lines.push(
            Line::new(StyleRole::Key, "Enter")
                .append_plain(" asks the provider once more, and then starts the step."),
        );
        lines
    }

    fn result_page(&self, data: &ConsoleData, width: usize, now: Now) -> Vec<Line> {
        let mut lines = vec![self.batches.headline()];
        if self.intent == Intent::BreakGlass && !self.batches.has(PlanStepStatus::Skipped) {
            lines.push(Line::new(
                StyleRole::Critical,
                "   This was sent without approval (break-glass).",
            ));
        }
        let left = self.left_to_service();
        if let Some(left) = left {
            lines.extend(retry_text::new_retry_request_lines(
                data, left.id, left.after, width, now,
            ));
        }
        // The state above is current, and what was read back would go on saying that the request waits.
        let has_command = self
            .draft
            .as_ref()
            .is_some_and(|draft| draft.plan.summary().command.is_some());
        if left.is_none() || has_command || !self.batches.has(PlanStepStatus::WaitingForService) {
            lines.extend(self.batches.result_lines(data));
        }
        if self.named().is_none() {
            lines.extend([
                Line::empty(),
                Line::new(StyleRole::Key, "Enter").append_plain(" leads back to the Overview."),
            ]);
        }
        lines
    }
}

/// Says what has become of the operator's requests for these steps.
fn standing_line(draft: &DraftPlan) -> Option<Line> {
    let (standing, all) = (&draft.standing, draft.plan.steps().len());
    let request = standing.request.as_ref()?;
    let (role, word, count) = match request.state {
        ApprovalState::Approved => (StyleRole::Good, "ok APPROVED. ", standing.approved),
        ApprovalState::Waiting => (StyleRole::Info, " i WAITING. ", standing.waiting),
        _ => {
            let text = format!(
                "Previous request {}: {}.",
                request.number,
                request.outcome_text()
            );
            return Some(Line::new(StyleRole::Caution, " ! ").append_plain(text));
        }
    };
    let what = if count == all {
        "This plan is".to_owned()
    } else {
        format!("{count} of {all} payments:")
    };
    Some(Line::new(role, word).append_plain(format!("{what} {}.", request.outcome_text())))
}

fn one_step_lines(
    draft: &DraftPlan,
    step: &SavedPlanStep,
    wording: &PlanAssumptions,
    data: &ConsoleData,
    now: Now,
) -> Vec<Line> {
    let summary = draft.plan.summary();
    let mut lines = vec![Line::empty()];
    lines.extend(step_lines(
        Some(step.step),
        &step.hash,
        &step.promises,
        wording,
    ));
    // A step that finishes the record says in that line what the client's retry gets.
    if !step
        .promises
        .iter()
        .any(|line| matches!(line, PlanLine::RecordDone { .. }))
    {
        lines.extend(document_lines(|page| plan::add_consequences(page, summary)));
    }
    if decision::plan_leaves_resume_to_service(&step.promises) {
        let own = decision::application_instruction_lines(data, &step.id, now);
        if own.is_empty() {
            lines.extend(document_lines(|page| {
                page.add_note("Your step", &summary.application_step);
            }));
        }
        lines.extend(own);
        lines.extend(decision::enable_direct_writes_hint_line(data, &step.id));
    }
    lines
}

fn many_step_lines(draft: &DraftPlan) -> Vec<Line> {
    let mut lines = document_lines(|page| {
        page.add_blank_line();
        plan::add_effects(page, draft.plan.summary());
        plan::add_consequences(page, draft.plan.summary());
        plan::add_events_to_send(page, &draft.webhooks);
        plan::add_unwanted_events(page, &draft.webhooks);
    });
    let steps = draft.plan.steps();
    if !steps.iter().any(SavedPlanStep::retries_by_command) {
        lines.push(no_charge_line());
    }
    lines
}
