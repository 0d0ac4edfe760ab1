//! Tabs 2 and 3, Stuck and Unknown: the waiting records, their causes and their next steps.
//!
//! ```text
//!  !! 9 STUCK   EUR 1,086.70   their lease expired more than 5 min ago
//!      6  acme-psp answered late or not at all
//!      3  no answer of acme-psp is stored                      f shows one group
//!     SCOPE    KEY        AGE     STUCK AT         AMOUNT      TRY  NEXT
//! > !! shop-eu  …7Q4K-91   21m23s  provider_called  EUR 128.40    3  lookup
//! ```
//!
//! Each row is a record id, and its cells are looked up by that id. A row can therefore never show
//! one record and act on another.

use std::collections::HashSet;

use ratatui::layout::Rect;

use super::record;
use crate::data::ConsoleData;
use crate::data::open_payments::OverviewPaymentGroup;
use crate::keys::keymap::RowCommand;
use crate::list::Cursor;
use crate::list::{KeepRowsInPlace, ListState};
use crate::navigation::ScreenFocusTarget;
use crate::navigation::ScreenId;
use crate::requests::{DialogToOpen, RecordSelectionChange, UiRequests};
use crate::sheet::ExportSheet;
use crate::tab::{Screen, ScreenInfo};
use crate::ui::layout::{LayoutSize, split_bottom, split_left, split_top};
use crate::ui::widgets::panel::wrap_lines;
use crate::ui::widgets::rows::{self, data_unavailable_line, draw_screen_summary};
use crate::ui::widgets::table::{self, Table};
use crate::ui::{Canvas, Line, StyleRole};
use monitor::snapshot::{Signal, Snapshot};
use payments::answer::DatabaseQueryOutcome;
use payments::ids::RecordId;
use payments::money::ExactOrCappedCount;
use payments::record::Record;
use payments::text::wide::{EndKeptOnTruncation, truncate_to_width};
use payments::time::{Now, format_duration_for_prose};

mod columns;
mod filter;
mod marking;
mod sorting;

pub use filter::{filter_ends_in_keyword_prefix, record_matches_filter};
pub use marking::mark_or_unmark_records;
use sorting::compare_records_by_urgency;
pub use sorting::{RecordSortKey, SortDirection};

/// The maximum number of groups of payments, by state or by cause, that are shown above the rows.
const MAX_PAYMENT_GROUPS_SHOWN: usize = 4;
/// The width of the preview pane.
const PREVIEW_PANE_WIDTH: u16 = 46;

const STUCK_TAB_INFO: ScreenInfo = ScreenInfo {
    id: ScreenId::STUCK_PAYMENTS,
    titles: ["Stuck", "Stuck"],
    word: "stuck",
    says: "Stuck: idempotency records that block customers' retries",
    queries: &["get_stuck"],
};

const UNKNOWN_OUTCOME_TAB_INFO: ScreenInfo = ScreenInfo {
    id: ScreenId::UNKNOWN_OUTCOME,
    titles: ["Unknown", "Unkn"],
    word: "unknown",
    says: "Unknown: payments with unknown outcome, which may have been charged",
    queries: &["get_unknown"],
};

/// Whether a list shows the stuck records or those with an unknown outcome.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum RecordListKind {
    #[default]
    Stuck,
    Unknown,
}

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
    pub fn for_unknown_outcome_tab() -> Self {
        Self {
            which: RecordListKind::Unknown,
            ..Self::default()
        }
    }

    fn records_query_result<'w>(
        &self,
        snapshot: &'w Snapshot,
    ) -> &'w DatabaseQueryOutcome<Vec<Record>> {
        match self.which {
            RecordListKind::Stuck => &snapshot.stuck,
            RecordListKind::Unknown => &snapshot.unknown,
        }
    }

    fn records<'w>(&self, data: &'w ConsoleData) -> &'w [Record] {
        data.snapshot()
            .and_then(|snapshot| self.records_query_result(snapshot).value())
            .map_or(&[], Vec::as_slice)
    }

    /// Whether any row matches a filter.
    pub fn filter_matches_any_row(&self, data: &ConsoleData, filter: &str) -> bool {
        self.records(data)
            .iter()
            .any(|record| record_matches_filter(data, record, filter))
    }

    /// Returns the records to show before the text filter is applied. If a group was selected on the Overview, they may
    /// include payments that put no money at risk, which the Stuck and Unknown tabs otherwise leave out.
    fn records_before_filter<'w>(&self, data: &'w ConsoleData) -> Vec<&'w Record> {
        match &self.selection {
            Some(selection) => data.records_in_overview_group(selection),
            None => self.records(data).iter().collect(),
        }
    }

    /// Counts the records of this list by payment state. While no record has a known state, it counts them by the cause
    /// of being stuck instead.
    fn counts_by_state_or_cause(&self, data: &ConsoleData) -> Vec<(OverviewPaymentGroup, usize)> {
        let here: HashSet<&RecordId> = self.records(data).iter().map(|one| &one.id).collect();
        let states = data.states_of_open_payments().into_iter();
        let mut all: Vec<OverviewPaymentGroup> = states.map(OverviewPaymentGroup::State).collect();
        if all.is_empty() {
            let causes = data.payments_grouped_by_cause().iter();
            all.extend(causes.map(|group| OverviewPaymentGroup::Cause(group.why.clone())));
        } else {
            all.push(OverviewPaymentGroup::Unasked);
        }
        all.extend(self.selection.clone().filter(|own| !all.contains(own)));
        let count = |selection: OverviewPaymentGroup| {
            let selected = data.records_in_overview_group(&selection);
            let is_shown = self.selection.as_ref() == Some(&selection)
                || selected.iter().any(|record| here.contains(&record.id));
            is_shown.then_some((selection, selected.len()))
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

    /// Returns the titles of this tab. If no idempotency table is mapped, the tab of payments with an unknown outcome
    /// takes the titles of the Stuck tab.
    fn titles(&self, data: &ConsoleData) -> [&'static str; 2] {
        match self.which {
            _ if data.has_idempotency_table() => self.name().titles,
            RecordListKind::Stuck => ["Records"; 2],
            RecordListKind::Unknown => STUCK_TAB_INFO.titles,
        }
    }

    fn count(&self, data: &ConsoleData) -> (String, StyleRole) {
        tab_count_label(
            data,
            if self.which == RecordListKind::Stuck {
                Signal::Stuck
            } else {
                Signal::Unknown
            },
        )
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
        let is_read = |snapshot| self.records_query_result(snapshot).value().is_some();
        if !data.snapshot().is_some_and(is_read) {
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
                    .filter_map(|id| data.newest_known_record(id));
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
        let answer = self.records_query_result(snapshot);
        let mut lines = vec![self.headline(data, snapshot)];
        if answer.value().is_some() {
            lines.extend(self.state_or_cause_count_lines(data));
            lines.push(self.filter_and_sort_line(data, snapshot));
        }
        lines.extend(marking::marked_records_summary_line(data, self));
        lines.extend(rows::new_rows_notice(
            self.list.hidden_new_row_count(),
            "record",
            "records",
        ));
        let rest = draw_screen_summary(canvas, area, &lines);
        if let Some(why) = answer.missing_value_reason() {
            let lines = wrap_lines(
                &[data_unavailable_line("this list", why)],
                usize::from(area.width),
                canvas,
            );
            canvas.draw_lines(rest, &lines);
            return;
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
            canvas.draw_line(rest, &Line::plain(text));
            return;
        }
        self.draw_rows_and_preview(data, canvas, rest, now);
    }
}

impl RecordsScreenState {
    /// Draws the rows, with a preview of the selected record beside or below them.
    fn draw_rows_and_preview(
        &self,
        data: &ConsoleData,
        canvas: &mut Canvas<'_>,
        area: Rect,
        now: Now,
    ) {
        let room = canvas.layout_size();
        let (list, preview) = if room.has_preview() {
            split_left(area, area.width.saturating_sub(PREVIEW_PANE_WIDTH))
        } else {
            (area, Rect::default())
        };
        let (rows, below) = split_bottom(
            list,
            if room == LayoutSize::One && list.height > 12 {
                5
            } else {
                0
            },
        );
        let ids = self.list.row_order();
        let (columns, cells) = columns::record_list_columns(data, ids);
        let what = Table {
            columns: &columns,
            rows: ids.len(),
            selected: self.list.cursor_index(),
        };
        let row = |index: usize| {
            ids.get(index)
                .map(|id| columns::record_row_cells(data, id, &cells, now))
                .unwrap_or_default()
        };
        let hidden = if rows.width < 76 {
            table::draw_rows_as_cards(canvas, rows, what, row)
        } else {
            table::draw_table(canvas, rows, what, row)
        };
        let Some(id) = self.list.cursor() else { return };
        if room.has_preview() {
            let (_, inside) = split_left(preview, 1);
            let lines = wrap_lines(
                &record::record_preview_lines(data, id, now),
                usize::from(inside.width),
                canvas,
            );
            canvas.draw_lines(inside, &lines);
        } else {
            draw_lines_below_list(data, id, hidden, canvas, below, now);
        }
    }

    fn headline(&self, data: &ConsoleData, snapshot: &Snapshot) -> Line {
        let pulse = |signal| snapshot.signal_count(signal);
        let (signal, state) = match self.which {
            RecordListKind::Stuck => (Signal::Stuck, "STUCK"),
            RecordListKind::Unknown if !data.has_idempotency_table() => (Signal::Unknown, "STUCK"),
            RecordListKind::Unknown => (Signal::Unknown, "WITH UNKNOWN OUTCOME"),
        };
        let limit = format_duration_for_prose(data.setup.context.policy.stuck_after);
        let more = match self.which {
            RecordListKind::Stuck => format!("their lease expired more than {limit} ago"),
            RecordListKind::Unknown => {
                match pulse(Signal::Pending).filter(|pending| pending.count.lower_bound() > 0) {
                    Some(pending) => format!(
                        "money may have moved; {} more are pending too long",
                        pending.count
                    ),
                    None if !data.has_idempotency_table() => format!("open for more than {limit}"),
                    None => "money may have moved".to_owned(),
                }
            }
        };
        match pulse(signal) {
            None => Line::new(StyleRole::BadgeUnknown, " ? NOT KNOWN ").append_plain(format!(
                "   the number of payments {}",
                state.to_lowercase()
            )),
            Some(p) if p.count.lower_bound() == 0 => match snapshot.warnings.first() {
                Some(warning) => Line::new(StyleRole::Unknown, format!(" ? {}", warning.what)),
                None => Line::new(
                    StyleRole::Good,
                    format!("ok   No payments {}.", state.to_lowercase()),
                ),
            },
            Some(p) => {
                let money = if p.money.is_empty() {
                    "amount not known".to_owned()
                } else {
                    p.money.to_string()
                };
                Line::new(
                    StyleRole::BadgeCritical,
                    format!(" !! {} {state} ", p.count),
                )
                .append_styled(StyleRole::Heading, format!("   {money}"))
                .append_styled(StyleRole::Dim, format!("   {more}"))
            }
        }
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
                    .append_styled(role, selection.label())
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

    /// Describes the filter, the sort order and the number of rows.
    fn filter_and_sort_line(&self, data: &ConsoleData, snapshot: &Snapshot) -> Line {
        let glyphs = data.setup.look.glyphs;
        let arrow = if self.order == SortDirection::Pressing {
            glyphs.order.0
        } else {
            glyphs.order.1
        };
        let filter = if self.filter.is_empty() {
            "none"
        } else {
            &self.filter
        };
        let total = self.records_before_filter(data).len();
        // A poll returns one page of records, so say if there are more.
        let page = match self
            .total_record_count(snapshot)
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
            .append_styled(StyleRole::Dim, "   Sort: ")
            .append_plain(format!("{} {arrow}", self.sort.as_str()))
            .append_styled(
                StyleRole::Dim,
                format!("   {shown} of {total}{page}, rows stay in place"),
            )
    }

    /// Returns the total number of records, if it is known.
    fn total_record_count(&self, snapshot: &Snapshot) -> Option<ExactOrCappedCount> {
        let count = |signal| snapshot.signal_count(signal).map(|pulse| pulse.count);
        match self.which {
            RecordListKind::Stuck => count(Signal::Stuck),
            RecordListKind::Unknown => match (count(Signal::Unknown)?, count(Signal::Pending)) {
                (
                    ExactOrCappedCount::Exactly(unknown),
                    Some(ExactOrCappedCount::Exactly(pending)),
                ) => Some(ExactOrCappedCount::Exactly(unknown.saturating_add(pending))),
                (unknown, pending) => {
                    let least = pending
                        .map_or(0, ExactOrCappedCount::lower_bound)
                        .saturating_add(unknown.lower_bound());
                    Some(ExactOrCappedCount::MoreThan(least.saturating_sub(1)))
                }
            },
        }
    }
}

/// The maximum width of a record's id in front of a sentence.
const MAX_RECORD_NAME_WIDTH: usize = 48;

/// Draws the lines below the list at 80x24: the selected record's state and the note about
/// deleting.
fn draw_lines_below_list(
    data: &ConsoleData,
    id: &RecordId,
    hidden: usize,
    canvas: &mut Canvas<'_>,
    area: Rect,
    now: Now,
) {
    let (_, area) = split_top(area, 1);
    let mut lines = Vec::new();
    if let Some(record) = data.newest_known_record(id) {
        let (sentence, _) = record::describe_record_state(data, record, now);
        let name = truncate_to_width(
            &data.payment_display_label(id),
            MAX_RECORD_NAME_WIDTH,
            EndKeptOnTruncation::End,
            canvas.charset(),
        );
        lines.push(Line::plain(format!(" {name}: ")).append_plain(sentence));
    }
    let mut wrapped = wrap_lines(&lines, usize::from(area.width), canvas);
    wrapped.truncate(2);
    if hidden > 0 {
        wrapped.push(Line::new(
            StyleRole::Dim,
            format!(" {hidden} more below (G = last)."),
        ));
    }
    wrapped.push(Line::new(
        StyleRole::Dim,
        " Records are never deleted here. Press Del to see why, and what to do instead.",
    ));
    canvas.draw_lines(area, &wrapped);
}

/// Returns the count that is shown in a tab's title, with its style. It is `?` when the count is not known.
fn tab_count_label(data: &ConsoleData, signal: Signal) -> (String, StyleRole) {
    let Some(snapshot) = data.snapshot() else {
        return ("?".into(), StyleRole::Unknown);
    };
    match snapshot.signal_count(signal) {
        None if snapshot.signals_off.contains_key(&signal) => ("-".into(), StyleRole::Dim),
        None => ("?".into(), StyleRole::Unknown),
        // A count of zero is not trusted while rows may be hidden or stale.
        Some(pulse) if pulse.count.lower_bound() == 0 && !snapshot.warnings.is_empty() => {
            ("?".into(), StyleRole::Unknown)
        }
        Some(pulse) if pulse.count.lower_bound() == 0 => ("0".into(), StyleRole::Normal),
        Some(pulse) => {
            let level = monitor::alarm::signal_alarm_level(pulse, &data.setup.normals);
            (
                pulse.count.format_compact(),
                super::overview::style_for_alarm_level(level),
            )
        }
    }
}
