//! The Overview's charts: stuck payments and the share of 409 on one time axis, with markers for
//! changes.

use ratatui::layout::Rect;

use super::axis::TimeAxis;
use crate::data::ConsoleData;
use crate::ui::layout::split_top;
use crate::ui::widgets::chart::{Chart, Y_AXIS_WIDTH};
use crate::ui::{Canvas, Line, StyleRole};
use monitor::cause;
use monitor::snapshot::{ChangeEvent, Signal, Snapshot};
use payments::record::Record;
use payments::time::{Seconds, format_hh_mm_dated_unless_today, format_time_of_day};

/// The labels that mark changes, such as deploys, on the time axis.
const CHANGE_MARKER_LABELS: [&str; 5] = ["①", "②", "③", "④", "⑤"];
/// The maximum height of one chart.
const MAX_CHART_HEIGHT: u16 = 6;
/// The minimum height of one chart.
const MIN_CHART_HEIGHT: u16 = 2;
/// The number of rows that a chart's title, axis and time labels take up.
const CHART_FRAME_ROWS: u16 = 3;

/// Whether the chart of stuck payments or the chart of HTTP 409 responses would show anything.
pub fn has_chart_data(data: &ConsoleData, snapshot: &Snapshot) -> bool {
    !data.unresolved_records().is_empty() || has_recent_409_responses(snapshot)
}

fn has_recent_409_responses(snapshot: &Snapshot) -> bool {
    let rates = snapshot.rates.value();
    rates.is_some_and(|rates| {
        rates
            .sum_within_window(Seconds(3_600), snapshot.db_now)
            .conflict
            > 0
    })
}

/// Draws the Overview's charts that have data. `refused` is the style of the chart of HTTP 409 responses.
pub fn draw_charts(
    data: &ConsoleData,
    snapshot: &Snapshot,
    (axis, refused): (TimeAxis, StyleRole),
    canvas: &mut Canvas<'_>,
    area: Rect,
) {
    let width = usize::from(area.width).saturating_sub(Y_AXIS_WIDTH + 1);
    // Each marker takes a row of the legend, so older ones are left out until the chart fits.
    let legend_rows = area
        .height
        .saturating_sub(CHART_FRAME_ROWS + MIN_CHART_HEIGHT + 1);
    let marks = change_event_markers(snapshot, axis, width, usize::from(legend_rows));
    let legend = change_event_legend_lines(&marks, usize::from(area.width));
    let fixed =
        CHART_FRAME_ROWS + u16::from(!marks.is_empty()) + u16::try_from(legend.len()).unwrap_or(0);
    let one = area.height.saturating_sub(fixed);
    let two = one.saturating_sub(2) / 2;
    let rates = snapshot
        .rates
        .value()
        .filter(|_| two >= MIN_CHART_HEIGHT && has_recent_409_responses(snapshot));
    let rows = if rates.is_some() { two } else { one }.min(MAX_CHART_HEIGHT);
    if rows < MIN_CHART_HEIGHT {
        return;
    }
    let mut lines = if data.unresolved_records().is_empty() {
        Vec::new()
    } else {
        unresolved_payments_chart(data, snapshot, axis, width, usize::from(rows))
    };
    if !marks.is_empty() {
        lines.push(change_event_marker_line(&marks, width));
    }
    if let Some(rates) = rates {
        let share = axis.response_counts_by_bucket(rates, width * 2, |minute| {
            minute.per_mille_of_requests(minute.conflict).unwrap_or(0)
        });
        let most = share.iter().flatten().copied().max().unwrap_or(0).max(20);
        let chart = Chart {
            values: &share,
            top: most,
            role: refused,
            scale: |tenths| format!("{}.{}%", tenths / 10, tenths % 10),
        };
        lines.push(
            Line::new(StyleRole::Heading, "409 KEY IN USE")
                .append_styled(StyleRole::Dim, "   share of responses, by minute"),
        );
        lines.extend(chart.render_lines(usize::from(rows)));
    }
    lines.push(time_label_line(axis, width));
    lines.extend(legend);
    canvas.draw_lines(split_top(area, area.height).0, &lines);
}

/// Charts the start times of the payments that are unresolved now. It needs no history, so it is complete at startup.
fn unresolved_payments_chart(
    data: &ConsoleData,
    snapshot: &Snapshot,
    axis: TimeAxis,
    width: usize,
    rows: usize,
) -> Vec<Line> {
    let records = data.unresolved_records();
    let counted = [Signal::Stuck, Signal::Unknown].map(|signal| {
        snapshot
            .signal_count(signal)
            .map_or(0, |p| p.count.lower_bound())
    });
    let all = counted.into_iter().max().unwrap_or(0);
    let listed = u64::try_from(records.len()).unwrap_or(0);
    // The poll returns only the oldest payments, so the start times of the others are not known.
    let read_to = (listed < all)
        .then(|| {
            records
                .iter()
                .map(|record: &&Record| record.created_at)
                .max()
        })
        .flatten();
    let mut values = axis.cumulative_record_counts(&records, read_to, width * 2);
    let known = snapshot.stuck.value().is_some() || snapshot.unknown.value().is_some();
    if !known {
        values.fill(None);
    }
    let chart = Chart {
        values: &values,
        top: all.max(listed).max(4),
        role: StyleRole::Critical,
        scale: |count| count.to_string(),
    };
    let title = if data.has_idempotency_table() && matches!(counted, [0, open] if open > 0) {
        "OPEN PAYMENTS"
    } else {
        "STUCK PAYMENTS"
    };
    let mut lines = vec![
        Line::new(StyleRole::Heading, title).append_styled(StyleRole::Dim, "   by start time"),
    ];
    lines.extend(chart.render_lines(rows));
    lines
}

/// Returns up to `limit` of the newest changes, such as deploys, within the time axis, each with its column.
fn change_event_markers(
    snapshot: &Snapshot,
    axis: TimeAxis,
    width: usize,
    limit: usize,
) -> Vec<(usize, &ChangeEvent)> {
    let place = |change: &'_ ChangeEvent| axis.bucket_index(change.at, width);
    let mut marks: Vec<(usize, &ChangeEvent)> = cause::non_routine_change_events(snapshot)
        .filter_map(|change| Some((place(change)?, change)))
        .collect();
    marks.sort_by_key(|(_, change)| change.at);
    let more = marks
        .len()
        .saturating_sub(limit.min(CHANGE_MARKER_LABELS.len()));
    marks.drain(..more);
    marks
}

fn change_event_marker_line(marks: &[(usize, &ChangeEvent)], width: usize) -> Line {
    let mut row: Vec<&str> = vec![" "; width];
    let mut free = 0;
    for ((place, _), number) in marks.iter().zip(CHANGE_MARKER_LABELS) {
        // Two changes at the same moment are drawn side by side.
        let at = (*place).max(free).min(width.saturating_sub(1));
        if let Some(cell) = row.get_mut(at) {
            *cell = number;
        }
        free = at.saturating_add(1);
    }
    Line::new(
        StyleRole::Info,
        format!("{:>Y_AXIS_WIDTH$}{}", "", row.concat()),
    )
}

fn change_event_legend_lines(marks: &[(usize, &ChangeEvent)], width: usize) -> Vec<Line> {
    let message = marks
        .iter()
        .zip(CHANGE_MARKER_LABELS)
        .map(|((_, change), number)| {
            let words = if change.kind == "deploy" {
                change.what.clone()
            } else {
                format!("{} {}", change.kind, change.what)
            };
            Line::new(StyleRole::Info, format!("{number} "))
                .append_styled(StyleRole::Dim, format_time_of_day(change.at))
                .append_plain(format!(" {words}"))
        });
    let cut = |line: Line| {
        let rows = line.wrap(
            width.saturating_sub(3),
            0,
            payments::text::glyphs::Charset::Unicode,
        );
        Some(
            rows.first()?
                .clone()
                .append_plain(if rows.len() > 1 { "…" } else { "" }),
        )
    };
    message.filter_map(cut).collect()
}

/// Returns the line of labels under a chart's time axis, which shows the start time, the middle time and "now".
fn time_label_line(axis: TimeAxis, width: usize) -> Line {
    let middle = payments::time::Seconds(axis.length.0 / 2).before(axis.to);
    let (start, middle) = (
        format_hh_mm_dated_unless_today(axis.start_time(), axis.to),
        format_hh_mm_dated_unless_today(middle, axis.to),
    );
    let half = (width / 2).saturating_sub(middle.len() / 2);
    let text = format!("{:>Y_AXIS_WIDTH$}{start:<half$}{middle}", "", half = half);
    let room = (width + Y_AXIS_WIDTH).saturating_sub(text.len() + 3);
    Line::new(StyleRole::Dim, format!("{text}{:>room$}now", ""))
}
