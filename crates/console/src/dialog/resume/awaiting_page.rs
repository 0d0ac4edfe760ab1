//! The page on which the operator waits for an approver.

use super::{ResumeDialog, Selection};
use crate::data::{ApproverConsoleAvailability, ConsoleData};
use crate::effect::ReviewSubject;
use crate::ui::{Line, StyleRole};
use guard::saved_plan::PlanStepStatus;
use payments::time::format_time_of_day;

impl ResumeDialog {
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
                let step = attempt.step.kind().label();
                format!("{step} ({count} payments, {money})")
            }
            None => format!("resume {count} payments ({money})"),
        };
        let id = match &awaiting.subject {
            ReviewSubject::Plan(id) => id.to_string(),
            ReviewSubject::Request(_, number) => number.to_string(),
        };
        Some(format!(
            "Please approve my plan to {what} on {}, {}. Open `unstuck --act` and press Enter, or read it \
             with `unstuck resume --approve {id}`.",
            data.setup.context.environment.name,
            awaiting.input.ticket.trim(),
        ))
    }

    pub(in crate::dialog) fn awaiting_page(&self, data: &ConsoleData) -> Vec<Line> {
        let Some((awaiting, message)) = self.awaiting.as_ref().zip(self.message_for_approver(data))
        else {
            return Vec::new();
        };
        let approver = awaiting
            .unused_granted_approvals()
            .find_map(|request| request.decided_by.as_ref());
        let until = awaiting
            .approval_requests()
            .map(|request| request.expires_at)
            .min();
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

    pub(in crate::dialog) fn break_glass_line(&self) -> Option<Line> {
        let from = self.named().and(self.waiting_request())?.break_glass_from?;
        let text = format!(
            "   In an incident, break-glass (b) is possible from {}.",
            format_time_of_day(from)
        );
        Some(Line::new(StyleRole::Dim, text))
    }

    /// Names the approval that ends first, which says how long there is time to start.
    pub(in crate::dialog) fn approval_line(&self) -> Option<Line> {
        let approvals = self.awaiting.as_ref()?.unused_granted_approvals();
        let first = approvals.min_by_key(|approval| approval.act_until)?;
        let text = format!("{} was {}.", first.number, first.outcome_text());
        Some(Line::new(StyleRole::Good, "ok APPROVED. ").append_plain(text))
    }
}
