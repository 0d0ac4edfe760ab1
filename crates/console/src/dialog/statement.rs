//! The dialog in which a person says what the provider's portal shows: each payment's charge, or that there is none.
//!
//! It only collects the statements. They get their plan in the dialog of a resume.

use std::collections::BTreeMap;

use ratatui::layout::Rect;

use crate::data::ConsoleData;
use crate::effect::{Effect, ExportFile, STATED_SHEET};
use crate::keys::field::TextInputField;
use crate::keys::keymap::{Command, PlanDialogCommand, RowCommand, SupportCaseCommand};
use crate::notice::NoticeTopic;
use crate::requests::{DialogToOpen, UiRequests};
use crate::sheet::{ExportSheet, amount_and_currency_cells, cell_text_or_empty};
use crate::ui::widgets::panel::draw_dialog_box;
use crate::ui::widgets::table::selection_marker;
use crate::ui::{Canvas, Line, StyleRole};
use payments::evidence::Statement;
use payments::ids::RecordId;
use payments::record::Record;
use payments::time::{Now, format_time_dated_unless_today, format_timestamp};

const MAX_CHARGE_ID_CHARS: usize = 200;

/// Each payment takes two rows, and this many fit below the explanation at 80x24.
const PAYMENTS_PER_PAGE: usize = 5;

#[derive(Debug)]
pub struct StatementDialog {
    entries: Vec<Entry>,
    cursor: usize,
}

#[derive(Debug)]
struct Entry {
    record: Record,
    field: TextInputField,
}

impl StatementDialog {
    /// Lists the payments, oldest first. `earlier` is what the operator has stated before, so that she can correct it.
    pub fn new(mut records: Vec<Record>, earlier: &BTreeMap<RecordId, Statement>) -> Self {
        records.sort_by_key(|record| record.created_at);
        let mut entries = Vec::new();
        for record in records {
            let mut field = TextInputField::new(MAX_CHARGE_ID_CHARS);
            match earlier.get(&record.id) {
                Some(Statement::Charge(id)) => field.suggest(id.as_str()),
                Some(Statement::NoCharge) => field.suggest(Statement::NO_CHARGE),
                None => {}
            }
            entries.push(Entry { record, field });
        }
        Self { entries, cursor: 0 }
    }

    pub(crate) fn focused_field(&mut self) -> Option<&mut TextInputField> {
        Some(&mut self.entries.get_mut(self.cursor)?.field)
    }

    pub(crate) fn on_command(
        &mut self,
        data: &ConsoleData,
        command: Command,
        now: Now,
    ) -> UiRequests {
        let last = self.entries.len().saturating_sub(1);
        match command {
            Command::Row(RowCommand::Back) => {
                return UiRequests::info_notice("Cancelled. Nothing was sent.", now)
                    .with_notice_topic(NoticeTopic::Cancelled)
                    .with_close_dialog_request();
            }
            Command::Row(RowCommand::Enter) => return self.plan(now),
            Command::Ticket(SupportCaseCommand::Export) => {
                return Effect::Export(vec![self.file(data, now)]).into();
            }
            Command::Guard(PlanDialogCommand::NextField) => {
                self.cursor = (self.cursor + 1).min(last);
            }
            Command::Guard(PlanDialogCommand::PreviousField) => {
                self.cursor = self.cursor.saturating_sub(1);
            }
            _ => {}
        }
        UiRequests::none()
    }

    fn statements(&self) -> BTreeMap<RecordId, Statement> {
        self.entries
            .iter()
            .filter_map(|entry| {
                Some((
                    entry.record.id.clone(),
                    Statement::parse(entry.field.text())?,
                ))
            })
            .collect()
    }

    fn plan(&self, now: Now) -> UiRequests {
        let statements = self.statements();
        if statements.is_empty() {
            return UiRequests::show_caution_notice(
                "Type a charge's id, or none, for at least one payment.",
                now,
            );
        }
        DialogToOpen::Stated(statements).into()
    }

    /// Returns the list as the file of `unstuck resume --stated`, with what has been typed so far.
    fn file(&self, data: &ConsoleData, now: Now) -> ExportFile {
        let rows = self.entries.iter().map(|Entry { record, field }| {
            let [amount, currency] = amount_and_currency_cells(record.money.clone());
            vec![
                record.id.scope.to_string(),
                record.id.key.to_string(),
                cell_text_or_empty(record.payment.as_ref()),
                cell_text_or_empty(data.order_number_of_record(record)),
                format_timestamp(record.created_at),
                amount,
                currency,
                field.text().to_owned(),
            ]
        });
        let heads = "scope,key,payment,order,created,amount,currency,charge";
        // A masked key would name no record when the file is read.
        let sheet = ExportSheet::new(STATED_SHEET, heads, rows);
        ExportFile {
            name: format!("{}-{}.csv", sheet.name, now.0.format("%Y%m%dT%H%M%SZ")),
            text: sheet.unmasked_csv(),
        }
    }

    pub fn draw(&self, data: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
        let mut lines = vec![
            Line::plain("Find each payment in the provider's portal, and type its charge's id."),
            Line::plain("Type ")
                .append_styled(StyleRole::Key, Statement::NO_CHARGE)
                .append_plain(" only if the provider confirms that it took no money."),
            Line::new(
                StyleRole::Dim,
                "Leave the others empty. Each statement is checked, and needs an approver.",
            ),
            Line::empty(),
        ];
        let first = self.cursor - self.cursor % PAYMENTS_PER_PAGE;
        let page = self.entries.iter().enumerate().skip(first);
        for (place, Entry { record, field }) in page.take(PAYMENTS_PER_PAGE) {
            let has_cursor = place == self.cursor;
            let money = record
                .money
                .as_ref()
                .map_or_else(|| "amount NOT KNOWN".to_owned(), ToString::to_string);
            let began =
                format_time_dated_unless_today(record.created_at, data.database_time_for_ages(now));
            lines.push(
                selection_marker(has_cursor)
                    .append_styled(StyleRole::Heading, money)
                    .append_plain(format!(
                        "  {began}  {}",
                        data.payment_display_label(&record.id)
                    )),
            );
            let text = if has_cursor {
                field.text_with_cursor()
            } else {
                format!("{:<1}", field.text())
            };
            lines.push(
                Line::new(StyleRole::Dim, "     charge: ").append_styled(StyleRole::Field, text),
            );
        }
        lines.push(Line::empty());
        let (position, all, stated) =
            (self.cursor + 1, self.entries.len(), self.statements().len());
        lines.push(Line::new(
            StyleRole::Dim,
            format!("Payment {position} of {all}; {stated} stated."),
        ));
        let title = format!(
            "State the charges on {}",
            data.setup.context.environment.banner_text()
        );
        draw_dialog_box(
            canvas,
            area,
            &Line::new(StyleRole::Heading, title),
            StyleRole::Dialog,
            &lines,
            0,
        );
    }
}
