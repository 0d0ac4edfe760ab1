//! The dialog in which a finding is acknowledged.

use ratatui::layout::Rect;

use super::form::{Asked, FieldName, Form, TICKET};
use crate::effect::Effect;
use crate::keys::field::Field;
use crate::keys::keymap::{Command, GuardCommand, RowCommand};
use crate::out::Out;
use crate::ui::widgets::panel::dialog;
use crate::ui::{Canvas, Line, Role};
use crate::world::World;
use guard::acknowledgement::{self, Subject};
use guard::action::Request;
use payments::time::Now;

const FIELDS: &[Asked] = &[
    (
        FieldName::Reason,
        "Reason (why it needs no further action):",
    ),
    TICKET,
];

#[derive(Debug)]
pub struct AcknowledgeDialog {
    subject: Subject,
    pub form: Form,
}

/// Returns the reason why nothing can be acknowledged now. The requirements are those of a note:
/// `--act`, fresh data and an operator's database user.
pub fn why_not(world: &World, now: Now) -> Option<String> {
    world.why_no_plan(Request::Note, now)
}

impl AcknowledgeDialog {
    pub fn new(subject: Subject) -> Self {
        let mut form = Form::default();
        form.ask(FIELDS);
        Self { subject, form }
    }

    pub fn field(&mut self) -> Option<&mut Field> {
        self.form.focus().map(|name| self.form.field(name))
    }

    pub fn on_command(&mut self, world: &World, command: Command, now: Now) -> Out {
        match command {
            Command::Row(RowCommand::Back) => {
                return Out::info("Cancelled. Nothing was sent.", now).closing();
            }
            Command::Row(RowCommand::Enter) if self.form.focus() == Some(FieldName::Ticket) => {
                return self.send(world, now);
            }
            Command::Row(RowCommand::Enter) | Command::Guard(GuardCommand::NextField) => {
                self.form.next_field();
            }
            _ => {}
        }
        Out::none()
    }

    fn send(&mut self, world: &World, now: Now) -> Out {
        if let Some(why) = why_not(world, now) {
            return Out::caution(why, now);
        }
        let Some(facts) = &world.facts else {
            return Out::none();
        };
        let context = &world.setup.context;
        match acknowledgement::acknowledge(
            &self.subject,
            &self.form.operator_input(),
            facts,
            context,
        ) {
            Ok(checked) => Out::from(Effect::Acknowledge(Box::new(checked))).closing(),
            Err(refused) => {
                self.form.is_accepted(Err(refused), context);
                Out::none()
            }
        }
    }

    pub fn view(&self, world: &World, canvas: &mut Canvas<'_>, area: Rect) {
        let title = Line::new(Role::Heading, "Acknowledge a finding");
        let mut lines = vec![
            Line::plain(self.subject.description.clone()),
            Line::new(
                Role::Dim,
                "This finding will no longer raise an alarm. No payment changes and no money \
                 moves.",
            ),
            Line::empty(),
        ];
        lines.extend(self.form.lines(&world.setup.context));
        dialog(canvas, area, &title, Role::Dialog, &lines, 0);
    }
}
