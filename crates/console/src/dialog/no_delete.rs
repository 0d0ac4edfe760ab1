//! The card that explains why nothing can be deleted, and what to do instead.
//!
//! The first attempt in a session shows the whole card. Later attempts show one line, and a second
//! press shows the card again. Del, D, x, Ctrl-k and commands such as `:delete` all lead here.

use ratatui::layout::Rect;

use crate::data::ConsoleData;
use crate::effect::Effect;
use crate::list::position_after_motion;
use crate::requests::{DialogToOpen, UiRequests};
use crate::ui::widgets::panel::draw_dialog_box;
use crate::ui::{Canvas, Line, StyleRole};
use controls::keymap::{AppCommand, Command, KeyBindingScope, RowCommand, key_label};
use guard::action::RequestedAction;
use payments::ids::RecordId;
use payments::time::Now;

/// The commands, such as `rm`, that open the dialog which explains why nothing can be deleted.
pub const DELETE_COMMANDS: &[&str] = &[
    "delete", "del", "rm", "remove", "drop", "purge", "kill", "truncate",
];

#[derive(Debug, Clone)]
pub struct DeleteRefusalDialog {
    /// The record under the cursor, if there is one.
    pub on: Option<RecordId>,
    pub from: usize,
}

impl DeleteRefusalDialog {
    pub(crate) fn on_command(
        &mut self,
        data: &ConsoleData,
        command: Command,
        now: Now,
    ) -> UiRequests {
        match (command, &self.on) {
            (Command::Ask(request), Some(id)) => DialogToOpen::Plan(request, id.clone()).into(),
            (Command::Ask(_), None) => UiRequests::info_notice(
                "Select a record first. Tabs 2 and 3 list the records.",
                now,
            )
            .with_close_dialog_request(),
            (Command::Row(RowCommand::Back), _) => DialogToOpen::Nothing.into(),
            (Command::App(AppCommand::Copy), on) => Effect::Copy(Line::join_as_plain_text(
                &delete_refusal_lines(data, on.as_ref()),
            ))
            .into(),
            (Command::Row(RowCommand::Move(motion)), _) => {
                self.from = position_after_motion(self.from, motion, 5, 20);
                UiRequests::none()
            }
            _ => UiRequests::none(),
        }
    }

    pub fn draw(&self, data: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect) {
        let title = Line::new(StyleRole::Heading, "Deleting is not possible here");
        draw_dialog_box(
            canvas,
            area,
            &title,
            StyleRole::Dialog,
            &delete_refusal_lines(data, self.on.as_ref()),
            self.from,
        );
    }
}

fn delete_refusal_lines(data: &ConsoleData, on: Option<&RecordId>) -> Vec<Line> {
    let what = on.map_or_else(
        || "You asked to delete.".to_owned(),
        |id| format!("You asked to delete {id}."),
    );
    let mut lines = vec![
        Line::plain(what).append_styled(
            StyleRole::Heading,
            " Nothing happened and nothing was sent.",
        ),
        Line::empty(),
        Line::new(StyleRole::Heading, "Why: ").append_plain(
            "the idempotency record prevents a second charge. Without it, the client's next \
             retry can charge the customer again.",
        ),
        Line::empty(),
        Line::plain("This console cannot delete, edit or force the state of a record. "),
    ];
    if let Some(server) = &data.server {
        lines.push(match server.excess_rights.value() {
            Some(excess) if excess.is_empty() => Line::plain(
                "Its database role has neither DELETE nor TRUNCATE (checked at startup).",
            ),
            Some(_) => Line::new(
                StyleRole::Caution,
                " ! Its database role has more privileges than it needs, but the console has \
                 no such command.",
            ),
            None => Line::new(
                StyleRole::Unknown,
                " ? It is NOT KNOWN whether this database user may delete records. The console has \
                 no delete command.",
            ),
        });
    }
    lines.push(Line::empty());
    lines.push(Line::new(StyleRole::Heading, "What you can do instead:"));
    for (request, says) in [
        (RequestedAction::LookUp, "find out what really happened"),
        (
            RequestedAction::Resume,
            "finish the payment from its last safe point",
        ),
        (RequestedAction::Note, "leave a note on the record"),
        (RequestedAction::Escalate, "ask a colleague to take over"),
    ] {
        let key = key_label(KeyBindingScope::NoDelete, Command::Ask(request));
        lines.push(
            Line::new(StyleRole::Key, format!(" {key}  "))
                .append_styled(StyleRole::Heading, format!("{:<23} ", request.title()))
                .append_plain(says),
        );
    }
    lines.push(Line::empty());
    lines.push(Line::new(
        StyleRole::Dim,
        "Only your service's retention job removes old records. See :retention",
    ));
    lines
}
