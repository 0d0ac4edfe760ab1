//! Tab 1, Overview: what is wrong, the checklist of the incident, the next step, and why.
//!
//! ```text
//!  !! 6 PAYMENTS STUCK   Customers were charged.
//!     EUR 362.80 · JPY 25,200      since 06:02:19Z (37 s)      6 of them in the last minute
//!
//!    4 charged but not recorded  EUR 362.80   F     mark as paid
//!    2 declined                  JPY 25,200   F     mark as failed
//!
//!  DO   F  resume 6: 4 as paid, 2 as failed
//!  WHY  6 payments   pod-b was killed after calling labpay
//! ```

use payments::next_step::NextStep;
use ratatui::layout::Rect;

use crate::data::ConsoleData;
use crate::data::checklist::{LineKey, Subject};
use crate::data::latest_poll::DataFreshness;
use crate::data::open_payments::OverviewPaymentGroup;
use crate::effect::{Effect, RefundScope};
use crate::keys::keymap::RowCommand;
use crate::list::Cursor;
use crate::list::{KeepRowsInPlace, ListState};
use crate::navigation::ScreenId;
use crate::navigation::{ConsolePage, ScreenFocusTarget};
use crate::requests::{DialogToOpen, NavigationRequest, UiRequests};
use crate::tab::{Screen, ScreenInfo};
use crate::ui::layout::{inset_horizontally, split_left, split_top};
use crate::ui::widgets::table;
use crate::ui::{Canvas, Line, StyleRole};
use axis::TimeAxis;
use monitor::alarm::Level;
use payments::ids::{ApprovalId, RecordId};
use payments::time::Now;

mod axis;
mod charts;
mod lost;
pub mod next_step;
mod signals;
mod summary;

const OVERVIEW_TAB_INFO: ScreenInfo = ScreenInfo {
    id: ScreenId::OVERVIEW,
    titles: ["Overview", "Overview"],
    word: "overview",
    says: "Overview: what is wrong, what is left to do, and why",
    queries: &[
        "get_pulse",
        "get_rates",
        "get_providers",
        "get_recoverer",
        "get_changes",
        "get_approvals",
    ],
};

/// What Enter opens from a row of the Overview.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum OverviewLinkTarget {
    Line(LineKey),
    Payments(OverviewPaymentGroup),
    Payment(RecordId),
    Approval(RecordId, ApprovalId),
    /// The rows that violate a rule.
    Rule(String),
    Screen(ScreenId),
}

/// A line of the Overview, and what Enter opens from it.
#[derive(Debug, Clone, Default)]
struct OverviewRow {
    line: Line,
    item: Option<OverviewLinkTarget>,
}

#[derive(Debug, Clone, Default)]
pub struct OverviewScreenState {
    pub list: ListState<OverviewLinkTarget>,
    /// The Overview item that the console suggests, which is that of the next action or else the worst one. The cursor
    /// stays on it until the operator moves the cursor.
    suggested: Option<OverviewLinkTarget>,
}

/// The minimum width at which the charts are shown beside the table of monitored signals.
const MIN_WIDTH_FOR_SIDE_CHARTS: u16 = 100;
/// The width of the table of monitored signals, such as the number of stuck payments.
const METRICS_TABLE_WIDTH: u16 = 50;

impl Screen for OverviewScreenState {
    fn name(&self) -> ScreenInfo {
        OVERVIEW_TAB_INFO
    }

    fn cursor(&mut self) -> Option<&mut dyn Cursor> {
        Some(&mut self.list)
    }

    fn sync(&mut self, data: &ConsoleData, _: KeepRowsInPlace) {
        // A cursor that was never moved follows the next step, or else stays on the worst item.
        let was_moved = self.list.cursor() != self.suggested.as_ref();
        let items = summary::overview_link_targets(data);
        let next =
            next_step::suggest_next_action(data, &data.checklist()).and_then(|step| step.item);
        self.suggested = next.or_else(|| items.first().cloned());
        let is_kept = was_moved && self.list.cursor().is_some_and(|one| items.contains(one));
        self.list.sync_rows(items, KeepRowsInPlace::No);
        if let Some(item) = self.suggested.as_ref().filter(|_| !is_kept) {
            self.list.select(item);
        }
    }

    fn focus(&mut self, data: &ConsoleData, _: ScreenFocusTarget) {
        *self = Self::default();
        self.sync(data, KeepRowsInPlace::No);
    }

    fn on_command(
        &mut self,
        data: &ConsoleData,
        command: RowCommand,
        now: Now,
    ) -> Option<UiRequests> {
        Some(match (command, self.list.cursor().cloned()) {
            (RowCommand::Enter, Some(OverviewLinkTarget::Line(key))) => open_line(data, key),
            (RowCommand::Enter, Some(OverviewLinkTarget::Payments(selection))) => {
                list_payments(data, selection)
            }
            (RowCommand::Enter, Some(OverviewLinkTarget::Payment(id))) => {
                UiRequests::navigate_to(ConsolePage::Purchase(id, ScreenId::OVERVIEW))
            }
            (RowCommand::Enter, Some(OverviewLinkTarget::Approval(id, number))) => {
                DialogToOpen::Approval(id, number).into()
            }
            (RowCommand::Enter, Some(OverviewLinkTarget::Rule(id))) => {
                NavigationRequest::Into(ScreenId::RULES, ScreenFocusTarget::Rule(id)).into()
            }
            (RowCommand::Enter, Some(OverviewLinkTarget::Screen(id))) => {
                NavigationRequest::Into(id, ScreenFocusTarget::Whole).into()
            }
            (RowCommand::Enter, None) => UiRequests::info_notice(
                "There is nothing to open here. Press 2 to 8 for the other tabs.",
                now,
            ),
            (RowCommand::LookUpAll, _) => {
                match data.snapshot().map(|_| data.unresolved_records())? {
                    waiting if waiting.is_empty() => {
                        UiRequests::info_notice("No payment needs a look-up.", now)
                    }
                    waiting => {
                        DialogToOpen::LookUp(data.ids_by_least_recent_look_up(waiting.into_iter()))
                            .into()
                    }
                }
            }
            (RowCommand::FinishAll, _) => DialogToOpen::Group(data.ids_for_bulk_resume()).into(),
            _ => return None,
        })
    }

    fn view(&self, data: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
        let rows = summary::overview_summary_rows(data, usize::from(area.width), now);
        let is_lost = matches!(data.data_freshness(now), DataFreshness::Lost(_));
        let Some((snapshot, assessment)) = data.snapshot_with_alarms().filter(|_| !is_lost) else {
            let taken = self.draw_summary(
                rows,
                canvas,
                split_top(area, area.height.saturating_sub(6).max(area.height / 2)).0,
            );
            return lost::draw_connection_details(data, canvas, split_top(area, taken + 1).1, now);
        };
        let (rest, at) = (
            split_top(area, self.draw_summary(rows, canvas, area)).1,
            data.database_time_for_ages(now),
        );
        let axis = TimeAxis::for_incident(
            assessment
                .alarms_to_show()
                .first()
                .and_then(|alarm| alarm.since),
            at,
        );
        let rest = inset_horizontally(split_top(rest, u16::from(rest.height > 8)).1);
        // Without records or responses, the signals would only repeat the summary.
        let has_signals = data.has_idempotency_table() || snapshot.rates.value().is_some();
        if area.width >= MIN_WIDTH_FOR_SIDE_CHARTS && rest.height > 8 {
            let signals = if has_signals { METRICS_TABLE_WIDTH } else { 0 };
            let (left, right) = split_left(rest, rest.width.saturating_sub(signals));
            let role = if assessment.level == Level::Ok {
                StyleRole::Dim
            } else {
                StyleRole::Caution
            };
            if charts::has_chart_data(data, snapshot) {
                charts::draw_charts(data, snapshot, (axis, role), canvas, left);
                signals::draw_metrics_table(data, snapshot, axis, canvas, right);
            } else if has_signals {
                signals::draw_metrics_table(data, snapshot, axis, canvas, rest);
            }
        } else if rest.height > 2 && has_signals {
            signals::draw_metrics_table(data, snapshot, axis, canvas, rest);
        }
    }
}

impl OverviewScreenState {
    /// Draws the summary and returns its height. If it does not fit, it drops its empty rows and
    /// then scrolls with the cursor.
    fn draw_summary(&self, mut rows: Vec<OverviewRow>, canvas: &mut Canvas<'_>, area: Rect) -> u16 {
        let is_on =
            |row: &OverviewRow| row.item.is_some() && row.item.as_ref() == self.list.cursor();
        let room = usize::from(area.height);
        if rows.len() > room {
            rows.retain(|row| !row.line.plain_text().is_empty());
        }
        if rows.len() > room && self.list.cursor_index() > Some(0) {
            let below = rows
                .iter()
                .rposition(is_on)
                .map_or(0, |last| (last + 4).saturating_sub(room));
            rows.drain(..below.min(rows.len() - room));
        }
        if rows.len() > room {
            let more = rows.drain(room.saturating_sub(1)..).len();
            rows.push(OverviewRow {
                line: Line::new(StyleRole::Dim, format!("   {more} more rows below")),
                item: None,
            });
        }
        let first = rows.iter().position(is_on);
        for (at, (place, row)) in area.rows().zip(rows.iter().enumerate()) {
            if is_on(row) {
                canvas.restyle_area(at, StyleRole::Selected);
            }
            canvas.draw_line(
                at,
                &table::selection_marker(first == Some(place)).append_line(row.line.clone()),
            );
        }
        u16::try_from(rows.len()).unwrap_or(area.height)
    }
}

/// Opens the purchases of a line of the checklist: their refund list, the page of the only one, or the tab that lists them.
fn open_line(data: &ConsoleData, key: LineKey) -> UiRequests {
    let all = data.checklist().lines.remove(&key).unwrap_or_default();
    match (all.ids.as_slice(), all.rule, key.subject) {
        _ if key.step == NextStep::Refund => DialogToOpen::Refunds(RefundScope {
            ids: all.ids,
            cause: None,
        })
        .into(),
        ([only], ..) if all.count == 1 => {
            UiRequests::navigate_to(ConsolePage::Purchase(only.clone(), ScreenId::OVERVIEW))
        }
        (_, Some(rule), _) => {
            NavigationRequest::Into(ScreenId::RULES, ScreenFocusTarget::Rule(rule.to_owned()))
                .into()
        }
        (_, None, Subject::Payment(state)) => {
            list_payments(data, OverviewPaymentGroup::State(state))
        }
        (_, None, _) => list_payments(data, OverviewPaymentGroup::Unasked),
    }
}

/// Opens the tab, Stuck or Unknown, that lists these payments.
fn list_payments(data: &ConsoleData, selection: OverviewPaymentGroup) -> UiRequests {
    let selected = data.records_in_overview_group(&selection);
    let stuck = data.snapshot().and_then(|snapshot| snapshot.stuck.value());
    let is_stuck = stuck.is_some_and(|stuck| stuck.iter().any(|record| selected.contains(&record)));
    let screen = if is_stuck {
        ScreenId::STUCK_PAYMENTS
    } else {
        ScreenId::UNKNOWN_OUTCOME
    };
    NavigationRequest::Into(screen, ScreenFocusTarget::Payments(selection)).into()
}

/// Returns the Overview's summary as text, for copying.
pub fn summary_clipboard_text(data: &ConsoleData, now: Now) -> String {
    let rows = summary::overview_summary_rows(data, usize::MAX, now);
    let words: Vec<String> = rows
        .iter()
        .map(|row| row.line.plain_text().trim().to_owned())
        .filter(|row| !row.is_empty())
        .collect();
    words.join("\n")
}

/// Requests the incident report for the last day, or from the oldest payment that still waits.
pub fn request_incident_report(data: &ConsoleData, now: Now) -> UiRequests {
    let Some(snapshot) = data.snapshot() else {
        return UiRequests::info_notice("There is no data to report on yet.", now);
    };
    UiRequests::info_notice(
        "Writing the incident report. Each affected payment is looked up first.",
        now,
    )
    .with_effects([Effect::Report(
        data.setup.normals.clone(),
        Box::new(snapshot.clone()),
    )])
}

pub fn style_for_alarm_level(level: Level) -> StyleRole {
    match level {
        Level::Critical => StyleRole::Critical,
        Level::Caution => StyleRole::Caution,
        Level::NotKnown => StyleRole::Unknown,
        Level::Ok => StyleRole::Good,
    }
}
