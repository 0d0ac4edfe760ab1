//! Tab 4, Conflicts: 409 (key in use) and 422 (payload mismatch), by client, route and key.
//!
//! ```text
//!    SCOPE    ROUTE           KEY       409  422  LAST     LIKELY
//!  ! shop-eu  POST /payments  …7Q4K-91   44    0  13:41Z   retries of a stuck record
//! ```

use ratatui::layout::Rect;

use crate::data::ConsoleData;
use crate::list::Cursor;
use crate::list::{KeepRowsInPlace, ListState};
use crate::navigation::{ScreenId, TimeDisplayMode};
use crate::screen::charts;
use crate::screen::level::{style_for_alarm_level, tab_sign};
use crate::sheet::ExportSheet;
use crate::tab::{Screen, ScreenInfo};
use crate::ui::layout::{split_columns, split_top};
use crate::ui::widgets::panel::Panel;
use crate::ui::widgets::rows::{self, data_unavailable_line, draw_screen_summary, styled_span};
use crate::ui::widgets::table::Column;
use crate::ui::widgets::tabs::TabSign;
use crate::ui::{Canvas, Line, Span, StyleRole};
use monitor::rates::HttpResponseCountOrigin;
use monitor::rates::ResponseCountsPerMinute;
use monitor::responses::ErrorStatus;
use monitor::snapshot::{REJECTED_CLIENTS_WINDOW, RejectedClient, Snapshot};
use payments::answer::DatabaseQueryOutcome;
use payments::ids::{Key, RecordId, Scope};
use payments::time::{
    Instant, Now, age, format_duration, format_duration_for_prose, format_hh_mm_dated_unless_today,
    format_time_of_day,
};
use reconcile::rule::{RuleReport, RuleViolation};

const CONFLICTS_TAB_INFO: ScreenInfo = ScreenInfo {
    id: ScreenId::KEY_CONFLICTS,
    title: "409/422",
    word: "conflicts",
    says: "Conflicts: 409 (key in use) and 422 (payload mismatch)",
    queries: &["get_offenders", "get_rates"],
};

/// The id of the rule that an identical retry is never refused. The rule's file is in `queries/*/rules`.
const IDENTICAL_RETRY_RULE_ID: &str = "I15";

/// Identifies a row of the Conflicts screen by its scope, route and idempotency key.
pub type ConflictRowId = (Scope, String, Option<Key>);

#[derive(Debug, Clone, Default)]
pub struct ConflictsScreenState {
    pub list: ListState<ConflictRowId>,
}

fn conflict_row_id(offender: &RejectedClient) -> ConflictRowId {
    (
        offender.scope.clone(),
        offender.route.clone(),
        offender.key.clone(),
    )
}

const CONFLICT_COLUMNS: &[Column] = &[
    Column::for_ids("SCOPE", 8, 1).with_max_width(18),
    Column::for_text("ROUTE", 14, 4).with_max_width(22),
    Column::for_ids("KEY", 12, 0).with_max_width(24),
    Column::for_numbers("409", 4, 1),
    Column::for_numbers("422", 4, 1),
    Column::for_text("LAST", 7, 3),
    Column::for_text("LIKELY", 32, 2),
];

impl Screen for ConflictsScreenState {
    fn name(&self) -> ScreenInfo {
        CONFLICTS_TAB_INFO
    }

    fn cursor(&mut self) -> Option<&mut dyn Cursor> {
        Some(&mut self.list)
    }

    fn sign(&self, data: &ConsoleData) -> TabSign {
        tab_sign(data.response_signal().level())
    }

    fn target(&self, _: &ConsoleData) -> Option<RecordId> {
        let (scope, _, key) = self.list.cursor()?;
        Some(RecordId {
            scope: scope.clone(),
            key: key.clone()?,
        })
    }

    fn sync(&mut self, data: &ConsoleData, reading: KeepRowsInPlace) {
        let Some(offenders) = data
            .snapshot()
            .and_then(|snapshot| snapshot.offenders.value())
        else {
            return;
        };
        let mut sorted: Vec<&RejectedClient> = offenders.iter().collect();
        // Rows with 422 come first, then the highest counts.
        sorted.sort_by_key(|o| {
            std::cmp::Reverse((o.mismatches > 0, o.conflicts.saturating_add(o.mismatches)))
        });
        self.list
            .sync_rows(sorted.into_iter().map(conflict_row_id).collect(), reading);
    }

    fn sheet(&self, data: &ConsoleData, now: Now) -> Option<ExportSheet> {
        let all = data.snapshot()?.offenders.value()?.iter();
        Some(ExportSheet::from_table(
            "conflicts",
            CONFLICT_COLUMNS,
            all.map(|one| conflict_row_cells(data, one, now)),
        ))
    }

    fn view(&self, data: &ConsoleData, canvas: &mut Canvas<'_>, area: Rect, now: Now) {
        let Some(snapshot) = data.snapshot() else {
            canvas.draw_line(
                area,
                &data_unavailable_line("conflicts", "no data from the database yet"),
            );
            return;
        };
        let panel = Panel::new("409 / 422")
            .with_alarm(style_for_alarm_level(data.response_signal().level()));
        if let DatabaseQueryOutcome::Off { why } = &snapshot.rates {
            return panel.draw_text(canvas, area, &response_counts_setup_hint(why));
        }
        let mut lines = vec![match snapshot.rates.value() {
            None => data_unavailable_line(
                "the rates",
                snapshot.rates.missing_value_reason().unwrap_or_default(),
            ),
            Some(rates) => recent_counts_line(rates, snapshot.db_now),
        }];
        lines.extend(response_counts_source(snapshot).map(response_counts_source_line));
        lines.push(match refused_identical_retries(snapshot).count() {
            0 => Line::new(
                StyleRole::Dim,
                " 409 = key in use. 422 = payload mismatch: a key reused for another request.",
            ),
            _ => Line::new(
                StyleRole::Caution,
                " ! OUR bug: an identical retry was refused with 422 (rule I15 is VIOLATED, \
                 see tab 5).",
            )
            .append_plain(" 409 = a retry while the key is in use."),
        });
        let state = &self.list;
        lines.extend(rows::new_rows_notice(
            state.hidden_new_row_count(),
            "row",
            "rows",
        ));
        let mut rest = draw_screen_summary(canvas, area, &panel, &lines);
        if Panel::has_frame(canvas) && rest.height / 3 >= charts::MIN_HEIGHT {
            let (both, below) = split_top(rest, rest.height / 3);
            let (left, right) = split_columns(both, both.width / 2);
            charts::draw_rate(data, snapshot, ErrorStatus::Conflict, canvas, left);
            charts::draw_rate(data, snapshot, ErrorStatus::Mismatch, canvas, right);
            rest = below;
        }
        let period = format!(
            "last {}",
            format_duration_for_prose(REJECTED_CLIENTS_WINDOW)
        );
        let rest = Panel::new("Clients")
            .with_note(Line::new(StyleRole::Dim, period))
            .draw_for_rows(canvas, rest);
        let Some(offenders) = snapshot.offenders.value() else {
            rows::draw_unavailable_reason(
                canvas,
                rest,
                "which clients cause them",
                snapshot.offenders.missing_value_reason(),
            );
            return;
        };
        if state.row_order().is_empty() {
            canvas.draw_line(
                rest,
                &Line::plain(" ok No client got 409 or 422 in this time window."),
            );
            return;
        }
        let offender = |id: &ConflictRowId| {
            offenders
                .iter()
                .find(|o| &conflict_row_id(o) == id)
                .map(|o| conflict_row_cells(data, o, now))
        };
        rows::draw_panel_rows(
            canvas,
            rest,
            CONFLICT_COLUMNS,
            (state.row_order(), state.cursor_index()),
            offender,
        );
    }
}

/// Explains why the Conflicts screen is empty, and names the configuration that fills it.
fn response_counts_setup_hint(why: &str) -> [Line; 3] {
    [
        Line::plain(" The rates of 409 and 422 are not configured."),
        Line::plain(
            " To turn them on, add [responses] with file = \"PATH\" of your access log to \
             unstuck.toml. A command or [responses.prometheus] works too.",
        ),
        Line::new(
            StyleRole::Dim,
            format!(" No mapped table provides them: {why}"),
        ),
    ]
}

fn response_counts_source(snapshot: &Snapshot) -> Option<&HttpResponseCountOrigin> {
    snapshot.rates.value()?.origin.as_ref()
}

fn recent_counts_line(rates: &ResponseCountsPerMinute, now: Instant) -> Line {
    let sum = rates.sum_within_window(ResponseCountsPerMinute::RECENT_WINDOW, now);
    let label = match rates.newest_line {
        Some(newest) => format!("5 min up to {}", format_time_of_day(newest)),
        None => "Last 5 min".to_owned(),
    };
    let share = |part: u64| {
        sum.per_mille_of_requests(part)
            .map_or_else(|| "none".into(), |s| format!("{}.{}%", s / 10, s % 10))
    };
    Line::plain(format!(
        " {label}: {} responses · 409: {} ({}) · 422: {} ({})",
        sum.requests,
        sum.conflict,
        share(sum.conflict),
        sum.mismatch,
        share(sum.mismatch)
    ))
}

/// Names the source of the HTTP response counts, and says how many lines of an access log could not be parsed.
fn response_counts_source_line(origin: &HttpResponseCountOrigin) -> Line {
    let Some(lines) = origin.lines else {
        return Line::new(StyleRole::Dim, format!(" From {}.", origin.name));
    };
    let role = if lines.unparsed == 0 {
        StyleRole::Dim
    } else {
        StyleRole::Caution
    };
    let classified = format!(
        " From {}. Lines of the last hour: {} counted, {} filtered out, {} without a status, ",
        origin.name, lines.counted, lines.filtered, lines.other
    );
    Line::new(StyleRole::Dim, classified)
        .append_styled(role, format!("{} not parsed.", lines.unparsed))
}

/// Returns the identical retries that the service refused. Their HTTP 422 response is not the client's bug.
fn refused_identical_retries(snapshot: &Snapshot) -> impl Iterator<Item = &RuleViolation> {
    snapshot
        .rules
        .iter()
        .filter(|report| report.rule.id == IDENTICAL_RETRY_RULE_ID)
        .flat_map(RuleReport::violations)
}

fn conflict_row_cells(data: &ConsoleData, offender: &RejectedClient, now: Now) -> Vec<Span> {
    let record = offender.key.clone().map(|key| RecordId {
        scope: offender.scope.clone(),
        key,
    });
    let stuck = record
        .as_ref()
        .is_some_and(|id| data.latest_poll.find_listed_record(id).is_some());
    let ours = data.snapshot().is_some_and(|snapshot| {
        refused_identical_retries(snapshot).any(|breach| {
            let named = breach.scope.as_ref() == Some(&offender.scope);
            named && (offender.key.is_none() || breach.key == offender.key)
        })
    });
    // Without a key, a retry cannot be matched to a stuck record, so it cannot be called normal.
    let lacks_key =
        offender.key.is_none() && data.snapshot().and_then(response_counts_source).is_some();
    let is_rate_high = data.snapshot_with_alarms().is_some_and(|(_, assessment)| {
        assessment
            .alarms
            .iter()
            .any(|alarm| alarm.error_status() == Some(ErrorStatus::Conflict))
    });
    let (sign, role, likely) = match (offender.mismatches, ours, stuck) {
        (1.., true, _) => (" !", StyleRole::Caution, "OUR bug (I15): identical retry"),
        (1.., false, _) => (" !", StyleRole::Caution, "client bug: key reused"),
        (0, _, true) => (" !", StyleRole::Caution, "retries of a stuck record"),
        (0, _, false) if is_rate_high && !lacks_key => {
            (" !", StyleRole::Caution, "more retries than normal")
        }
        (0, _, false) if lacks_key => ("  ", StyleRole::Dim, "not known: no key in the data"),
        // Their records may have been stuck a moment ago.
        (0, _, false) if data.is_rate_recovering(ErrorStatus::Conflict) => {
            ("  ", StyleRole::Normal, "retries while the key was in use")
        }
        (0, _, false) => ("  ", StyleRole::Normal, "normal retries"),
    };
    let last = match data.zone {
        TimeDisplayMode::Ages => {
            format_duration(age(offender.last_at, data.database_time_for_ages(now)))
        }
        TimeDisplayMode::Utc => {
            format_hh_mm_dated_unless_today(offender.last_at, data.database_time_for_ages(now))
        }
    };
    vec![
        styled_span(role, sign),
        styled_span(StyleRole::Normal, offender.scope.to_string()),
        styled_span(StyleRole::Normal, offender.route.clone()),
        styled_span(
            StyleRole::Normal,
            offender
                .key
                .as_ref()
                .map_or_else(|| "(several)".to_owned(), ToString::to_string),
        ),
        styled_span(StyleRole::Normal, offender.conflicts.to_string()),
        styled_span(StyleRole::Normal, offender.mismatches.to_string()),
        styled_span(StyleRole::Normal, last),
        styled_span(role, likely),
    ]
}
