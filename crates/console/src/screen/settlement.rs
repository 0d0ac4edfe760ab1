//! Tab 6, Settlement: the breaks between the provider's reports and our database.
//!
//! ```text
//!    KIND       COUNT             MONEY  OLDEST  MEANING
//! !! orphan         2        EUR 143.90   9m02s  only in the report: likely stuck
//!    ID     KIND     OURS        THEIRS    DIFFER   AGE    OWNER
//! !! rb_71  orphan      -     EUR 75.00  EUR 75.00  9m02s  -
//! ```
//!
//! A break is a difference to check, and not always an error. The screen never changes a payment.
//! Actions are available only through the menu, for a break whose record is known.

use std::collections::BTreeMap;

use ratatui::layout::Rect;

use super::records::SortDirection;
use crate::data::ConsoleData;
use crate::list::Cursor;
use crate::list::{KeepRowsInPlace, ListState};
use crate::navigation::{ScreenId, TimeDisplayMode};
use crate::requests::UiRequests;
use crate::screen::level::tab_sign;
use crate::sheet::ExportSheet;
use crate::tab::{Screen, ScreenInfo};
use crate::ui::layout::{split_bottom, split_columns, split_top};
use crate::ui::widgets::panel::{Panel, wrap_lines};
use crate::ui::widgets::rows::{self, draw_screen_summary, styled_span};
use crate::ui::widgets::table::{Column, TableLayout};
use crate::ui::widgets::tabs::TabSign;
use crate::ui::{Canvas, Line, Span, StyleRole};
use controls::keymap::RowCommand;
use guard::acknowledgement::FindingToAcknowledge;
use monitor::alarm::Level;
use monitor::snapshot::Snapshot;
use payments::answer::DatabaseQueryOutcome;
use payments::ids::RecordId;
use payments::time::{Instant, Now, age, format_duration, format_hh_mm_dated_unless_today};
use reconcile::settlement::{BreakKind, LoadedSettlementReport, Reconciliation, SettlementBreak};
use safetext::safe_truncated_text;

mod files;
mod head;
mod summary;
mod weigh;

pub use weigh::BreakSortKey;

const SETTLEMENT_TAB_INFO: ScreenInfo = ScreenInfo {
    id: ScreenId::SETTLEMENT,
    title: "Settlement",
    word: "reconciliation",
    says: "Settlement: differences between provider reports and our database",
    queries: &["get_reports", "get_breaks"],
};

/// The state of the Settlement screen: the listed settlement breaks by their numbers, the filter and the sort order.
#[derive(Debug, Clone, Default)]
pub struct SettlementScreenState {
    pub list: ListState<i64>,
    /// The kind of settlement break that is shown, or `None` for all kinds.
    pub kind: Option<BreakKind>,
    /// The sort key.
    pub sort: BreakSortKey,
    pub order: SortDirection,
}

impl Screen for SettlementScreenState {
    fn name(&self) -> ScreenInfo {
        SETTLEMENT_TAB_INFO
    }

    fn cursor(&mut self) -> Option<&mut dyn Cursor> {
        Some(&mut self.list)
    }

    fn target(&self, data: &ConsoleData) -> Option<RecordId> {
        selected_settlement_break(data, self)?.record.clone()
    }

    fn finding(&self, data: &ConsoleData) -> Option<FindingToAcknowledge> {
        selected_settlement_break(data, self).map(FindingToAcknowledge::from)
    }

    fn copied(&self, data: &ConsoleData) -> Option<String> {
        let one = selected_settlement_break(data, self)?;
        Some(
            safe_truncated_text(&summary::break_clipboard_text(
                one,
                settlement_report_of_break(loaded_settlement_results(data)?, one),
            ))
            .into_owned(),
        )
    }

    fn sheet(&self, data: &ConsoleData, _: Now) -> Option<ExportSheet> {
        let all = loaded_settlement_results(data)?;
        let by_number: BTreeMap<i64, &SettlementBreak> =
            all.breaks.iter().map(|one| (one.number, one)).collect();
        Some(files::breaks_export_sheet(
            all,
            self.list
                .row_order()
                .iter()
                .filter_map(|number| by_number.get(number).copied()),
        ))
    }

    fn sign(&self, data: &ConsoleData) -> TabSign {
        let Some(snapshot) = data.snapshot() else {
            return tab_sign(Level::NotKnown);
        };
        match &snapshot.reconciliation {
            DatabaseQueryOutcome::NotKnown { .. } => tab_sign(Level::NotKnown),
            _ if matches!(count_overdue_breaks(snapshot), Some((1.., _))) => {
                tab_sign(Level::Caution)
            }
            DatabaseQueryOutcome::Known { value, .. } if !value.reports.is_empty() => TabSign::Calm,
            DatabaseQueryOutcome::Known { .. } | DatabaseQueryOutcome::Off { .. } => {
                TabSign::Unused
            }
        }
    }

    fn on_command(
        &mut self,
        data: &ConsoleData,
        command: RowCommand,
        now: Now,
    ) -> Option<UiRequests> {
        match command {
            RowCommand::Enter if self.list.cursor().is_some() => {
                let none = "No record is known for this break. Press y to copy its details, so that you \
                 can ask the provider.";
                return Some(UiRequests::open_record_or_explain(
                    self.target(data),
                    SETTLEMENT_TAB_INFO.id,
                    none,
                    now,
                ));
            }
            RowCommand::Sort => self.sort = self.sort.next(),
            RowCommand::Reverse => self.order = self.order.reversed(),
            RowCommand::Only => {
                self.kind = loaded_settlement_results(data)
                    .and_then(|all| weigh::next_break_kind_filter(self.kind, &all.breaks));
            }
            _ => return None,
        }
        self.sync(data, KeepRowsInPlace::No);
        Some(UiRequests::none())
    }

    fn view(&self, data: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
        let panel = Panel::new("Settlement");
        let Some(all) = loaded_settlement_results(data) else {
            let why = data
                .snapshot()
                .map_or(Some("no data from the database yet"), |seen| {
                    seen.reconciliation.missing_value_reason()
                });
            let inside = panel.draw(canvas, area);
            return rows::draw_unavailable_reason(canvas, inside, "settlement breaks", why);
        };
        if all.reports.is_empty() {
            return panel.draw_text(canvas, area, &head::no_settlement_report_lines());
        }
        let rest = draw_screen_summary(
            canvas,
            area,
            &panel,
            &head::settlement_summary_lines(data, all, self, canvas.charset(), now),
        );
        let (rest, dictum) = split_bottom(rest, u16::from(rest.height > 4));
        canvas.draw_line(dictum, &Line::new(StyleRole::Dim, READ_ONLY_REMINDER));
        if canvas.layout_size().has_preview() {
            let (list, beside) = split_columns(rest, 45);
            draw_settlement_breaks(data, self, all, canvas, list, now);
            draw_break_details_and_reports(data, self, all, canvas, beside, now);
        } else {
            draw_settlement_breaks(data, self, all, canvas, rest, now);
        }
    }

    fn sync(&mut self, data: &ConsoleData, reading: KeepRowsInPlace) {
        let Some(all) = loaded_settlement_results(data) else {
            return;
        };
        // Reset the filter when its last break is settled, or an empty list would hide the other
        // kinds.
        if !all.breaks.iter().any(|one| Some(one.kind) == self.kind) {
            self.kind = None;
        }
        let mut shown: Vec<&SettlementBreak> = all
            .breaks
            .iter()
            .filter(|one| self.kind.is_none_or(|kind| one.kind == kind))
            .collect();
        shown.sort_by(|a, b| weigh::compare_breaks_by_urgency(self.sort, a, b));
        if self.order == SortDirection::Reversed {
            shown.reverse();
        }
        self.list
            .sync_rows(shown.into_iter().map(|one| one.number).collect(), reading);
    }
}

fn loaded_settlement_results(data: &ConsoleData) -> Option<&Reconciliation> {
    data.snapshot()?.reconciliation.value()
}

fn selected_settlement_break<'a>(
    data: &'a ConsoleData,
    state: &SettlementScreenState,
) -> Option<&'a SettlementBreak> {
    let number = state.list.cursor()?;
    loaded_settlement_results(data)?
        .breaks
        .iter()
        .find(|one| one.number == *number)
}

fn settlement_report_of_break<'a>(
    all: &'a Reconciliation,
    one: &SettlementBreak,
) -> Option<&'a LoadedSettlementReport> {
    all.reports.iter().find(|report| report.hash == one.report)
}

/// Returns the number of settlement breaks older than a day and the time of the oldest, or `None` if not known.
pub(crate) fn count_overdue_breaks(snapshot: &Snapshot) -> Option<(usize, Option<Instant>)> {
    let all = snapshot.reconciliation.value()?;
    let old = all
        .breaks
        .iter()
        .map(SettlementBreak::began_at)
        .filter(|when| age(*when, snapshot.db_now) > weigh::OVERDUE_BREAK_AGE);
    Some((old.clone().count(), old.min()))
}

const BREAK_COLUMNS: &[Column] = &[
    Column::for_text("ID", 6, 0).with_max_width(10),
    Column::for_text("KIND", 9, 1),
    Column::for_numbers("OUR AMOUNT", 12, 1).with_max_width(22),
    Column::for_numbers("THEIR AMOUNT", 12, 1).with_max_width(22),
    Column::for_numbers("DIFFER BY", 11, 3).with_max_width(22),
    Column::for_text("AGE", 6, 2).with_max_width(16),
    Column::for_text("OWNER", 6, 2).with_max_width(16),
    Column::for_ids("PROVIDER ID", 12, 4).with_max_width(28),
];

fn break_row_cells(data: &ConsoleData, one: &SettlementBreak, now: Now) -> Vec<Span> {
    let at = data.database_time_for_ages(now);
    let (sign, role) = summary::break_severity_marker(one.kind);
    let when = one.began_at();
    let when = match data.zone {
        TimeDisplayMode::Ages => format_duration(age(when, at)),
        TimeDisplayMode::Utc => format_hh_mm_dated_unless_today(when, at),
    };
    let differ = weigh::break_amount_difference(one)
        .map_or_else(|| "-".to_owned(), |money| money.to_string());
    let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
    vec![
        styled_span(role, sign),
        styled_span(StyleRole::Normal, format!("rb_{}", one.number)),
        styled_span(role, one.kind.as_str()),
        styled_span(
            StyleRole::Normal,
            summary::format_amount_or_dash(one.ours.as_ref()),
        ),
        styled_span(
            StyleRole::Normal,
            summary::format_amount_or_dash(one.theirs.as_ref()),
        ),
        styled_span(StyleRole::Normal, differ),
        styled_span(StyleRole::Normal, when),
        styled_span(
            StyleRole::Normal,
            or_dash(one.owner.as_ref().map(ToString::to_string)),
        ),
        styled_span(
            StyleRole::Normal,
            or_dash(one.provider_ref.as_ref().map(ToString::to_string)),
        ),
    ]
}

/// The reminder that is always shown at the bottom of this screen.
const READ_ONLY_REMINDER: &str =
    " A break is a difference to check, not always an error. This tab only reads.";

/// Draws the counts of settlement breaks by kind and by age, and the list of breaks. A small window also gets a line
/// about the break under the cursor.
fn draw_settlement_breaks(
    data: &ConsoleData,
    state: &SettlementScreenState,
    all: &Reconciliation,
    canvas: &mut Canvas<'_>,
    area: Rect,
    now: Now,
) {
    let at = data.database_time_for_ages(now);
    let area = Panel::new("Breaks").draw_for_rows(canvas, area);
    let rest = if area.height >= 13 && rows::table_layout_for_area(area) == TableLayout::Rows {
        let (kinds, rest) = split_top(area, 6);
        head::draw_break_kinds_table(canvas, kinds, all, state.kind, at);
        canvas.regions.retarget_rows(kinds, |_| None);
        rest
    } else {
        let (line, rest) = split_top(area, u16::from(area.height > 5));
        canvas.draw_line(line, &head::break_counts_by_kind_line(all));
        rest
    };
    let (ages, rest) = split_top(rest, u16::from(rest.height > 5));
    canvas.draw_line(ages, &head::break_counts_by_age_line(all, at));
    let (_, rest) = split_top(rest, u16::from(rest.height > 7));
    let (list, under) = split_bottom(
        rest,
        u16::from(!canvas.layout_size().has_preview() && rest.height > 3),
    );
    if all.breaks.is_empty() {
        canvas.draw_line(list, &head::no_open_breaks_line(all));
        return;
    }
    let row = |number: &i64| {
        all.breaks
            .iter()
            .find(|one| one.number == *number)
            .map(|one| break_row_cells(data, one, now))
    };
    rows::draw_list_rows(
        canvas,
        list,
        BREAK_COLUMNS,
        (state.list.row_order(), state.list.cursor_index()),
        row,
    );
    if let Some(one) = selected_settlement_break(data, state) {
        canvas.draw_line(under, &summary::break_summary_line(one));
    }
}

/// The height reserved for the list of settlement reports below the details of a break.
const REPORT_LIST_HEIGHT: u16 = 9;

/// Draws the selected break's details and the list of settlement reports, in windows of 120 columns or more.
fn draw_break_details_and_reports(
    data: &ConsoleData,
    state: &SettlementScreenState,
    all: &Reconciliation,
    canvas: &mut Canvas<'_>,
    area: Rect,
    now: Now,
) {
    let at = data.database_time_for_ages(now);
    let mut below = area;
    if let Some(one) = selected_settlement_break(data, state) {
        let lines =
            summary::settlement_break_detail_lines(one, settlement_report_of_break(all, one));
        let lines = wrap_lines(&lines, usize::from(area.width.saturating_sub(4)), canvas);
        let wanted = u16::try_from(lines.len())
            .unwrap_or(u16::MAX)
            .saturating_add(2);
        let most = if area.height > 24 {
            area.height.saturating_sub(REPORT_LIST_HEIGHT)
        } else {
            area.height
        };
        let (place, rest) = split_top(area, wanted.min(most));
        let inside = Panel::new("Selected").draw(canvas, place);
        canvas.draw_lines(inside, &lines);
        below = rest;
    }
    if below.height > 4 {
        let inside = Panel::new("Reports").draw(canvas, below);
        let lines = wrap_lines(
            &head::settlement_report_list_lines(all, at),
            usize::from(inside.width),
            canvas,
        );
        canvas.draw_lines(inside, &lines);
    }
}
