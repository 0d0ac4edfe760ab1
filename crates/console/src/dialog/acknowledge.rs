//! The dialog in which a finding is acknowledged.

use ratatui::layout::Rect;

use super::form::{FieldName, Form, LabelledField, TICKET_FIELD};
use crate::data::ConsoleData;
use crate::effect::Effect;
use crate::keys::field::TextInputField;
use crate::keys::keymap::{Command, PlanDialogCommand, RowCommand};
use crate::requests::UiRequests;
use crate::ui::widgets::panel::draw_dialog_box;
use crate::ui::{Canvas, Line, StyleRole};
use guard::acknowledgement::{self, FindingToAcknowledge};
use guard::action::RequestedAction;
use payments::time::Now;

const ACKNOWLEDGE_FORM_FIELDS: &[LabelledField] = &[
    (
        FieldName::Reason,
        "Reason (why it needs no further action):",
    ),
    TICKET_FIELD,
];

#[derive(Debug)]
pub struct AcknowledgeDialog {
    subject: FindingToAcknowledge,
    pub form: Form,
}

/// Returns the reason why no finding can be acknowledged now. Like adding a note, it requires `--act`, fresh data and
/// an operator's database user.
pub fn why_cannot_acknowledge(data: &ConsoleData, now: Now) -> Option<String> {
    data.action_planning_blocked_reason(RequestedAction::Note, now)
}

impl AcknowledgeDialog {
    pub fn new(subject: FindingToAcknowledge) -> Self {
        let mut form = Form::default();
        form.show_fields(ACKNOWLEDGE_FORM_FIELDS);
        Self { subject, form }
    }

    pub fn focused_field(&mut self) -> Option<&mut TextInputField> {
        self.form
            .focused_field_name()
            .map(|name| self.form.field_mut(name))
    }

    pub fn on_command(&mut self, data: &ConsoleData, command: Command, now: Now) -> UiRequests {
        match command {
            Command::Row(RowCommand::Back) => {
                return UiRequests::info_notice("Cancelled. Nothing was sent.", now)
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
        match acknowledgement::acknowledge_finding(
            &self.subject,
            &self.form.operator_input(),
            server,
            context,
        ) {
            Ok(checked) => {
                UiRequests::from(Effect::Acknowledge(Box::new(checked))).with_close_dialog_request()
            }
            Err(refused) => {
                self.form.apply_validation_result(Err(refused), context);
                UiRequests::none()
            }
        }
    }

    pub fn draw(&self, data: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect) {
        let title = Line::new(StyleRole::Heading, "Acknowledge a finding");
        let mut lines = vec![
            Line::plain(self.subject.description.clone()),
            Line::new(
                StyleRole::Dim,
                "This finding will no longer raise an alarm. No payment changes and no money \
                 moves.",
            ),
            Line::empty(),
        ];
        lines.extend(self.form.lines(&data.setup.context));
        draw_dialog_box(canvas, area, &title, StyleRole::Dialog, &lines, 0);
    }
}
