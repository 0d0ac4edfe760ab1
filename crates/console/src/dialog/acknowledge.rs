//! The dialog in which a finding is acknowledged.

use ratatui::layout::Rect;

use super::form::{FieldName, Form, LabelledField, TICKET_FIELD};
use crate::data::ConsoleData;
use crate::effect::Effect;
use crate::keys::field::TextInputField;
use crate::notice::NoticeTopic;
use crate::requests::UiRequests;
use crate::ui::widgets::panel::draw_dialog_box;
use crate::ui::{Canvas, Line, StyleRole};
use controls::keymap::{Command, PlanDialogCommand, RowCommand};
use guard::acknowledgement::{self, FindingToAcknowledge};
use guard::action::RequestedAction;
use payments::ids::RecordId;
use payments::time::Now;
use reconcile::LiveReconciliationStatus;
use reconcile::rule::{LEAK_RULE_ID, LOOK_ALIKE_RULE_ID, MONEY_RULE_IDS, Severity};

const ACKNOWLEDGE_FORM_FIELDS: &[LabelledField] = &[
    (
        FieldName::Reason,
        "Reason (why it needs no further action):",
    ),
    TICKET_FIELD,
];

const LEAK_FORM_FIELDS: &[LabelledField] = &[
    (FieldName::Reason, "Reason (who has taken the leak on):"),
    TICKET_FIELD,
];

/// The most violations that one dialog acknowledges, and how many of them it quotes.
const MAX_SUBJECTS: usize = 200;
const QUOTED_SUBJECTS: usize = 3;

#[derive(Debug)]
pub struct AcknowledgeDialog {
    subjects: Vec<FindingToAcknowledge>,
    pub form: Form,
}

/// Returns the reason why no finding can be acknowledged now. Like adding a note, it requires `--act`, fresh data and
/// an operator's database user.
pub(crate) fn why_cannot_acknowledge(data: &ConsoleData, now: Now) -> Option<String> {
    data.action_planning_blocked_reason(RequestedAction::Note, now)
}

/// Returns the violations of the first rule that keeps the report open although the providers agree with every
/// payment. One fault leaves many such rows, so they share a reason. A rule about money is acknowledged row by row.
pub(crate) fn leftover_violations(data: &ConsoleData) -> Vec<FindingToAcknowledge> {
    let Some((snapshot, assessment)) = data.snapshot_with_alarms() else {
        return Vec::new();
    };
    let is_agreed = snapshot.live.iter().all(|summary| {
        summary.status == LiveReconciliationStatus::Compared && summary.findings.is_empty()
    });
    if snapshot.live.is_empty() || !is_agreed || assessment.waiting.is_some() {
        return Vec::new();
    }
    let mut rules = snapshot.rules.iter().filter(|report| {
        report.rule.severity != Severity::Unclear
            && report.rule.id != LOOK_ALIKE_RULE_ID
            && !report.violations().is_empty()
            && !MONEY_RULE_IDS.contains(&report.rule.id.as_str())
    });
    let Some(report) = rules.next() else {
        return Vec::new();
    };
    let violations = report.violations().iter();
    violations
        .filter_map(|violation| FindingToAcknowledge::for_violation(&report.rule.id, violation))
        .take(MAX_SUBJECTS)
        .collect()
}

/// Returns the finding of a purchase that has only a charge, and no row that a resume could change.
pub(crate) fn rowless_finding(data: &ConsoleData, id: &RecordId) -> Option<FindingToAcknowledge> {
    data.findings_of_unlisted(id)?
        .all()
        .find(|finding| finding.record.is_none() && finding.operation() == *id)
        .map(FindingToAcknowledge::from)
}

/// Whether a subject is a leak between tenants. No change of a row ends that, so it has to be escalated first.
pub(crate) fn has_leak(subjects: &[FindingToAcknowledge]) -> bool {
    let prefix = format!("{LEAK_RULE_ID}:");
    (subjects.iter()).any(|subject| subject.key.as_str().starts_with(&prefix))
}

impl AcknowledgeDialog {
    pub fn new(subjects: Vec<FindingToAcknowledge>) -> Self {
        let mut form = Form::default();
        form.show_fields(if has_leak(&subjects) {
            LEAK_FORM_FIELDS
        } else {
            ACKNOWLEDGE_FORM_FIELDS
        });
        Self { subjects, form }
    }

    pub(crate) fn focused_field(&mut self) -> Option<&mut TextInputField> {
        self.form
            .focused_field_name()
            .map(|name| self.form.field_mut(name))
    }

    pub(crate) fn on_command(
        &mut self,
        data: &ConsoleData,
        command: Command,
        now: Now,
    ) -> UiRequests {
        match command {
            Command::Row(RowCommand::Back) => {
                return UiRequests::info_notice("Cancelled. Nothing was sent.", now)
                    .with_notice_topic(NoticeTopic::Cancelled)
                    .with_close_dialog_request();
            }
            Command::Row(RowCommand::Enter)
                if self.form.focused_field_name() == Some(FieldName::Ticket) =>
            {
                return self.submit_acknowledgement(data, now);
            }
            Command::Row(RowCommand::Enter) | Command::Guard(PlanDialogCommand::NextField) => {
                self.form.focus_next_field();
            }
            _ => {}
        }
        UiRequests::none()
    }

    fn submit_acknowledgement(&mut self, data: &ConsoleData, now: Now) -> UiRequests {
        if let Some(why) = why_cannot_acknowledge(data, now) {
            return UiRequests::show_caution_notice(why, now);
        }
        let Some(server) = &data.server else {
            return UiRequests::none();
        };
        let context = &data.setup.context;
        let input = self.form.operator_input();
        let checked = self
            .subjects
            .iter()
            .map(|subject| acknowledgement::acknowledge_finding(subject, &input, server, context));
        match checked.collect() {
            Ok(checked) => {
                UiRequests::from(Effect::Acknowledge(checked)).with_close_dialog_request()
            }
            Err(refused) => {
                self.form.apply_validation_result(Err(refused), context);
                UiRequests::none()
            }
        }
    }

    pub fn draw(&self, data: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect) {
        let (title, effect) = match self.subjects.len() {
            1 => (
                "Acknowledge a finding".to_owned(),
                "This finding will no longer raise an alarm.",
            ),
            count => (
                format!("Acknowledge {count} violations"),
                "Each is logged and will no longer raise an alarm. A new one will.",
            ),
        };
        let title = Line::new(StyleRole::Heading, title);
        let quoted = self.subjects.iter().take(QUOTED_SUBJECTS);
        let mut lines: Vec<Line> = quoted
            .map(|subject| Line::plain(subject.description.clone()))
            .collect();
        if let more @ 1.. = self.subjects.len().saturating_sub(QUOTED_SUBJECTS) {
            lines.push(Line::plain(format!("Tab 5 lists the other {more}.")));
        }
        if has_leak(&self.subjects) {
            let first = "Escalate this data leak to the service's team first.";
            lines.push(Line::new(StyleRole::Critical, first));
        }
        lines.push(Line::new(
            StyleRole::Dim,
            format!("{effect} No payment changes and no money moves."),
        ));
        lines.push(Line::empty());
        lines.extend(self.form.lines(&data.setup.context));
        draw_dialog_box(canvas, area, &title, StyleRole::Dialog, &lines, 0);
    }
}
