//! Tab 8, Log: the approval requests and the append-only audit log.
//!
//! ```text
//!    STATE    ACTION        PAYMENTS          AMOUNT      ASKED BY  EXPIRES
//!  ! waiting  mark as paid  shop-eu/…7Q4K-91  EUR 128.40  kim       14:33:27Z
//!    TIME       WHO    WHAT          TARGET            RESULT
//!    14:03:41Z  dana   mark as paid  shop-eu/…7Q4K-91  done
//! ```

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use ratatui::layout::Rect;

use crate::data::ConsoleData;
use crate::list::Cursor;
use crate::list::{KeepRowsInPlace, ListState};
use crate::navigation::{ScreenFocusTarget, ScreenId};
use crate::requests::{DialogToOpen, UiRequests};
use crate::screen::level::tab_sign;
use crate::sheet::ExportSheet;
use crate::tab::{Screen, ScreenInfo};
use crate::ui::regions::Target;
use crate::ui::widgets::panel::Panel;
use crate::ui::widgets::rows::{self, data_unavailable_line, draw_screen_summary};
use crate::ui::widgets::tabs::TabSign;
use crate::ui::{Canvas, Line, StyleRole};
use controls::keymap::Motion;
use controls::keymap::RowCommand;
use groups::Group;
use guard::log::LogEntry;
use history::History;
use layout::LogLayout;
use monitor::alarm::Level;
use monitor::approvals::requests_awaiting_approval;
use monitor::snapshot::Snapshot;
use monitor::store_error::StoreError;
use payments::ids::{ApprovalId, LogId, RecordId};
use payments::time::{Now, age, format_duration};

mod asked;
mod entries;
mod groups;
mod history;
mod layout;
mod requests;

const AUDIT_TAB_INFO: ScreenInfo = ScreenInfo {
    id: ScreenId::AUDIT_LOG,
    title: "Log",
    word: "audit",
    says: "Log: approval requests, and who did or tried what",
    queries: &[
        "get_approvals",
        "get_requests",
        "get_log",
        "get_log_page",
        "get_handed_over",
    ],
};

/// One row of the Log screen: an approval request or an audit log entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AuditRow {
    /// A request for approval.
    Asked(ApprovalId),
    /// The entries of the audit log that begin with this one and belong together.
    Logged(LogId),
}

/// The state of the Log screen: the approval requests, the audit log entries and the cursor.
#[derive(Debug, Clone, Default)]
pub struct AuditScreenState {
    /// The rows of the screen: approval requests first, then audit log entries.
    pub list: ListState<AuditRow>,
    history: History,
    groups: BTreeMap<LogId, Group>,
    filter: String,
    /// The row whose entries are shown one by one.
    opened: Option<Group>,
    /// Why the last page could not be read.
    page_error: Option<String>,
}

impl AuditScreenState {
    /// Returns the ids to read next: those of a gap, or older ones once the cursor is within a screen of the end.
    pub(crate) fn wanted_page(&self, data: &ConsoleData) -> Option<RangeInclusive<LogId>> {
        let page = self.history.next_page()?;
        let below = self.list.row_order().len() - self.list.cursor_index().unwrap_or(0);
        let is_near_end = self.opened.is_none() && below <= usize::from(data.size.1);
        (is_near_end || self.history.has_older_than(*page.start())).then_some(page)
    }

    pub(crate) fn on_page(
        &mut self,
        data: &ConsoleData,
        ids: &RangeInclusive<LogId>,
        entries: Result<Vec<LogEntry>, StoreError>,
    ) {
        self.page_error = entries.as_ref().err().map(ToString::to_string);
        if let Ok(entries) = entries {
            self.history.add_page(ids, entries);
            self.rearrange(data);
        }
    }

    fn fold(&mut self, data: &ConsoleData) {
        let is_wanted = |entry: &LogEntry| entries::matches_filter(data, entry, &self.filter);
        self.groups = match &self.opened {
            None => groups::fold(data, &self.history, is_wanted),
            Some(opened) => opened
                .entries
                .iter()
                .filter_map(|id| self.history.get(*id))
                .filter(|entry| is_wanted(entry))
                .filter_map(|entry| Some((entry.id, Group::new(data, &[entry])?)))
                .collect(),
        };
    }

    fn rearrange(&mut self, data: &ConsoleData) {
        self.fold(data);
        self.sync(data, KeepRowsInPlace::No);
        self.list.take_gone();
    }

    /// Says how much of the log the rows cover.
    fn extent_line(&self) -> Line {
        if let Some(why) = &self.page_error {
            return data_unavailable_line("older entries", why);
        }
        let (read, total) = (self.history.entries().count(), self.history.total());
        let mut line = Line::plain(match &self.opened {
            Some(opened) => format!(
                " The {} entries of one row. Esc shows all rows.",
                opened.entries.len()
            ),
            None if i64::try_from(read) == Ok(total) => {
                format!(
                    " Audit log: {total} in all, newest first. One row stands for a whole plan."
                )
            }
            None if self.history.next_page().is_some() => {
                format!(" Audit log: the newest {read} of {total} entries. Scroll down for more.")
            }
            None => format!(
                " Audit log: {read} of {total} entries. For the others, run unstuck audit export."
            ),
        });
        if !self.filter.is_empty() {
            line = line
                .append_styled(StyleRole::Dim, "  Filter: ")
                .append_plain(&self.filter);
        }
        line
    }

    fn detail_lines(&self, data: &ConsoleData) -> Option<Vec<Line>> {
        let group = match self.list.cursor()? {
            AuditRow::Asked(number) => {
                return asked::find_approval_request(data, *number)
                    .map(asked::approval_request_detail_lines);
            }
            AuditRow::Logged(id) => self.groups.get(id)?,
        };
        let mut lines = entries::log_entry_detail_lines(self.history.get(group.lead)?);
        if let count @ 2.. = group.entries.len() {
            lines.insert(
                0,
                Line::new(StyleRole::Key, " Enter")
                    .append_plain(format!(" lists its {count} entries. This is one of them:")),
            );
        }
        Some(lines)
    }
}

impl Screen for AuditScreenState {
    fn name(&self) -> ScreenInfo {
        AUDIT_TAB_INFO
    }

    fn cursor(&mut self) -> Option<&mut dyn Cursor> {
        Some(&mut self.list)
    }

    /// Moves the cursor to the newest row, because an old position would hide what happened since.
    fn focus(&mut self, data: &ConsoleData, focus: ScreenFocusTarget) {
        match focus {
            ScreenFocusTarget::Filter(filter) => self.filter = filter,
            _ => self.opened = None,
        }
        self.rearrange(data);
        self.list.go(Motion::First, 1);
    }

    fn filter(&self) -> Option<&str> {
        Some(&self.filter)
    }

    fn sheet(&self, data: &ConsoleData, _: Now) -> Option<ExportSheet> {
        let shown = self
            .history
            .entries()
            .rev()
            .filter(|entry| entries::matches_filter(data, entry, &self.filter));
        Some(ExportSheet::new(
            "log",
            entries::EXPORT_HEADINGS,
            shown.map(entries::log_entry_export_cells),
        ))
    }

    fn target(&self, data: &ConsoleData) -> Option<RecordId> {
        match *self.list.cursor()? {
            AuditRow::Asked(number) => Some(asked::find_approval_request(data, number)?.id.clone()),
            AuditRow::Logged(id) => self.groups.get(&id)?.target.clone(),
        }
    }

    fn sign(&self, data: &ConsoleData) -> TabSign {
        match data.snapshot().and_then(requests_awaiting_approval) {
            Some(waiting) if !waiting.is_empty() => tab_sign(Level::Caution),
            Some(_) | None => TabSign::Calm,
        }
    }

    fn sync(&mut self, data: &ConsoleData, reading: KeepRowsInPlace) {
        let Some(snapshot) = data.snapshot() else {
            return;
        };
        if snapshot
            .log
            .value()
            .is_some_and(|newest| self.history.add_newest(newest))
        {
            self.fold(data);
        }
        let mut rows = Vec::new();
        if self.opened.is_none() {
            rows.extend(
                asked::sorted_approval_request_ids(snapshot)
                    .into_iter()
                    .map(AuditRow::Asked),
            );
        }
        let mut groups = Vec::from_iter(&self.groups);
        groups.sort_by_key(|(_, group)| std::cmp::Reverse(group.lead));
        rows.extend(groups.into_iter().map(|(id, _)| AuditRow::Logged(*id)));
        if rows == self.list.row_order() {
            return self.list.sync_rows(rows, KeepRowsInPlace::No);
        }
        // Show new requests and the operator's own entries at once, because someone is waiting for them.
        let mut awaited = rows.iter().filter(|row| match row {
            AuditRow::Asked(_) => true,
            AuditRow::Logged(id) => self
                .history
                .get(*id)
                .is_some_and(|entry| entry.operator.as_ref() == Some(&data.setup.context.operator)),
        });
        let is_all_shown = awaited.all(|row| self.list.row_order().contains(row));
        self.list.sync_rows(
            rows,
            if is_all_shown {
                reading
            } else {
                KeepRowsInPlace::No
            },
        );
    }

    fn on_command(
        &mut self,
        data: &ConsoleData,
        command: RowCommand,
        _: Now,
    ) -> Option<UiRequests> {
        match (command, self.list.cursor().copied()) {
            (RowCommand::Enter, Some(AuditRow::Asked(number))) => {
                return Some(DialogToOpen::Approval(self.target(data)?, number).into());
            }
            (RowCommand::Enter, Some(AuditRow::Logged(id))) => {
                self.opened = Some(
                    self.groups
                        .get(&id)
                        .filter(|group| group.entries.len() > 1)?
                        .clone(),
                );
                self.rearrange(data);
                self.list.go(Motion::First, 1);
            }
            (RowCommand::Back, _) => {
                let first = *self.opened.take()?.entries.first()?;
                self.rearrange(data);
                self.list.select(&AuditRow::Logged(first));
            }
            _ => return None,
        }
        Some(UiRequests::none())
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
        let mut lines = vec![self.extent_line()];
        let mut panel = Panel::new("Log");
        match escalations_summary_line(data, snapshot, now) {
            Some(line) => lines.push(line),
            None if Panel::has_frame(canvas) => {
                panel = panel.with_note(Line::new(StyleRole::Dim, "No escalation is waiting"));
            }
            None => {}
        }
        lines.extend(requests::lines(data, now));
        if let Some(why) = snapshot.approvals.not_known_reason() {
            lines.push(data_unavailable_line("pending approval requests", why));
        }
        lines.extend(rows::new_rows_notice(
            state.hidden_new_row_count(),
            "entry",
            "entries",
        ));
        let rest = draw_screen_summary(canvas, area, &panel, &lines);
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
        let details = self.detail_lines(data).unwrap_or_default();
        let at = state.cursor_index();
        let is_in_requests = at.is_some_and(|at| at < requests.len());
        let [first, second, detail] = LogLayout {
            requests: requests.len(),
            actions: log.len(),
            details: Panel::wrap(canvas, rest, &details).len(),
            is_in_requests,
        }
        .split(canvas, rest);
        let request = |row: &AuditRow| match row {
            AuditRow::Asked(number) => asked::find_approval_request(data, *number)
                .map(|one| asked::approval_request_cells(data, one, now)),
            AuditRow::Logged(_) => None,
        };
        if !requests.is_empty() {
            let inside = Panel::new("Approval requests").draw_for_rows(canvas, first);
            rows::draw_panel_rows(
                canvas,
                inside,
                asked::APPROVAL_COLUMNS,
                (&requests, if is_in_requests { at } else { None }),
                request,
            );
        }
        let second = Panel::new("Actions").draw_for_rows(canvas, second);
        if snapshot.log.value().is_none() {
            rows::draw_unavailable_reason(
                canvas,
                second,
                "the audit log",
                snapshot.log.missing_value_reason(),
            );
        } else if log.is_empty() && !self.filter.is_empty() {
            canvas.draw_line(
                second,
                &Line::plain("   No entry that was read matches the filter."),
            );
        } else if log.is_empty() {
            canvas.draw_line(
                second,
                &Line::plain("   The audit log has no actions or refusals yet."),
            );
        } else {
            let entry = |row: &AuditRow| match row {
                AuditRow::Logged(id) => Some(self.groups.get(id)?.cells.clone()),
                AuditRow::Asked(_) => None,
            };
            let selected = at.and_then(|at| at.checked_sub(requests.len()));
            rows::draw_panel_rows(
                canvas,
                second,
                entries::LOG_COLUMNS,
                (&log, selected),
                entry,
            );
            canvas
                .regions
                .retarget_rows(second, |index| Some(Target::Row(requests.len() + index)));
        }
        Panel::new("Selected").draw_text(canvas, detail, &details);
    }
}

fn escalations_summary_line(data: &ConsoleData, snapshot: &Snapshot, now: Now) -> Option<Line> {
    Some(match snapshot.escalated.value() {
        None => data_unavailable_line(
            "what was escalated",
            snapshot
                .escalated
                .missing_value_reason()
                .unwrap_or_default(),
        ),
        Some(list) if list.is_empty() => return None,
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
    })
}
