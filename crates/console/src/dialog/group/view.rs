//! Draws the pages of a plan for many payments.

use super::{BulkDialogPurpose, BulkPlanDialog};
use crate::dialog::setup_notes;
use crate::dialog::steps::{DialogPhase, DialogWizardState, StopRequest, labelled_row};
use crate::texts::WILL_NOT_HAPPEN_HEADING;
use crate::ui::{Line, StyleRole};
use crate::world::{ApproverConsoleAvailability, ConsoleData};
use guard::saved_plan::{
    ApprovalReview, ApprovalVerdict, PlanId, PlanStepStatus, PlanSummary, SavedPlan, Subtotal,
};
use payments::time::{Now, format_duration, format_time_of_day, time_until};

/// The maximum number of problems that are listed. Further problems are only counted.
const MAX_PROBLEMS_LISTED: usize = 50;

impl BulkPlanDialog {
    /// Returns the dialog's title, the style of its frame, and the names of its steps.
    pub(in crate::dialog) fn outline(&self) -> (String, StyleRole, &'static [&'static str]) {
        let (title, names): (String, &[&str]) = match &self.job {
            BulkDialogPurpose::Finish { .. } if self.needs_approval() => (
                "Resume payments".to_owned(),
                &["Plan", "Reason", "Type to confirm", "Approval", "Result"],
            ),
            BulkDialogPurpose::Finish { .. } => (
                "Resume payments".to_owned(),
                &["Plan", "Reason", "Type to confirm", "Result"],
            ),
            BulkDialogPurpose::Decide {
                id,
                verdict: ApprovalVerdict::Approve,
                ..
            } => (
                format!("Approve plan {id}"),
                &["Request", "Type to confirm", "Result"],
            ),
            BulkDialogPurpose::Decide {
                id,
                verdict: ApprovalVerdict::Refuse,
                ..
            } => (
                format!("Refuse plan {id}"),
                &["Request", "Reason", "Result"],
            ),
            BulkDialogPurpose::Decide {
                id,
                verdict: ApprovalVerdict::Withdraw,
                ..
            } => (
                format!("Withdraw plan {id}"),
                &["Request", "Reason", "Result"],
            ),
        };
        (format!("{title} ·"), StyleRole::Dialog, names)
    }

    pub(in crate::dialog) fn page(
        &self,
        steps: &DialogWizardState,
        world: &ConsoleData,
        now: Now,
    ) -> Vec<Line> {
        match (&steps.phase, &self.job, &self.phrase) {
            (DialogPhase::Preparing, BulkDialogPurpose::Finish { .. }, _) => vec![
                Line::plain("Asking the provider about each payment."),
                Line::new(StyleRole::Info, self.progress.to_string()),
                Line::new(StyleRole::Dim, "No payment is changed. Esc cancels."),
            ],
            (DialogPhase::Preparing, BulkDialogPurpose::Decide { .. }, _) => {
                vec![Line::plain("Reading the approval requests.")]
            }
            (
                DialogPhase::Plan,
                BulkDialogPurpose::Finish {
                    plan: Some(plan),
                    gaps,
                    ..
                },
                _,
            ) => [
                bulk_plan_page_lines(plan, gaps, now),
                setup_notes::configuration_caveat_lines(world),
            ]
            .concat(),
            (
                DialogPhase::Plan,
                BulkDialogPurpose::Decide {
                    id,
                    review: Some(review),
                    ..
                },
                _,
            ) => [
                approval_review_page_lines(id, review),
                setup_notes::configuration_caveat_lines(world),
            ]
            .concat(),
            (DialogPhase::Reason, ..) => {
                [self.totals_lines(), steps.form.lines(&world.setup.context)].concat()
            }
            (DialogPhase::Phrase, _, Some(phrase)) => {
                let does = if self.is_approval_review() {
                    "approves"
                } else if self.needs_approval() {
                    "asks an approver for"
                } else {
                    "starts"
                };
                let shown = Line::new(StyleRole::Phrase, format!("   {}", phrase.display_text()));
                let asks = "To confirm, type this line:";
                [
                    self.totals_lines(),
                    steps
                        .confirmation_prompt_lines(asks, (phrase, shown), does, now)
                        .into(),
                ]
                .concat()
            }
            (DialogPhase::Acting, ..) => self.progress_page(steps.wish),
            (DialogPhase::Awaiting, ..) => self.awaiting_approval_page(world),
            (DialogPhase::Result, ..) => self.result_page(world),
            _ => Vec::new(),
        }
    }

    /// Returns the lines with the plan's totals, which are shown above a form.
    fn totals_lines(&self) -> Vec<Line> {
        let subtotals = match &self.job {
            BulkDialogPurpose::Finish { plan, .. } => {
                plan.as_ref().map(|plan| plan.summary().planned.clone())
            }
            BulkDialogPurpose::Decide { review, .. } => {
                review.as_ref().map(ApprovalReview::subtotals)
            }
        };
        let mut lines = subtotal_lines(&subtotals.unwrap_or_default());
        lines.push(Line::empty());
        lines
    }

    /// Returns the line that the operator sends to an approver.
    pub(super) fn message_for_approver(&self, world: &ConsoleData) -> Option<String> {
        let (awaiting, plan) = (self.awaiting.as_ref()?, self.plan()?);
        let (count, money) = plan.summary().planned_count_and_amount();
        let payments = if count == 1 { "payment" } else { "payments" };
        Some(format!(
            "Please approve my plan to resume {count} {payments} ({money}) on {}, {}. Open \
             `unstuck --act` and press Enter, or run `unstuck resume --approve {} --act`.",
            world.setup.context.environment.name,
            awaiting.input.ticket.trim(),
            awaiting.id
        ))
    }

    fn awaiting_approval_page(&self, world: &ConsoleData) -> Vec<Line> {
        let Some((awaiting, message)) =
            self.awaiting.as_ref().zip(self.message_for_approver(world))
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
            Line::plain("Leave this console open. The run starts when the approval arrives."),
        ];
        if matches!(world.setup.second, ApproverConsoleAvailability::Free(_)) {
            let practice =
                " i Practising alone? Press q, and type :second to open the approver's console.";
            lines.push(Line::new(StyleRole::Info, practice));
        }
        lines
    }

    fn progress_banner_label(&self) -> &'static str {
        match &self.job {
            BulkDialogPurpose::Finish { .. } if self.is_only_requesting_approval() => {
                " SENDING THE REQUEST "
            }
            BulkDialogPurpose::Decide {
                verdict: ApprovalVerdict::Approve,
                ..
            } => " APPROVING ",
            BulkDialogPurpose::Finish { .. } | BulkDialogPurpose::Decide { .. } => " RUNNING ",
        }
    }

    fn progress_page(&self, wish: StopRequest) -> Vec<Line> {
        let note = match wish {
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
        let bar = Line::new(StyleRole::Write, self.progress_banner_label())
            .append_plain(format!("  {}", self.progress));
        let has_problems = self
            .counts_by_status()
            .keys()
            .any(|status| status.needs_attention());
        let tally = self
            .status_count_lines()
            .into_iter()
            .filter(|_| has_problems);
        let start = (self.progress.done == 0)
            .then(|| Line::plain("The rows and their charges are read again first."));
        let lines = std::iter::once(bar).chain(start).chain([note]);
        lines.chain(tally).collect()
    }

    fn status_count_lines(&self) -> Vec<Line> {
        let counts = self.counts_by_status().into_iter();
        counts
            .map(|(status, count)| {
                Line::new(StyleRole::Heading, format!("{count:>6}  "))
                    .append_styled(status_style_role(status), status.label())
            })
            .collect()
    }

    fn result_page(&self, world: &ConsoleData) -> Vec<Line> {
        let counts = self.counts_by_status();
        let is_complete = self.results.len() == self.progress.all;
        let mut lines = vec![match &self.failure {
            Some(why) => Line::new(
                StyleRole::Unknown,
                format!(" ? The run ended early: {why} The audit log (tab 8) shows what was done."),
            ),
            None if is_complete && counts.keys().eq([&PlanStepStatus::Done]) => {
                Line::new(StyleRole::Good, "ok DONE. ")
                    .append_plain("Every payment was changed and then verified.")
            }
            None if is_complete && counts.keys().eq([&PlanStepStatus::Approved]) => {
                Line::new(StyleRole::Good, "ok APPROVED. ")
                    .append_plain("You have nothing more to do.")
            }
            None if counts.contains_key(&PlanStepStatus::Withdrawn) => {
                Line::new(StyleRole::Heading, "The request is withdrawn.")
            }
            None if is_complete && !counts.contains_key(&PlanStepStatus::NotAttempted) => {
                Line::new(StyleRole::Heading, "The run has ended.")
            }
            None => Line::new(
                StyleRole::Caution,
                " ! The run stopped. Press n to continue with the rest.",
            ),
        }];
        lines.extend(self.status_count_lines());
        let next = if counts.contains_key(&PlanStepStatus::Approved) && self.is_approval_review() {
            Some("The run starts by itself in the console of the plan's author.")
        } else if counts.contains_key(&PlanStepStatus::Done) {
            Some("Press e to write the incident report, or Enter to see what is left.")
        } else {
            None
        };
        lines.extend(next.map(|next| Line::new(StyleRole::Info, format!(" i {next}"))));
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
                world.payment_display_label(&report.id),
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

fn status_style_role(status: PlanStepStatus) -> StyleRole {
    match status {
        PlanStepStatus::Done | PlanStepStatus::Approved => StyleRole::Good,
        PlanStepStatus::WaitingForService
        | PlanStepStatus::AwaitingApproval
        | PlanStepStatus::Refused
        | PlanStepStatus::Withdrawn => StyleRole::Info,
        PlanStepStatus::Skipped | PlanStepStatus::NotAttempted => StyleRole::Caution,
        PlanStepStatus::CommandFailed | PlanStepStatus::Contradicted => StyleRole::Critical,
        PlanStepStatus::NotKnown => StyleRole::Unknown,
    }
}

fn subtotal_lines(subtotals: &[Subtotal]) -> Vec<Line> {
    subtotals
        .iter()
        .map(|subtotal| Line::new(StyleRole::Heading, subtotal.table_row()))
        .collect()
}

/// Returns one line for each sentence, up to `MAX_PROBLEMS_LISTED`, and then a line that counts the rest.
fn truncated_list_lines(sentences: &[String], role: StyleRole) -> Vec<Line> {
    let mut lines: Vec<Line> = sentences
        .iter()
        .take(MAX_PROBLEMS_LISTED)
        .map(|sentence| Line::new(role, format!("   {sentence}")))
        .collect();
    if sentences.len() > MAX_PROBLEMS_LISTED {
        lines.push(Line::new(
            StyleRole::Dim,
            format!("   and {} more", sentences.len() - MAX_PROBLEMS_LISTED),
        ));
    }
    lines
}

fn excluded_payment_total_lines(summary: &PlanSummary) -> Vec<Line> {
    let heading = summary
        .exceptions
        .first()
        .map(|_| Line::new(StyleRole::Caution, "NOT PART OF THE PLAN"));
    let rows = summary
        .exceptions
        .iter()
        .map(|subtotal| Line::plain(subtotal.table_row()));
    heading.into_iter().chain(rows).collect()
}

fn exclusion_reason_lines(summary: &PlanSummary) -> Vec<Line> {
    let examples: Vec<String> = summary
        .exceptions
        .iter()
        .flat_map(|subtotal| subtotal.examples.clone())
        .collect();
    if examples.is_empty() {
        return Vec::new();
    }
    [
        vec![
            Line::empty(),
            Line::new(StyleRole::Heading, "WHY SOME ARE LEFT OUT"),
        ],
        truncated_list_lines(&examples, StyleRole::Dim),
    ]
    .concat()
}

fn approval_reason_lines(reasons: &[String]) -> impl Iterator<Item = Line> {
    reasons
        .iter()
        .map(|why| labelled_row("NEEDS APPROVAL", why))
}

fn correction_lines(corrections: &[String]) -> impl Iterator<Item = Line> {
    corrections
        .iter()
        .map(|what| labelled_row("CORRECTION", what))
}

fn bulk_plan_page_lines(plan: &SavedPlan, gaps: &[String], now: Now) -> Vec<Line> {
    let summary = plan.summary();
    let mut lines = vec![if plan.steps().is_empty() {
        Line::new(
            StyleRole::Caution,
            " ! None of these payments can be marked as paid or as failed now.",
        )
    } else {
        Line::new(StyleRole::Heading, "WHAT WILL HAPPEN").append_styled(
            StyleRole::Dim,
            format!(
                "   start within {}",
                format_duration(time_until(plan.expires_at(), now.0))
            ),
        )
    }];
    lines.extend(subtotal_lines(&summary.planned));
    lines.extend(excluded_payment_total_lines(summary));
    if !gaps.is_empty() {
        lines.push(Line::new(
            StyleRole::Unknown,
            format!(
                " ? {} could not be read or looked up. See below.",
                gaps.len()
            ),
        ));
    }
    if !plan.steps().is_empty() {
        lines.push(Line::empty());
        lines.extend(correction_lines(&summary.corrections));
        lines.extend(approval_reason_lines(&summary.reasons_for_approval));
        lines.extend(summary.command.iter().map(|command| {
            labelled_row(
                "YOUR COMMAND",
                format!("runs for each, starting with: {command}"),
            )
        }));
        let steps = summary.application_step.iter();
        lines.extend(
            steps.map(|step| {
                labelled_row("YOUR STEP", format!("is needed for each, as for {step}"))
            }),
        );
        let retries = summary.retries.iter();
        lines.extend(retries.map(|retry| labelled_row("THE CLIENT'S RETRY", retry)));
        lines.extend([
            labelled_row(
                "EACH PAYMENT",
                "is looked up again, locked, logged and verified",
            ),
            labelled_row("THE FIRST", "runs alone and is checked against the rules"),
            labelled_row(
                "THE RUN STOPS ON",
                "a change that cannot be verified, or Esc",
            ),
            labelled_row(
                WILL_NOT_HAPPEN_HEADING,
                "no charge, no refund, nothing deleted",
            ),
            labelled_row(
                "CANNOT BE UNDONE",
                "a resumed payment stays as it is marked",
            ),
        ]);
    }
    lines.extend(exclusion_reason_lines(summary));
    lines.extend(truncated_list_lines(gaps, StyleRole::Unknown));
    lines
}

fn approval_review_page_lines(id: &PlanId, review: &ApprovalReview) -> Vec<Line> {
    let Some(first) = review.requests.first() else {
        return vec![Line::plain(
            "This plan has no approval requests from the last day.",
        )];
    };
    let mut lines = vec![
        labelled_row(
            "REQUESTED BY",
            format!(
                "{} (database role {}), ticket {}",
                first.operator,
                first.session_user,
                first.ticket.as_deref().unwrap_or("none")
            ),
        ),
        labelled_row("REASON", id.strip_from_reason(&first.reason)),
    ];
    lines.extend(approval_reason_lines(&review.reasons_for_approval()));
    lines.push(Line::empty());
    if let Some(missing) = review.unsent_approval_request_count() {
        let text = format!(" ! {missing} payments of this plan have no request yet.");
        lines.push(Line::new(StyleRole::Caution, text));
    }
    if review.waiting_requests().next().is_some() {
        lines.push(
            Line::new(StyleRole::Heading, "WHAT WILL HAPPEN").append_styled(
                StyleRole::Dim,
                "   approving reads each charge at the provider again",
            ),
        );
        lines.extend(subtotal_lines(&review.subtotals()));
        lines.extend(correction_lines(&review.corrections()));
    } else {
        lines.push(labelled_row(
            "STATE",
            format!("nothing is waiting; {}", first.outcome_text()),
        ));
    }
    lines.extend(review.first_planned_command().map(|command| {
        labelled_row(
            "A COMMAND",
            format!("runs for each, starting with: {command}"),
        )
    }));
    if let Some(stated) = review.requester_summary() {
        if stated.planned != review.subtotals() {
            lines.push(
                Line::new(StyleRole::Heading, "THE WHOLE PLAN")
                    .append_styled(StyleRole::Dim, "   as its author saw it"),
            );
            let planned = stated.planned.iter();
            lines.extend(planned.map(|subtotal| Line::plain(subtotal.table_row())));
        }
        lines.extend(excluded_payment_total_lines(stated));
        lines.extend(exclusion_reason_lines(stated));
    }
    lines
}
