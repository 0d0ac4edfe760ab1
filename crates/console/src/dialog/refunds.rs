//! The refund list: for each double charge, the charge to refund and the charge to keep. One key writes the sheet.
//!
//! The console never refunds. The list and the sheet each read their charges at the provider afresh. A demo
//! offers a key in place of the provider's dashboard, which its simulated provider lacks.

use ratatui::layout::Rect;

use crate::data::{ApproverConsoleAvailability, ConsoleData};
use crate::effect::{Effect, RefundPurpose, RefundScope, Simulation, SupportScreenRequest};
use crate::list::position_after_motion;
use crate::msg::RefundList;
use crate::navigation::{ConsolePage, ScreenId};
use crate::requests::{DialogToOpen, UiRequests};
use crate::ui::widgets::panel::draw_dialog_box;
use crate::ui::widgets::rows::data_unavailable_line;
use crate::ui::widgets::table::selection_marker;
use crate::ui::{Canvas, Line, StyleRole, document_lines};
use controls::keymap::{Command, RowCommand, SupportCaseCommand};
use document::{Text, refunds};
use monitor::store_error::StoreError;
use payments::ids::RecordId;
use triage::refunds::{RefundSheet, RefundSheetRow};

/// How many purchases stay visible above the cursor when the list scrolls.
const PURCHASES_ABOVE_CURSOR: usize = 3;

#[derive(Debug)]
pub struct RefundDialog {
    scope: RefundScope,
    from: ScreenId,
    stage: Stage,
    cursor: usize,
}

#[derive(Debug)]
enum Stage {
    Reading(RefundPurpose),
    Read(RefundPurpose, RefundList),
    Failed(String),
}

impl RefundDialog {
    /// Returns the dialog, and the effect that reads its list.
    pub fn open(scope: RefundScope, from: ScreenId) -> (Self, Effect) {
        let mut dialog = Self {
            scope,
            from,
            stage: Stage::Reading(RefundPurpose::Show),
            cursor: 0,
        };
        let effect = dialog.read(RefundPurpose::Show);
        (dialog, effect)
    }

    fn read(&mut self, purpose: RefundPurpose) -> Effect {
        self.stage = Stage::Reading(purpose);
        Effect::Ticket(SupportScreenRequest::Refunds(self.scope.clone(), purpose))
    }

    /// Returns the list, once it has been read.
    pub fn sheet(&self) -> Option<&RefundSheet> {
        match &self.stage {
            Stage::Read(_, list) => Some(&list.sheet),
            Stage::Reading(_) | Stage::Failed(_) => None,
        }
    }

    /// Returns the payment of each entry of the list, top to bottom.
    fn records(&self) -> Vec<Option<&RecordId>> {
        let sheet = self.sheet().into_iter();
        let entries = sheet.flat_map(|sheet| {
            let rows = sheet.rows().map(|row| row.record.as_ref());
            rows.chain(sheet.to_check().iter().map(Some))
        });
        entries.collect()
    }

    pub(crate) fn on_list(&mut self, purpose: RefundPurpose, list: Result<RefundList, StoreError>) {
        if matches!(self.stage, Stage::Reading(awaited) if awaited == purpose) {
            self.stage = list.map_or_else(
                |why| Stage::Failed(why.to_string()),
                |list| Stage::Read(purpose, list),
            );
            self.cursor = 0;
        }
    }

    pub(crate) fn on_command(&mut self, data: &ConsoleData, command: Command) -> UiRequests {
        match command {
            Command::Row(RowCommand::Back) => {
                UiRequests::from(DialogToOpen::Nothing).with_effects([Effect::PollNow])
            }
            Command::Row(RowCommand::Move(motion)) => {
                let last = self.records().len().saturating_sub(1);
                self.cursor = position_after_motion(self.cursor, motion, 5, last);
                UiRequests::none()
            }
            Command::Row(RowCommand::Enter) => match self.records().get(self.cursor) {
                Some(Some(id)) => {
                    UiRequests::navigate_to(ConsolePage::Purchase((*id).clone(), self.from))
                        .with_close_dialog_request()
                }
                Some(None) | None => UiRequests::none(),
            },
            Command::Ticket(SupportCaseCommand::Export)
                if self.sheet().is_some_and(|sheet| {
                    sheet.rows().len() > 0 || !sheet.to_check().is_empty()
                }) =>
            {
                self.read(RefundPurpose::WriteSheet).into()
            }
            Command::Ticket(SupportCaseCommand::SimulateRefunds)
                if let Some(sheet) = self.sheet().filter(|one| can_simulate(data, one)) =>
            {
                let charges = sheet.rows().map(|row| row.back.charge.clone());
                UiRequests::from(Effect::Simulate(Simulation::Refunds(charges.collect())))
                    .with_close_dialog_request()
            }
            _ => UiRequests::none(),
        }
    }

    pub fn draw(&self, data: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect) {
        let lines = match &self.stage {
            Stage::Reading(RefundPurpose::Show) => {
                vec![Line::plain("Asking the provider about each purchase.")]
            }
            Stage::Reading(RefundPurpose::WriteSheet) => {
                vec![Line::plain(
                    "Asking the provider once more, and then writing the sheet.",
                )]
            }
            Stage::Failed(why) => vec![data_unavailable_line("the charges to refund", why)],
            Stage::Read(purpose, list) => self.list_lines(data, *purpose, list),
        };
        let title = format!(
            "Refund list on {}",
            data.setup.context.environment.banner_text()
        );
        let title = Line::new(StyleRole::Heading, title);
        let from = self.cursor.saturating_sub(PURCHASES_ABOVE_CURSOR) * 2;
        draw_dialog_box(canvas, area, &title, StyleRole::Dialog, &lines, from);
    }

    fn list_lines(
        &self,
        data: &ConsoleData,
        purpose: RefundPurpose,
        list: &RefundList,
    ) -> Vec<Line> {
        let sheet = &list.sheet;
        let mut lines = vec![
            Line::plain(&list.summary),
            next_step(data, purpose, sheet),
            Line::empty(),
        ];
        let marker = |place| Text::key(if place == self.cursor { "▌" } else { " " });
        let name = |id: &RecordId| data.payment_display_label(id);
        lines.extend(document_lines(|page| {
            refunds::add_charges(page, sheet, marker, name);
        }));
        for (place, id) in sheet.to_check().iter().enumerate() {
            lines.push(
                selection_marker(sheet.rows().len() + place == self.cursor)
                    .append_plain(format!("{}  ", data.payment_display_label(id)))
                    .append_styled(StyleRole::Unknown, "is not on the sheet: a person decides"),
            );
        }
        lines
    }
}

/// Whether this console runs a demo, and has written each of these refunds to a sheet.
fn can_simulate(data: &ConsoleData, sheet: &RefundSheet) -> bool {
    let is_written =
        |row: &RefundSheetRow| (row.record.as_ref()).is_some_and(|id| data.on_sheets.contains(id));
    matches!(data.setup.second, ApproverConsoleAvailability::Free(_))
        && sheet.rows().len() > 0
        && sheet.rows().all(is_written)
}

fn next_step(data: &ConsoleData, purpose: RefundPurpose, sheet: &RefundSheet) -> Line {
    let line = Line::new(StyleRole::Heading, "Next  ");
    let press = |key: &str, does: &str| {
        (line
            .clone()
            .append_plain("Press ")
            .append_styled(StyleRole::Key, key))
        .append_plain(format!(" to {does}."))
    };
    match (sheet.rows().next(), purpose) {
        (None, _) if sheet.to_check().is_empty() => {
            press("Esc", "go back, because nothing is owed")
        }
        (None, _) => press("Enter", "open the purchase"),
        (Some(row), _) if can_simulate(data, sheet) => press(
            "r",
            &format!("make these refunds at {} (only in a demo)", row.provider),
        ),
        (Some(_), RefundPurpose::Show) => press("e", "write the refund sheet"),
        (Some(row), RefundPurpose::WriteSheet) => line.append_plain(format!(
            "Make these refunds at {}. The Overview then shows what is left.",
            row.provider
        )),
    }
}
