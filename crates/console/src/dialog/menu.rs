//! The action menu for one record or for the marked records.
//!
//! Unavailable actions stay visible, with the reason. A key opens a plan and never runs an action
//! directly.

use std::collections::BTreeMap;

use ratatui::layout::Rect;

use crate::data::ConsoleData;
use crate::data::marks::{MarkedRecord, MarkedRecordState};
use crate::list::position_after_motion;
use crate::requests::{DialogToOpen, RecordSelectionChange, UiRequests};
use crate::screen::record::next_step;
use crate::texts::NOTHING_SENT_NOTICE;
use crate::ui::document_lines;
use crate::ui::widgets::panel::draw_dialog_box;
use crate::ui::widgets::table::selection_marker;
use crate::ui::{Canvas, Line, StyleRole};
use controls::keymap::{AppCommand, Command, KeyBindingScope, RowCommand, key_label};
use guard::action::{RequestedAction, recovery_step_title};
use guard::approval::ApprovalRequirement;
use guard::plan::plan_requested_action;
use payments::evidence::Statement;
use payments::ids::RecordId;
use payments::next_step::NextStep;
use payments::record::Record;
use payments::recovery::RecoveryStep;
use payments::terms::OperatorHoldKind;
use payments::time::Now;

/// An entry that follows the actions, for a payment that needs a statement.
struct StatementEntry {
    command: Command,
    title: &'static str,
    does: &'static str,
}

const STATEMENT_ENTRIES: [StatementEntry; 2] = [
    StatementEntry {
        command: Command::StateCharge,
        title: "State its charge",
        does: "the one in the provider's portal; needs approval",
    },
    StatementEntry {
        command: Command::StateNoCharge,
        title: "State that there is none",
        does: "as the provider confirms; needs approval",
    },
];

#[derive(Debug, Clone)]
pub struct ActionMenu {
    /// The record that the menu acts on, or `None` if it acts on the marked records.
    pub id: Option<RecordId>,
    /// The index of the menu entry under the cursor.
    pub at: usize,
}

impl ActionMenu {
    fn listed_actions(&self, data: &ConsoleData) -> Vec<RequestedAction> {
        let was_retry_requested = |id| {
            data.records
                .get(id)
                .is_some_and(|record| !record.resumes.is_empty())
        };
        let is_listed = |request: &RequestedAction| match &self.id {
            Some(id) => *request != RequestedAction::Withdraw || was_retry_requested(id),
            None => matches!(
                request,
                RequestedAction::LookUp | RequestedAction::Resume | RequestedAction::Escalate
            ),
        };
        RequestedAction::ALL
            .iter()
            .copied()
            .filter(is_listed)
            .collect()
    }

    fn listed_statements(&self, data: &ConsoleData, now: Now) -> &'static [StatementEntry] {
        let Some(id) = &self.id else {
            return &[];
        };
        let is_stated = |record: &Record| {
            let known = data.standing(record);
            known.is_some_and(|known| known.next == NextStep::State)
                || data
                    .desk()
                    .is_some_and(|desk| desk.can_only_be_stated(record))
        };
        let advice = data.advice(id, now);
        let history = data.records.get(id);
        if advice.is_some_and(|advice| advice.step == NextStep::State)
            || data.row_of(id).is_some_and(is_stated)
            || history.is_some_and(|history| history.detail.is_failed_on_statement())
        {
            return &STATEMENT_ENTRIES;
        }
        &[]
    }

    pub(crate) fn on_command(
        &mut self,
        data: &ConsoleData,
        command: Command,
        now: Now,
    ) -> UiRequests {
        let actions = self.listed_actions(data).into_iter().map(Command::Ask);
        let statements = self.listed_statements(data, now).iter();
        let entries: Vec<Command> = actions
            .chain(statements.map(|entry| entry.command))
            .collect();
        match (command, self.id.clone()) {
            (Command::Row(RowCommand::Move(motion)), _) => {
                self.at =
                    position_after_motion(self.at, motion, 5, entries.len().saturating_sub(1));
                UiRequests::none()
            }
            (Command::Row(RowCommand::Enter), _) if let Some(entry) = entries.get(self.at) => {
                self.on_command(data, *entry, now)
            }
            (Command::StateCharge, Some(id)) => DialogToOpen::Statement(vec![id]).into(),
            (Command::StateNoCharge, Some(id)) => {
                DialogToOpen::Stated(BTreeMap::from([(id, Statement::NoCharge)])).into()
            }
            (Command::Ask(request), Some(id)) => DialogToOpen::Plan(request, id).into(),
            (Command::Ask(RequestedAction::LookUp), None) => {
                DialogToOpen::LookUp(data.marks.ids()).into()
            }
            (Command::Ask(RequestedAction::Resume), None) => {
                DialogToOpen::Group(data.marks.ids()).into()
            }
            (Command::Ask(RequestedAction::Escalate), None) => {
                DialogToOpen::Escalate(data.marks.ids()).into()
            }
            (Command::Row(RowCommand::Unmark), _) => UiRequests {
                mark: Some(RecordSelectionChange::Clear),
                ..UiRequests::none()
            }
            .with_close_dialog_request(),
            (Command::Row(RowCommand::Back), _) => DialogToOpen::Nothing.into(),
            (Command::App(AppCommand::NoDelete), _) => DialogToOpen::NoDelete.into(),
            _ => UiRequests::none(),
        }
    }

    pub(crate) fn draw_menu(
        &self,
        data: &ConsoleData,
        canvas: &mut Canvas<'_>,
        area: Rect,
        now: Now,
    ) {
        let (whose, mut lines) = if let Some(id) = &self.id {
            let head = Line::new(StyleRole::Dim, "   RECORD  ").append_plain(id.to_string());
            let next = document_lines(|page| next_step(data, id, now).add_to(page));
            (data.payment_display_label(id), [vec![head], next].concat())
        } else {
            let head = Line::new(StyleRole::Dim, "   MARKED  ")
                .append_styled(StyleRole::Heading, data.marks.count_and_total_label());
            let changed = data
                .marks
                .describe_changed_records(&data.latest_poll)
                .into_iter();
            let changed = changed.map(|message| {
                Line::new(
                    StyleRole::Caution,
                    format!(" ! {message}. A plan reads every record again."),
                )
            });
            (
                format!("the {} MARKED", data.marks.len()),
                std::iter::once(head).chain(changed).collect(),
            )
        };
        lines.push(Line::empty());
        lines.extend(self.action_list_lines(data, now));
        lines.push(Line::empty());
        let never = Line::new(
            StyleRole::Dim,
            " -  Deleting, editing an amount, setting a state by hand: ",
        );
        lines.push(never.append_styled(StyleRole::Heading, "not possible."));
        let del = key_label(KeyBindingScope::Menu, Command::App(AppCommand::NoDelete));
        lines.push(
            Line::plain("    Press ")
                .append_styled(StyleRole::Key, del)
                .append_plain(" to see why, and what to do instead."),
        );
        lines.extend([
            Line::empty(),
            Line::new(
                StyleRole::Dim,
                format!("{NOTHING_SENT_NOTICE}. Esc closes this menu."),
            ),
        ]);
        if self.id.is_none() {
            lines.push(Line::plain(
                "For other actions, close this menu, open one record and press a. Marked:",
            ));
            lines.extend(data.marks.iter().map(|one| marked_record_line(data, one)));
        }
        let title = format!(
            "Actions for {whose} ({})",
            data.setup.context.environment.banner_text()
        );
        draw_dialog_box(
            canvas,
            area,
            &Line::new(StyleRole::Heading, title),
            StyleRole::Dialog,
            &lines,
            self.at * 2,
        );
    }

    fn action_list_lines(&self, data: &ConsoleData, now: Now) -> Vec<Line> {
        let (mut lines, mut off, mut off_because, mut message) =
            (Vec::new(), Vec::new(), None, None);
        for (place, request) in self.listed_actions(data).into_iter().enumerate() {
            let key = key_label(KeyBindingScope::Menu, Command::Ask(request));
            let title = match &self.id {
                Some(id) => data.action_title(id, request),
                None if request == RequestedAction::LookUp => "Look up every marked record",
                None if request == RequestedAction::Escalate => "Escalate marked records",
                None => "Resume marked records",
            };
            let line = selection_marker(place == self.at)
                .append_styled(StyleRole::Key, format!("{key}  "))
                .append_styled(StyleRole::Heading, title);
            match (
                data.action_planning_blocked_reason(request, now),
                self.describe_action(data, request, now),
            ) {
                // The reason applies to all actions, so it is shown once, below the list.
                (Some(why), _) => {
                    off.push(key);
                    off_because = Some(why);
                    lines.push(line.append_styled(StyleRole::Caution, "  off"));
                }
                (None, Ok(does)) => lines.push(line.append_plain(format!("  {does}"))),
                (None, Err(why)) => {
                    let because = if message.as_ref() == Some(&why) {
                        "same as above."
                    } else {
                        &why
                    };
                    lines.push(line.append_styled(StyleRole::Caution, "  not possible now"));
                    lines.push(Line::new(
                        StyleRole::Dim,
                        format!("      because: {because}"),
                    ));
                    message = Some(why);
                }
            }
        }
        let places = self.listed_actions(data).len()..;
        for (place, entry) in places.zip(self.listed_statements(data, now)) {
            let key = key_label(KeyBindingScope::Menu, entry.command);
            lines.push(
                selection_marker(place == self.at)
                    .append_styled(StyleRole::Key, format!("{key}  "))
                    .append_styled(StyleRole::Heading, entry.title)
                    .append_plain(format!("  {}", entry.does)),
            );
        }
        lines.extend(off_because.map(|why| {
            Line::new(
                StyleRole::Caution,
                format!(" ! Turned off ({}): ", off.join(", ")),
            )
            .append_plain(why)
        }));
        lines
    }

    /// Describes what an operator's action would do, or why the safety checks would refuse it.
    fn describe_action(
        &self,
        data: &ConsoleData,
        request: RequestedAction,
        now: Now,
    ) -> Result<String, String> {
        let hold_of = |id: &RecordId| Some(data.records.get(id)?.detail.mapping.hold);
        let does = match (request, &self.id) {
            (RequestedAction::LookUp, None) => "no charge, no change of state.",
            (RequestedAction::Escalate, None) => "one owner and one note for all of them.",
            (_, None) => "one plan marks them as paid or failed. No new charge.",
            (RequestedAction::Resume, Some(id)) if depends_on_new_look_up(data, id, now) => {
                return Ok("asks the provider, then shows the plan.".to_owned());
            }
            (RequestedAction::Resume, Some(id))
                if let Some(step) = data.next_recovery_step(id, now) =>
            {
                recovery_step_title(&step)
            }
            (RequestedAction::Hold, Some(id)) if hold_of(id) != Some(OperatorHoldKind::Lease) => {
                match hold_of(id) {
                    Some(_) => "advisory: blocks other operators, but not your workers.",
                    None => "blocks other operators for a while.",
                }
            }
            (RequestedAction::Release, Some(id))
                if hold_of(id) != Some(OperatorHoldKind::Lease) =>
            {
                "lets other operators act again."
            }
            (RequestedAction::Withdraw, Some(id)) if data.has_decision(id) => {
                "your service can no longer carry it out."
            }
            (_, Some(_)) => request.menu_description(),
        };
        let record = self.id.as_ref().and_then(|id| data.records.get(id));
        match record.map(|record| plan_requested_action(request, record, &data.setup.context, now))
        {
            Some(Err(refused)) => Err(refused.to_string()),
            Some(Ok(plan)) if *plan.approval_requirement() != ApprovalRequirement::No => {
                Ok(format!("{does}; needs approval"))
            }
            Some(Ok(_)) | None => Ok(does.to_owned()),
        }
    }
}

/// Whether it takes a new lookup by this operator to know if the payment can be resumed.
fn depends_on_new_look_up(data: &ConsoleData, id: &RecordId, now: Now) -> bool {
    let Some(record) = data.records.get(id) else {
        return false;
    };
    match data.next_recovery_step(id, now) {
        _ if record.open_resume_request().is_some() => false,
        None | Some(RecoveryStep::Refuse(_) | RecoveryStep::NothingToDo) => false,
        Some(RecoveryStep::LookUpFirst { .. }) => true,
        Some(RecoveryStep::Wait { look_again, .. }) => {
            look_again <= data.database_time_for_ages(now)
        }
        // The lookup that the page makes by itself is not stored, and a write relies on a stored one.
        Some(_) => record.newest_provider_look_up().is_none_or(|newest| {
            newest.id.is_none() || newest.operator != data.setup.context.operator
        }),
    }
}

fn marked_record_line(data: &ConsoleData, mark: &MarkedRecord) -> Line {
    let money = mark
        .money
        .as_ref()
        .map_or_else(|| "amount NOT KNOWN".to_owned(), ToString::to_string);
    let line = Line::plain(format!("   {}", mark.target.id))
        .append_styled(StyleRole::Heading, format!("  {money}"));
    match mark.state_in_latest_poll(&data.latest_poll) {
        MarkedRecordState::Same => line,
        MarkedRecordState::Changed => {
            line.append_styled(StyleRole::Caution, "  changed since marked")
        }
        MarkedRecordState::Gone => line.append_styled(StyleRole::Caution, "  no longer listed"),
        MarkedRecordState::NotKnown => line.append_styled(StyleRole::Unknown, "  NOT KNOWN"),
    }
}
