//! Tab 8, Log: the approval requests and the append-only audit log.
//!
//! ```text
//!    STATE    ACTION        PAYMENTS          AMOUNT      ASKED BY  EXPIRES
//!  ! waiting  mark as paid  shop-eu/…7Q4K-91  EUR 128.40  kim       14:33:27Z
//!    TIME       WHO    WHAT          TARGET            RESULT
//!    14:03:41Z  dana   mark as paid  shop-eu/…7Q4K-91  done
//! ```

use ratatui::layout::Rect;

use crate::data::ConsoleData;
use crate::keys::keymap::Motion;
use crate::keys::keymap::RowCommand;
use crate::list::Cursor;
use crate::list::{KeepRowsInPlace, ListState};
use crate::navigation::{ScreenFocusTarget, ScreenId};
use crate::requests::{DialogToOpen, UiRequests};
use crate::retry_text;
use crate::sheet::ExportSheet;
use crate::tab::{Screen, ScreenInfo};
use crate::ui::layout::{split_bottom, split_top};
use crate::ui::widgets::panel::wrap_lines;
use crate::ui::widgets::rows::{self, data_unavailable_line, draw_screen_summary};
use crate::ui::widgets::table::TableLayout;
use crate::ui::{Canvas, Line, StyleRole};
use monitor::approvals::requests_awaiting_approval;
use monitor::snapshot::Snapshot;
use payments::ids::{ApprovalId, LogId, RecordId};
use payments::time::{Now, age, format_duration};

mod asked;
mod entries;

const AUDIT_TAB_INFO: ScreenInfo = ScreenInfo {
    id: ScreenId::AUDIT_LOG,
    titles: ["Log", "Log"],
    word: "audit",
    says: "Log: approval requests, and who did or tried what",
    queries: &[
        "get_approvals",
        "get_requests",
        "get_log",
        "get_handed_over",
    ],
};

/// One row of the Log screen: an approval request or an audit log entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AuditRow {
    /// A request for approval.
    Asked(ApprovalId),
    /// An entry of the audit log.
    Logged(LogId),
}

/// The state of the Log screen: the approval requests, the audit log entries and the cursor.
#[derive(Debug, Clone, Default)]
pub struct AuditScreenState {
    /// The rows of the screen: approval requests first, then audit log entries.
    pub list: ListState<AuditRow>,
}

impl Screen for AuditScreenState {
    fn name(&self) -> ScreenInfo {
        AUDIT_TAB_INFO
    }

    fn cursor(&mut self) -> Option<&mut dyn Cursor> {
        Some(&mut self.list)
    }

    /// Moves the cursor to the newest row, because an old position would hide what happened since.
    fn focus(&mut self, _: &ConsoleData, _: ScreenFocusTarget) {
        self.list.go(Motion::First, 1);
    }

    fn sheet(&self, data: &ConsoleData, _: Now) -> Option<ExportSheet> {
        Some(ExportSheet::from_table(
            "log",
            entries::LOG_ENTRY_COLUMNS,
            data.snapshot()?
                .log
                .value()?
                .iter()
                .map(entries::log_entry_export_cells),
        ))
    }

    fn target(&self, data: &ConsoleData) -> Option<RecordId> {
        match *self.list.cursor()? {
            AuditRow::Asked(number) => Some(asked::find_approval_request(data, number)?.id.clone()),
            AuditRow::Logged(id) => entries::find_log_entry(data, id)?.target.clone(),
        }
    }

    /// Returns the number of plans that wait for approval.
    fn count(&self, data: &ConsoleData) -> (String, StyleRole) {
        let waits = data
            .snapshot()
            .and_then(requests_awaiting_approval)
            .map_or(0, |waiting| waiting.len());
        if waits == 0 {
            (String::new(), StyleRole::Normal)
        } else {
            (waits.to_string(), StyleRole::Caution)
        }
    }

    fn sync(&mut self, data: &ConsoleData, reading: KeepRowsInPlace) {
        let Some(snapshot) = data.snapshot() else {
            return;
        };
        let requests = asked::sorted_approval_request_ids(snapshot)
            .into_iter()
            .map(AuditRow::Asked);
        let log = snapshot.log.value().into_iter().flatten();
        // Show new requests and the operator's own entries at once, because someone is waiting for
        // them.
        let own = log
            .clone()
            .filter(|entry| entry.operator.as_ref() == Some(&data.setup.context.operator));
        let mut awaited = requests
            .clone()
            .chain(own.map(|entry| AuditRow::Logged(entry.id)));
        let reading = if awaited.all(|row| self.list.row_order().contains(&row)) {
            reading
        } else {
            KeepRowsInPlace::No
        };
        self.list.sync_rows(
            requests
                .chain(log.map(|entry| AuditRow::Logged(entry.id)))
                .collect(),
            reading,
        );
    }

    fn on_command(
        &mut self,
        data: &ConsoleData,
        command: RowCommand,
        _: Now,
    ) -> Option<UiRequests> {
        let (RowCommand::Enter, AuditRow::Asked(number)) = (command, self.list.cursor()?) else {
            return None;
        };
        Some(DialogToOpen::Approval(self.target(data)?, *number).into())
    }

    fn view(&self, data: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
        let Some(snapshot) = data.snapshot() else {
            canvas.draw_line(
                area,
                &data_unavailable_line("the audit log", "no data from the database yet"),
            );
            return;
        };
        let state = &self.list;
        let mut lines = vec![
            Line::plain(
                " Audit log: append-only, newest first. Times are from the database's clock.",
            ),
            escalations_summary_line(data, snapshot, now),
        ];
        lines.extend(retry_text::retry_request_list_lines(data, now));
        if let Some(why) = snapshot.approvals.not_known_reason() {
            lines.push(data_unavailable_line("pending approval requests", why));
        }
        lines.extend(rows::new_rows_notice(
            state.hidden_new_row_count(),
            "entry",
            "entries",
        ));
        let rest = draw_screen_summary(canvas, area, &lines);
        let requests: Vec<AuditRow> = state
            .row_order()
            .iter()
            .copied()
            .filter(|row| matches!(row, AuditRow::Asked(_)))
            .collect();
        let log: Vec<AuditRow> = state
            .row_order()
            .iter()
            .copied()
            .filter(|row| matches!(row, AuditRow::Logged(_)))
            .collect();
        let (body, detail) = split_bottom(rest, if rest.height > 10 { 6 } else { 0 });
        let (first, second) = split_top(
            body,
            approval_table_height(
                requests.len(),
                body.height,
                rows::table_layout_for_area(area),
            ),
        );
        let at = state.cursor_index();
        let request = |row: &AuditRow| match row {
            AuditRow::Asked(number) => asked::find_approval_request(data, *number)
                .map(|one| asked::approval_request_cells(data, one, now)),
            AuditRow::Logged(_) => None,
        };
        if !requests.is_empty() {
            let inside = split_top(first, first.height.saturating_sub(1)).0;
            rows::draw_list_rows(
                canvas,
                inside,
                asked::APPROVAL_COLUMNS,
                (&requests, at.filter(|at| *at < requests.len())),
                request,
            );
        }
        if snapshot.log.value().is_none() {
            rows::draw_unavailable_reason(
                canvas,
                second,
                "the audit log",
                snapshot.log.missing_value_reason(),
            );
        } else if log.is_empty() {
            canvas.draw_line(
                second,
                &Line::plain("   The audit log has no actions or refusals yet."),
            );
        } else {
            let entry = |row: &AuditRow| match row {
                AuditRow::Logged(id) => entries::find_log_entry(data, *id)
                    .map(|one| entries::log_entry_screen_cells(data, one)),
                AuditRow::Asked(_) => None,
            };
            let selected = at.and_then(|at| at.checked_sub(requests.len()));
            let columns = entries::LOG_ENTRY_COLUMNS.get(1..).unwrap_or_default();
            rows::draw_list_rows(canvas, second, columns, (&log, selected), entry);
        }
        let message = match state.cursor() {
            Some(AuditRow::Asked(number)) => asked::find_approval_request(data, *number)
                .map(asked::approval_request_detail_lines),
            Some(AuditRow::Logged(id)) => {
                entries::find_log_entry(data, *id).map(entries::log_entry_detail_lines)
            }
            None => None,
        };
        if let Some(message) = message {
            let mut lines = vec![Line::empty()];
            lines.extend(wrap_lines(&message, usize::from(detail.width), canvas));
            canvas.draw_lines(detail, &lines);
        }
    }
}

/// Returns the height for the table of approval requests, its header and a gap, up to half of the space.
fn approval_table_height(requests: usize, height: u16, form: TableLayout) -> u16 {
    if requests == 0 {
        return 0;
    }
    let rows = u16::try_from(requests).unwrap_or(u16::MAX);
    let wanted = match form {
        TableLayout::Rows => rows.saturating_add(2),
        TableLayout::Cards => rows.saturating_mul(2).saturating_add(1),
    };
    wanted.min((height / 2).max(4))
}

fn escalations_summary_line(data: &ConsoleData, snapshot: &Snapshot, now: Now) -> Line {
    match snapshot.escalated.value() {
        None => data_unavailable_line(
            "what was escalated",
            snapshot
                .escalated
                .missing_value_reason()
                .unwrap_or_default(),
        ),
        Some(list) if list.is_empty() => Line::new(StyleRole::Dim, " No escalation is waiting."),
        Some(list) => {
            let oldest = list.iter().map(|h| h.at).min();
            let oldest = oldest.map_or_else(String::new, |at| {
                format!(
                    ", oldest {}",
                    format_duration(age(at, data.database_time_for_ages(now)))
                )
            });
            let first = list.first().map_or_else(String::new, |h| {
                let owner = h
                    .owner
                    .as_ref()
                    .map_or_else(|| "anyone".into(), ToString::to_string);
                format!(
                    " {} from {} to {owner}: {}",
                    data.payment_display_label(&h.id),
                    h.by,
                    h.note
                )
            });
            Line::new(
                StyleRole::Caution,
                format!(" ! {} escalated and not claimed{oldest}.", list.len()),
            )
            .append_plain(first)
        }
    }
}
