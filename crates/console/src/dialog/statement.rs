//! The table in which a person says what the provider's portal shows: each payment's charge, or that there is none.
//!
//! It only collects the statements, and checks them against the pool as it was read. They get their plan in the dialog of
//! a resume, which reads everything again.

mod view;

use std::collections::BTreeMap;

use crate::effect::{BulkPaymentTask, DialogRunNumber, Effect, ExportFile, STATED_SHEET};
use crate::keys::field::TextInputField;
use crate::msg::BulkTaskResponse;
use crate::notice::NoticeTopic;
use crate::requests::{DialogToOpen, UiRequests};
use crate::sheet::{ExportSheet, amount_and_currency_cells, cell_text_or_empty};
use controls::keymap::{Command, PlanDialogCommand, RowCommand, SupportCaseCommand};
use guard::saved_plan::BulkTaskProgress;
use payments::evidence::Statement;
use payments::ids::RecordId;
use payments::pool::{Pool, StatementTable, Suggestion, TableLine};
use payments::time::{Now, format_timestamp};

const MAX_STATEMENT_CHARS: usize = 400;

#[derive(Debug)]
pub struct StatementDialog {
    pub(crate) run: DialogRunNumber,
    /// What the operator has stated before, so that she can correct it.
    earlier: BTreeMap<RecordId, Statement>,
    stage: Stage,
    entries: Vec<Entry>,
    cursor: usize,
}

#[derive(Debug)]
enum Stage {
    Reading(BulkTaskProgress),
    Failed(String),
    Ready { pool: Pool, fitting_charges: usize },
}

#[derive(Debug)]
struct Entry {
    line: TableLine,
    field: TextInputField,
}

impl Entry {
    fn statement(&self) -> Option<Statement> {
        Statement::parse(self.field.text())
    }

    fn proposal(&self) -> Option<&Statement> {
        self.line.suggestion.as_ref().and_then(Suggestion::proposal)
    }
}

impl StatementDialog {
    /// Returns the dialog, and the effect that reads its table.
    pub fn open(
        run: DialogRunNumber,
        ids: Vec<RecordId>,
        earlier: BTreeMap<RecordId, Statement>,
    ) -> (Self, Effect) {
        let dialog = Self {
            run,
            earlier,
            stage: Stage::Reading(BulkTaskProgress::with_total(ids.len())),
            entries: Vec::new(),
            cursor: 0,
        };
        (dialog, Effect::Group(run, BulkPaymentTask::ReadTable(ids)))
    }

    pub(crate) fn on_response(&mut self, response: BulkTaskResponse) {
        if let BulkTaskResponse::Batch(progress, _) = response {
            self.stage = Stage::Reading(progress);
        } else if let BulkTaskResponse::Failed(why) = response {
            self.stage = Stage::Failed(why);
        } else if let BulkTaskResponse::Table(table) = response {
            self.show(*table);
        }
    }

    fn show(&mut self, table: StatementTable) {
        for line in table.lines {
            let mut field = TextInputField::new(MAX_STATEMENT_CHARS);
            if let Some(statement) = self.earlier.remove(&line.payment.record.id) {
                field.suggest(&statement.as_typed());
            }
            self.entries.push(Entry { line, field });
        }
        self.stage = Stage::Ready {
            pool: table.pool,
            fitting_charges: table.fitting_charges,
        };
    }

    pub(crate) fn focused_field(&mut self) -> Option<&mut TextInputField> {
        Some(&mut self.entries.get_mut(self.cursor)?.field)
    }

    /// Fills the column from the cursor downwards. An empty line leaves its payment without a statement.
    pub(crate) fn paste_column(&mut self, text: &str, now: Now) -> UiRequests {
        let text = safetext::convert_cr_line_endings(text);
        let entries = self.entries.get_mut(self.cursor..).unwrap_or_default();
        let (pasted, room) = (text.lines().count(), entries.len());
        if pasted > room {
            let why =
                format!("Nothing was pasted: {pasted} lines do not fit the {room} from here on.");
            return UiRequests::show_caution_notice(why, now);
        }
        for (entry, line) in entries.iter_mut().zip(text.lines()) {
            entry.field.set_text(line.trim());
        }
        UiRequests::none()
    }

    pub(crate) fn on_command(&mut self, command: Command, now: Now) -> UiRequests {
        match command {
            Command::Row(RowCommand::Back) => {
                return UiRequests::info_notice("Nothing was sent. What you typed is kept.", now)
                    .with_notice_topic(NoticeTopic::Cancelled)
                    .with_close_dialog_request()
                    .with_effects([Effect::Group(self.run, BulkPaymentTask::Stop)]);
            }
            Command::Row(RowCommand::Enter) => return self.plan(now),
            Command::Ticket(SupportCaseCommand::Export) => {
                return Effect::Export(vec![self.file(now)]).into();
            }
            Command::Guard(PlanDialogCommand::AcceptProposals) => {
                if self.entries.iter().all(|entry| entry.proposal().is_none()) {
                    return UiRequests::info_notice(
                        "No line has a proposal. Take each with Ctrl+N.",
                        now,
                    );
                }
                self.accept_proposals();
            }
            Command::Guard(PlanDialogCommand::TakeSuggestion) => self.take_suggestion(),
            Command::Guard(PlanDialogCommand::NextField) => self.move_down(),
            Command::Guard(PlanDialogCommand::PreviousField) => {
                self.cursor = self.cursor.saturating_sub(1);
            }
            _ => {}
        }
        UiRequests::none()
    }

    fn move_down(&mut self) {
        self.cursor = (self.cursor + 1).min(self.entries.len().saturating_sub(1));
    }

    fn accept_proposals(&mut self) {
        for entry in &mut self.entries {
            if let (None, Some(proposal)) = (entry.statement(), entry.proposal()) {
                entry.field.suggest(&proposal.as_typed());
            }
        }
        let first_empty = (self.entries.iter()).position(|entry| entry.statement().is_none());
        self.cursor = first_empty.unwrap_or(self.cursor);
    }

    /// Takes what stands beside the cursor's line, and goes to the next line without a statement.
    fn take_suggestion(&mut self) {
        let Some(Entry { line, field }) = self.entries.get_mut(self.cursor) else {
            return;
        };
        let Some(suggestion) = &line.suggestion else {
            return;
        };
        field.set_text("");
        field.suggest(&suggestion.statement().as_typed());
        let mut later = self.entries.iter().enumerate().skip(self.cursor);
        let next = later.find(|(_, entry)| entry.statement().is_none());
        self.cursor = next.map_or(self.cursor, |(place, _)| place);
    }

    fn statements(&self) -> BTreeMap<RecordId, Statement> {
        let stated =
            |entry: &Entry| Some((entry.line.payment.record.id.clone(), entry.statement()?));
        self.entries.iter().filter_map(stated).collect()
    }

    /// Returns everything that has been typed, also for payments that this table does not list.
    pub(crate) fn typed(&self) -> BTreeMap<RecordId, Statement> {
        let mut all = self.earlier.clone();
        all.extend(self.statements());
        all
    }

    fn plan(&self, now: Now) -> UiRequests {
        let statements = self.statements();
        if statements.is_empty() {
            return UiRequests::show_caution_notice(
                "Accept a proposal, or type a charge's id or none, for at least one payment.",
                now,
            );
        }
        DialogToOpen::Stated(statements).into()
    }

    /// Returns the table as the file of `unstuck resume --stated`, with what has been typed so far.
    fn file(&self, now: Now) -> ExportFile {
        let rows = self.entries.iter().map(|entry| {
            let payment = &entry.line.payment;
            let record = &payment.record;
            let [amount, currency] = amount_and_currency_cells(record.money.clone());
            vec![
                record.id.scope.to_string(),
                record.id.key.to_string(),
                cell_text_or_empty(record.payment.as_ref()),
                cell_text_or_empty(payment.names.order_code.as_ref().or(record.order.as_ref())),
                format_timestamp(record.created_at),
                amount,
                currency,
                entry.proposal().map_or_default(Statement::as_typed),
                entry.field.text().to_owned(),
            ]
        });
        let heads = "scope,key,payment,order,created,amount,currency,proposed,charge";
        // A masked key would name no record when the file is read.
        let sheet = ExportSheet::new(STATED_SHEET, heads, rows);
        ExportFile {
            name: format!("{}-{}.csv", sheet.name, now.0.format("%Y%m%dT%H%M%SZ")),
            text: sheet.unmasked_csv(),
        }
    }
}
