//! Tabs 2 and 3, Stuck and Unknown: the waiting records, their causes and their next steps.
//!
//! Each row is a record id, and its cells are looked up by that id. A row can therefore never show
//! one record and act on another.

use std::collections::HashSet;

use ratatui::layout::Rect;

use super::record;
use crate::data::ConsoleData;
use crate::data::incident::OverviewPaymentGroup;
use crate::data::signals::{Reading, RecordListKind};
use crate::list::Cursor;
use crate::list::{KeepRowsInPlace, ListState};
use crate::navigation::ScreenFocusTarget;
use crate::navigation::ScreenId;
use crate::requests::{DialogToOpen, RecordSelectionChange, UiRequests};
use crate::screen::level::{signed, style_for_alarm_level, tab_sign};
use crate::sheet::ExportSheet;
use crate::tab::{Screen, ScreenInfo};
use crate::ui::layout::{LayoutSize, split_bottom, split_columns};
use crate::ui::widgets::panel::Panel;
use crate::ui::widgets::rows::{self, data_unavailable_line, draw_screen_summary};
use crate::ui::widgets::table::{self, Table};
use crate::ui::widgets::tabs::TabSign;
use crate::ui::{Canvas, Line, StyleRole};
use controls::keymap::RowCommand;
use monitor::snapshot::{Signal, Snapshot};
use payments::ids::RecordId;
use payments::money::ExactOrCappedCount;
use payments::record::Record;
use payments::time::{Now, format_duration_for_prose};
use safetext::wide::{EndKeptOnTruncation, truncate_to_width};

mod columns;
mod filter;
mod marking;
mod sorting;

pub(crate) use filter::filter_ends_in_keyword_prefix;
pub use filter::record_matches_filter;
pub(crate) use marking::mark_or_unmark_records;
use monitor::incident::LineKey;
use sorting::compare_records_by_urgency;
pub use sorting::{RecordSortKey, SortDirection};

/// The maximum number of groups of payments, by state or by cause, that are shown above the rows.
const MAX_PAYMENT_GROUPS_SHOWN: usize = 4;
/// The width of the preview pane.
const PREVIEW_PANE_WIDTH: u16 = 44;
/// The height of the preview below the list, which gets only room that the rows do not need.
const SHORT_PREVIEW_HEIGHT: u16 = 4;
/// The height from which the whole summary is shown above a list of any length.
const HEIGHT_FOR_WHOLE_SUMMARY: u16 = 30;
/// The rows that the whole summary, the list's frame and its heading take.
const ROWS_AROUND_LIST: usize = MAX_PAYMENT_GROUPS_SHOWN + 7;

const STUCK_TAB_INFO: ScreenInfo = ScreenInfo {
    id: ScreenId::STUCK_PAYMENTS,
    title: "Stuck",
    word: "stuck",
    says: "Stuck: records that block customers' retries, or else payments that stay open",
    queries: &["get_stuck"],
};

const UNKNOWN_OUTCOME_TAB_INFO: ScreenInfo = ScreenInfo {
    id: ScreenId::UNKNOWN_OUTCOME,
    title: "Unknown",
    word: "unknown",
    says: "Unknown: payments with unknown outcome, which may have been charged",
    queries: &["get_unknown"],
};

/// The state of one record list, which is the Stuck tab or the Unknown tab.
#[derive(Debug, Clone, Default)]
pub struct RecordsScreenState {
    pub which: RecordListKind,
    pub list: ListState<RecordId>,
    /// The filter that rows must match.
    pub filter: String,
    /// The property by which the list of records is sorted.
    pub sort: RecordSortKey,
    pub order: SortDirection,
    /// The group of payments, selected on the Overview, that the list is limited to, if any.
    pub selection: Option<OverviewPaymentGroup>,
}

impl RecordsScreenState {
    pub(crate) fn for_unknown_outcome_tab() -> Self {
        Self {
            which: RecordListKind::Unknown,
            ..Self::default()
        }
    }

    /// Whether any row matches a filter.
    pub(crate) fn filter_matches_any_row(&self, data: &ConsoleData, filter: &str) -> bool {
        data.listed_records(self.which)
            .iter()
            .any(|record| record_matches_filter(data, record, filter))
    }

    /// Returns the records to show before the text filter is applied. If a group was selected on the Overview, they may
    /// include payments that put no money at risk, which the Stuck and Unknown tabs otherwise leave out.
    fn records_before_filter<'w>(&self, data: &'w ConsoleData) -> Vec<&'w Record> {
        match &self.selection {
            Some(selection) => data.records_in_overview_group(selection),
            None => data.listed_records(self.which),
        }
    }

    /// Counts the records of this list by payment state. While no record has a known state, it counts them by the cause
    /// of being stuck instead.
    fn counts_by_state_or_cause(&self, data: &ConsoleData) -> Vec<(OverviewPaymentGroup, usize)> {
        let here: HashSet<&RecordId> = data
            .listed_records(self.which)
            .into_iter()
            .map(|one| &one.id)
            .collect();
        let states = data.states_of_open_payments().into_iter();
        let mut all: Vec<OverviewPaymentGroup> = states.map(OverviewPaymentGroup::State).collect();
        if all.is_empty() {
            let causes = data.payments_grouped_by_cause().iter();
            all.extend(causes.map(|group| OverviewPaymentGroup::Cause(group.cause.clone())));
        } else {
            all.push(OverviewPaymentGroup::Unasked);
        }
        all.extend(self.selection.clone().filter(|own| !all.contains(own)));
        let count = |selection: OverviewPaymentGroup| {
            let selected = data.records_in_overview_group(&selection);
            if self.selection.as_ref() == Some(&selection) {
                return Some((selection, selected.len()));
            }
            let listed = selected
                .iter()
                .filter(|record| here.contains(&record.id))
                .count();
            (listed > 0).then_some((selection, listed))
        };
        all.into_iter().filter_map(count).collect()
    }
}

impl Screen for RecordsScreenState {
    fn name(&self) -> ScreenInfo {
        if self.which == RecordListKind::Stuck {
            STUCK_TAB_INFO
        } else {
            UNKNOWN_OUTCOME_TAB_INFO
        }
    }

    fn sign(&self, data: &ConsoleData) -> TabSign {
        tab_sign(data.payment_signal(self.which).level())
    }

    fn filter(&self) -> Option<&str> {
        Some(&self.filter)
    }

    fn cursor(&mut self) -> Option<&mut dyn Cursor> {
        Some(&mut self.list)
    }

    fn target(&self, _: &ConsoleData) -> Option<RecordId> {
        self.list.cursor().cloned()
    }

    fn sheet(&self, data: &ConsoleData, now: Now) -> Option<ExportSheet> {
        Some(columns::records_export_sheet(
            self.name().word,
            data,
            self.list.row_order(),
            now,
        ))
    }

    fn sync(&mut self, data: &ConsoleData, reading: KeepRowsInPlace) {
        let is_read = |snapshot| data.polled_list(self.which, snapshot).value().is_some();
        if self.selected_line().is_none() && !data.snapshot().is_some_and(is_read) {
            return;
        }
        let mut kept = self.records_before_filter(data);
        kept.retain(|record| record_matches_filter(data, record, &self.filter));
        kept.sort_by(|a, b| compare_records_by_urgency(self.sort, a, b));
        if self.order == SortDirection::Reversed {
            kept.reverse();
        }
        self.list
            .sync_rows(kept.into_iter().map(|r| r.id.clone()).collect(), reading);
    }

    fn focus(&mut self, data: &ConsoleData, focus: ScreenFocusTarget) {
        match focus {
            ScreenFocusTarget::Whole if self.selection.is_some() => self.selection = None,
            ScreenFocusTarget::Payments(selection) => self.selection = Some(selection),
            ScreenFocusTarget::Filter(filter) => self.filter = filter,
            ScreenFocusTarget::Record(id) => return self.list.select(&id),
            ScreenFocusTarget::Whole | ScreenFocusTarget::Rule(_) => return,
        }
        self.sync(data, KeepRowsInPlace::No);
        // The operator hid the row, so no notice is needed.
        self.list.take_gone();
    }

    fn on_command(
        &mut self,
        data: &ConsoleData,
        command: RowCommand,
        _: Now,
    ) -> Option<UiRequests> {
        match command {
            RowCommand::Sort => self.sort = self.sort.next(),
            RowCommand::Reverse => self.order = self.order.reversed(),
            RowCommand::Only => {
                let groups = self.counts_by_state_or_cause(data);
                let here = groups
                    .iter()
                    .position(|(one, _)| Some(one) == self.selection.as_ref());
                self.selection = groups
                    .into_iter()
                    .nth(here.map_or(0, |here| here + 1))
                    .map(|(one, _)| one);
            }
            RowCommand::Back if self.selection.is_some() => self.selection = None,
            RowCommand::Mark => {
                return Some(UiRequests {
                    mark: self.target(data).map(RecordSelectionChange::Toggle),
                    ..UiRequests::none()
                });
            }
            RowCommand::Unmark => {
                return Some(UiRequests {
                    mark: Some(RecordSelectionChange::Clear),
                    ..UiRequests::none()
                });
            }
            RowCommand::FinishAll => {
                return Some(DialogToOpen::Group(self.list.row_order().to_vec()).into());
            }
            RowCommand::LookUpAll => {
                let shown = self
                    .list
                    .row_order()
                    .iter()
                    .filter_map(|id| data.row_of(id));
                return Some(DialogToOpen::LookUp(data.ids_by_least_recent_look_up(shown)).into());
            }
            _ => return None,
        }
        self.sync(data, KeepRowsInPlace::No);
        self.list.take_gone();
        Some(UiRequests::none())
    }

    fn view(&self, data: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
        let Some(snapshot) = data.snapshot() else {
            canvas.draw_line(
                area,
                &data_unavailable_line("this list", "no data from the database yet"),
            );
            return;
        };
        if let Some(key) = self.selected_line() {
            return self.draw_line_of_checklist(data, key, canvas, area, now);
        }
        let answer = data.polled_list(self.which, snapshot);
        let panel = Panel::new(self.name().title).with_alarm(style_for_alarm_level(
            data.payment_signal(self.which).level(),
        ));
        if let Some(why) = snapshot.signals_off.get(&data.signal_behind(self.which)) {
            return panel.draw_text(canvas, area, &setup_lines(why));
        }
        let mut lines = vec![self.headline(data, snapshot)];
        if answer.value().is_some() {
            lines.extend(self.summary_lines(data, canvas, area));
        }
        lines.extend(marking::marked_records_summary_line(data, self));
        lines.extend(rows::new_rows_notice(
            self.list.hidden_new_row_count(),
            "record",
            "records",
        ));
        let rest = draw_screen_summary(canvas, area, &panel, &lines);
        if let Some(why) = answer.missing_value_reason() {
            return self.list_panel(data).draw_text(
                canvas,
                rest,
                &[data_unavailable_line("this list", why)],
            );
        }
        if self.list.row_order().is_empty() {
            let text = match self.records_before_filter(data).len() {
                0 if self.selection.is_some() => {
                    " No payment is left in this group. Press Esc for all."
                }
                0 if !snapshot.warnings.is_empty() => {
                    " ? No records are visible, but there may be some."
                }
                0 => "ok No records.",
                _ => {
                    " ! The filter hides every record. Press / to change it, or Esc for all \
                 groups."
                }
            };
            return self
                .list_panel(data)
                .draw_text(canvas, rest, &[Line::plain(text)]);
        }
        self.draw_rows_and_preview(data, canvas, rest, now);
    }
}

impl RecordsScreenState {
    fn selected_line(&self) -> Option<LineKey> {
        if let Some(OverviewPaymentGroup::Line(key)) = self.selection {
            Some(key)
        } else {
            None
        }
    }

    /// Whether the rows need the room of the summary's details, because the window is low and they are many.
    fn is_crowded(&self, area: Rect) -> bool {
        let spare = usize::from(area.height).saturating_sub(self.list.row_order().len());
        area.height < HEIGHT_FOR_WHOLE_SUMMARY && spare < ROWS_AROUND_LIST
    }

    /// Returns the lines below the headline. Above a crowded list, the groups share one line.
    fn summary_lines(&self, data: &ConsoleData, canvas: &Canvas<'_>, area: Rect) -> Vec<Line> {
        let mut lines = self.state_or_cause_count_lines(data);
        if !self.is_crowded(area) {
            lines.push(self.filter_line(data));
            return lines;
        }
        if lines.len() > 1 {
            let groups = self.counts_by_state_or_cause(data).into_iter();
            let groups: Vec<String> = groups
                .map(|(group, count)| format!("{count} {}", group.label(data)))
                .collect();
            let line = Line::new(StyleRole::Key, " f ").append_plain(groups.join(" · "));
            lines =
                vec![line.shortened(usize::from(area.width.saturating_sub(5)), canvas.charset())];
        }
        if !self.filter.is_empty() {
            lines.push(self.filter_line(data));
        }
        lines
    }

    /// Draws the purchases of one line under its own count and money, because they need not be stuck.
    fn draw_line_of_checklist(
        &self,
        data: &ConsoleData,
        key: LineKey,
        canvas: &mut Canvas<'_>,
        area: Rect,
        now: Now,
    ) {
        let all = data.checklist().lines.remove(&key).unwrap_or_default();
        let heading = Line::new(
            StyleRole::Heading,
            format!(" {} {}   {}", all.count, key.subject.label(), all.money),
        )
        .append_styled(StyleRole::Key, "   Esc ")
        .append_styled(StyleRole::Dim, "all");
        let mut lines = vec![heading];
        if !self.is_crowded(area) || !self.filter.is_empty() {
            lines.push(self.filter_line(data));
        }
        lines.extend(marking::marked_records_summary_line(data, self));
        lines.extend(rows::new_rows_notice(
            self.list.hidden_new_row_count(),
            "record",
            "records",
        ));
        let rest = draw_screen_summary(canvas, area, &Panel::new("From the Overview"), &lines);
        self.draw_rows_and_preview(data, canvas, rest, now);
    }

    /// Draws the rows, with a preview of the selected record beside or below them.
    fn draw_rows_and_preview(
        &self,
        data: &ConsoleData,
        canvas: &mut Canvas<'_>,
        area: Rect,
        now: Now,
    ) {
        let room = canvas.layout_size();
        let ids = self.list.row_order();
        let below = area
            .height
            .saturating_sub(Panel::height_for(canvas, ids.len() + 1));
        let (list, preview) = if room.has_preview() {
            split_columns(area, PREVIEW_PANE_WIDTH)
        } else if room == LayoutSize::One && below >= SHORT_PREVIEW_HEIGHT {
            split_bottom(area, SHORT_PREVIEW_HEIGHT)
        } else {
            (area, Rect::default())
        };
        let position = self.list.cursor_index().map_or(0, |index| index + 1);
        let note = format!(
            "by {}, row {position} of {}",
            self.sort_label(data),
            ids.len()
        );
        let note = Line::new(StyleRole::Dim, note);
        let rows = self
            .list_panel(data)
            .with_note(note)
            .draw_for_rows(canvas, list);
        let (columns, cells) = columns::record_list_columns(data, ids);
        let what = Table {
            columns: &columns,
            rows: ids.len(),
            selected: self.list.cursor_index(),
        };
        let row = |index: usize| {
            ids.get(index)
                .map_or_default(|id| columns::record_row_cells(data, id, &cells, now))
        };
        table::draw_down_to_frame(canvas, rows, what, rows::table_layout_for_area(rows), row);
        let Some(id) = self.list.cursor() else { return };
        if room.has_preview() {
            Panel::new("Selected").draw_text(
                canvas,
                preview,
                &record::preview_lines(data, id, now),
            );
        } else if !preview.is_empty() {
            draw_short_preview(data, id, canvas, preview, now);
        }
    }

    fn list_panel(&self, data: &ConsoleData) -> Panel {
        Panel::new(if data.signal_behind(self.which) == Signal::Stuck {
            "Records"
        } else {
            "Payments"
        })
    }

    /// Returns the number of this list's payments that are only pending too long, if there are any.
    fn pending_count(&self, data: &ConsoleData) -> Option<ExactOrCappedCount> {
        let pending = data.snapshot()?.signal_count(Signal::Pending)?.count;
        (pending.lower_bound() > 0 && data.lists_pending(self.which)).then_some(pending)
    }

    fn headline(&self, data: &ConsoleData, snapshot: &Snapshot) -> Line {
        let limit = format_duration_for_prose(data.setup.context.policy.stuck_after);
        let (state, meaning) = match self.which {
            RecordListKind::Stuck if data.has_idempotency_table() => {
                ("stuck", format!("lease expired over {limit} ago"))
            }
            RecordListKind::Stuck => ("stuck", format!("open for over {limit}")),
            RecordListKind::Unknown => ("with unknown outcome", "money may have moved".to_owned()),
        };
        let Reading::Known(level, counted) = data.payment_signal(self.which) else {
            let why = snapshot
                .warnings
                .first()
                .map_or("it could not be counted", |warning| &warning.what);
            return data_unavailable_line(&format!("the number of payments {state}"), why);
        };
        let mut line = signed(level, format!("{} {state}", counted.label()));
        if counted.count.lower_bound() > 0 {
            let money = if counted.money.is_empty() {
                "amount not known".to_owned()
            } else {
                counted.money.to_string()
            };
            line.push(StyleRole::Heading, format!("   {money}"));
            line.push(StyleRole::Dim, format!("   {meaning}"));
        }
        if let Some(pending) = self.pending_count(data) {
            line.push(StyleRole::Dim, format!("; {pending} more pending too long"));
        }
        line
    }

    /// Returns one line for each group of payments with the same state or cause, or only the line of the selected
    /// group.
    fn state_or_cause_count_lines(&self, data: &ConsoleData) -> Vec<Line> {
        let groups = self.counts_by_state_or_cause(data).into_iter();
        let shown = groups.filter(|(one, _)| self.selection.as_ref().is_none_or(|own| own == one));
        let role = self
            .selection
            .as_ref()
            .map_or(StyleRole::Normal, |_| StyleRole::Selected);
        let mut lines: Vec<Line> = shown
            .take(MAX_PAYMENT_GROUPS_SHOWN)
            .map(|(selection, count)| {
                Line::new(StyleRole::Heading, format!(" {count:>5}  "))
                    .append_styled(role, selection.label(data))
            })
            .collect();
        if let Some(last) = lines.pop() {
            let hint = if self.selection.is_some() {
                "next group, Esc all"
            } else {
                "shows one group"
            };
            lines.push(
                last.append_styled(StyleRole::Key, "   f ")
                    .append_styled(StyleRole::Dim, hint),
            );
        }
        lines
    }

    fn sort_label(&self, data: &ConsoleData) -> String {
        let glyphs = data.setup.look.glyphs;
        let arrow = if self.order == SortDirection::Pressing {
            glyphs.order.0
        } else {
            glyphs.order.1
        };
        format!("{} {arrow}", self.sort.as_str())
    }

    /// Describes the filter and the number of rows.
    fn filter_line(&self, data: &ConsoleData) -> Line {
        let filter = if self.filter.is_empty() {
            "none"
        } else {
            &self.filter
        };
        let total = self.records_before_filter(data).len();
        // A poll returns one page of records, so say if there are more.
        let page = match self
            .total_record_count(data)
            .filter(|_| self.selection.is_none())
        {
            Some(all) if usize::try_from(all.lower_bound()).is_ok_and(|all| all > total) => {
                format!(" (oldest of {all})")
            }
            Some(_) | None => String::new(),
        };
        if let Some(term) = filter::first_invalid_filter_term(data, &self.filter) {
            return Line::new(
                StyleRole::Caution,
                format!(" ! Invalid filter term {term}. Examples: amount>1000.50 age>1h try>2"),
            );
        }
        let shown = self.list.row_order().len();
        Line::new(StyleRole::Dim, " Filter: ")
            .append_plain(filter)
            .append_styled(StyleRole::Dim, format!("   {shown} of {total}{page}"))
    }

    /// Returns the total number of records, if it is known.
    fn total_record_count(&self, data: &ConsoleData) -> Option<ExactOrCappedCount> {
        let Reading::Known(_, counted) = data.payment_signal(self.which) else {
            return None;
        };
        Some(match (counted.count, self.pending_count(data)) {
            (count, None) => count,
            (ExactOrCappedCount::Exactly(count), Some(ExactOrCappedCount::Exactly(pending))) => {
                ExactOrCappedCount::Exactly(count.saturating_add(pending))
            }
            (count, Some(pending)) => ExactOrCappedCount::MoreThan(
                count.lower_bound().saturating_add(pending.lower_bound()) - 1,
            ),
        })
    }
}

/// The maximum width of a record's id in a title.
const MAX_RECORD_NAME_WIDTH: usize = 48;

/// Draws the selected record's state below the list, in a window that has no room beside it.
fn draw_short_preview(
    data: &ConsoleData,
    id: &RecordId,
    canvas: &mut Canvas<'_>,
    area: Rect,
    now: Now,
) {
    let sentence = match (data.findings_of_unlisted(id), data.newest_known_record(id)) {
        (Some(findings), _) => findings.most_urgent.sentence(),
        (None, Some(record)) => {
            let page = record::page(data, record, now);
            page.describe_holder().unwrap_or_else(|| page.sentence())
        }
        (None, None) => return,
    };
    let name = truncate_to_width(
        &data.payment_display_label(id),
        MAX_RECORD_NAME_WIDTH,
        EndKeptOnTruncation::End,
        canvas.charset(),
    );
    let note = Line::new(StyleRole::Dim, "Records are never deleted here");
    Panel::new(name)
        .with_note(note)
        .draw_text(canvas, area, &[Line::plain(sentence)]);
}

/// Says how to turn on a list for which the mapping has no state.
fn setup_lines(why: &str) -> [Line; 3] {
    [
        Line::plain("This signal is not configured."),
        Line::plain(
            "To turn it on, list the statuses of an unfinished payment as `open` or `unknown` on the payments in unstuck.toml, or run unstuck init.",
        ),
        Line::new(StyleRole::Dim, why),
    ]
}
