//! The charts over time: payments per minute, and the share of 409, 422 or 5xx. Changes are marked at their time.

use std::collections::BTreeMap;

use ratatui::layout::Rect;

use super::style_for_alarm_level;
use super::time_axis::TimeAxis;
use crate::data::ConsoleData;
use crate::data::signals::RecordListKind;
use crate::ui::layout::split_bottom;
use crate::ui::widgets::chart::{Bar, Chart, Y_AXIS_WIDTH, alarm_glyph, failure_glyph};
use crate::ui::widgets::panel::Panel;
use crate::ui::widgets::rows::draw_unavailable_reason;
use crate::ui::{Canvas, Line, StyleRole};
use monitor::alarm::{Level, format_tenths_as_percent};
use monitor::cause;
use monitor::rates::start_of_minute;
use monitor::responses::{ErrorStatus, JudgedRate};
use monitor::snapshot::{ChangeEvent, Snapshot};
use monitor::traffic::MinuteCount;
use payments::time::{Instant, Seconds, format_hh_mm_dated_unless_today};

/// The least height of a chart's panel.
pub const MIN_HEIGHT: u16 = 4;
/// The scale of a share goes up to at least 2 %, so that a low rate does not look alarming.
pub const LEAST_TOP_SHARE: u64 = 20;
const HOUR: Seconds = Seconds(3_600);
const MINUTE: Seconds = Seconds(60);

/// Draws the paid and failed payments of the last hour, or since before an older incident, with the unresolved ones on top.
pub fn draw_traffic(
    data: &ConsoleData,
    snapshot: &Snapshot,
    incident: TimeAxis,
    canvas: &mut Canvas<'_>,
    area: Rect,
) {
    canvas.regions.traffic_since = Some(incident.at_least(HOUR).start_time());
    let inside = Panel::new("Payments per minute")
        .with_note(legend(data, snapshot))
        .draw(canvas, area);
    if let Some(why) = &data.traffic_error {
        return draw_unavailable_reason(canvas, inside, "the traffic", Some(why));
    }
    let Some(to) = data.traffic.counted_until() else {
        return canvas.draw_line(inside, &Line::new(StyleRole::Dim, "Counting the payments."));
    };
    let axis = recent_axis(data.traffic.first_busy_minute(), to).at_least(incident.length);
    let chart = Chart {
        bars: &traffic_bars(
            data,
            axis,
            usize::from(inside.width).saturating_sub(Y_AXIS_WIDTH),
        ),
        least_top: 4,
        role: StyleRole::Chart,
        scale: |count| count.to_string(),
    };
    draw_on_axis(&chart, snapshot, axis, canvas, inside);
}

/// Returns the last hour, or less if the data began so lately that the chart would be mostly empty.
fn recent_axis(first: Option<Instant>, to: Instant) -> TimeAxis {
    let length = first.map_or(HOUR, |first| {
        TimeAxis::for_incident(Some(first), to).length.min(HOUR)
    });
    TimeAxis { to, length }
}

fn legend(data: &ConsoleData, snapshot: &Snapshot) -> Line {
    let listed = data.unresolved_records().len();
    let counted = snapshot.at_risk.as_ref().and_then(|all| all.count);
    let name = if counted
        .is_some_and(|all| usize::try_from(all.lower_bound()).is_ok_and(|all| all > listed))
    {
        format!(" the oldest {listed} open")
    } else if data.counted_records(RecordListKind::Stuck).len() < listed {
        " stuck or unknown".to_owned()
    } else {
        " stuck".to_owned()
    };
    let mut legend = Line::new(StyleRole::Chart, "■");
    legend.push(StyleRole::Normal, " paid  ");
    legend.push(
        StyleRole::Caution,
        failure_glyph(&data.setup.look).unwrap_or("■"),
    );
    legend.push(StyleRole::Normal, " failed  ");
    legend
        .append_styled(
            StyleRole::Critical,
            alarm_glyph(&data.setup.look).unwrap_or("■"),
        )
        .append_plain(name)
}

/// Returns one bar for each column. A column that spans several minutes shows their mean.
fn traffic_bars(data: &ConsoleData, axis: TimeAxis, columns: usize) -> Vec<Option<Bar>> {
    let mut stuck: BTreeMap<Instant, u64> = BTreeMap::new();
    for record in data.unresolved_records() {
        *stuck.entry(start_of_minute(record.created_at)).or_default() += 1;
    }
    let mut next = start_of_minute(axis.start_time());
    let mut bars = Vec::new();
    for end in axis.bucket_end_times(columns) {
        let last = start_of_minute(end);
        let first = next.min(last);
        next = MINUTE.after(last);
        let minutes = (next - first).num_minutes().unsigned_abs().max(1);
        let counts: Option<Vec<MinuteCount>> = (0..minutes)
            .map(|nth| data.traffic.in_minute(Seconds(nth * 60).after(first)))
            .collect();
        let alarming: u64 = stuck.range(first..=last).map(|(_, count)| count).sum();
        bars.push(counts.map(|counts| mean_bar(&counts, alarming, minutes)));
    }
    bars
}

fn mean_bar(counts: &[MinuteCount], stuck: u64, minutes: u64) -> Bar {
    let paid: u64 = counts.iter().map(|count| count.paid).sum();
    let failed: u64 = counts.iter().map(|count| count.failed).sum();
    Bar {
        value: (paid + failed + stuck).div_ceil(minutes),
        failed: failed.div_ceil(minutes),
        alarming: stuck.div_ceil(minutes),
    }
}

/// Draws the share of one status among the responses by which it is judged.
pub fn draw_rate(
    data: &ConsoleData,
    snapshot: &Snapshot,
    status: ErrorStatus,
    canvas: &mut Canvas<'_>,
    area: Rect,
) {
    let rate = snapshot
        .rates
        .value()
        .map(|rates| JudgedRate::new(status, rates, &data.setup.normals, snapshot.db_now));
    let route = rate.as_ref().and_then(|rate| rate.route.as_ref());
    let note = route.map_or_else(|| "share of responses".to_owned(), ToString::to_string);
    let inside = Panel::new(status.title())
        .with_note(Line::new(StyleRole::Dim, note))
        .draw(canvas, area);
    let Some(JudgedRate { minutes: rates, .. }) = &rate else {
        return draw_unavailable_reason(
            canvas,
            inside,
            "the rates",
            snapshot.rates.missing_value_reason(),
        );
    };
    let mut axis = recent_axis(
        rates.iter().next().map(|(minute, _)| minute),
        snapshot.db_now,
    );
    // The minute that began an hour ago is no longer kept.
    axis.length = axis.length.min(Seconds(HOUR.0 - MINUTE.0));
    let columns = usize::from(inside.width).saturating_sub(Y_AXIS_WIDTH);
    let shares = axis.response_counts_by_bucket(rates, columns, |minute| {
        status.share_of(minute).unwrap_or(0)
    });
    let bars: Vec<_> = shares
        .into_iter()
        .map(|share| {
            Some(Bar {
                value: share?,
                failed: 0,
                alarming: 0,
            })
        })
        .collect();
    let level = data.rate_level(status);
    let chart = Chart {
        bars: &bars,
        least_top: LEAST_TOP_SHARE,
        role: if level == Level::Ok {
            StyleRole::Chart
        } else {
            style_for_alarm_level(level)
        },
        scale: |tenths| format_tenths_as_percent(tenths).replace(".0", ""),
    };
    draw_on_axis(&chart, snapshot, axis, canvas, inside);
}

/// Draws a chart, and its times and changes below it. A low panel has them on its frame.
fn draw_on_axis(
    chart: &Chart<'_>,
    snapshot: &Snapshot,
    axis: TimeAxis,
    canvas: &mut Canvas<'_>,
    inside: Rect,
) {
    let (bars, _) = split_bottom(inside, u16::from(inside.height > 4));
    canvas.draw_lines(bars, &chart.render_lines(bars.height, canvas.appearance()));
    for label in axis_labels(snapshot, axis, chart.bars.len()) {
        let offset = u16::try_from(Y_AXIS_WIDTH + label.column).unwrap_or(u16::MAX);
        let place = Rect::new(
            inside.x.saturating_add(offset),
            bars.bottom(),
            inside.width.saturating_sub(offset),
            1,
        );
        canvas.draw_over(place, &Line::new(label.role, label.text));
    }
}

struct AxisLabel {
    column: usize,
    text: String,
    role: StyleRole,
}

impl AxisLabel {
    fn of_change(change: &ChangeEvent, column: usize) -> Self {
        let kind: String = change.kind.chars().take(12).collect();
        let (column, text) = match column.checked_sub(kind.chars().count() + 1) {
            Some(start) => (start, format!("{kind} ▲")),
            None => (column, format!("▲ {kind}")),
        };
        Self {
            column,
            text,
            role: StyleRole::Info,
        }
    }

    fn end(&self) -> usize {
        self.column + self.text.chars().count()
    }
}

/// Returns the labels that do not overlap. The start has precedence, and then the newer changes.
fn axis_labels(snapshot: &Snapshot, axis: TimeAxis, columns: usize) -> Vec<AxisLabel> {
    let mut changes: Vec<_> = cause::non_routine_change_events(snapshot).collect();
    changes.sort_by_key(|change| std::cmp::Reverse(change.at));
    let marks = changes.into_iter().filter_map(|change| {
        Some(AxisLabel::of_change(
            change,
            axis.bucket_index(change.at, columns)?,
        ))
    });
    let [start, end] =
        [axis.start_time(), axis.to].map(|at| format_hh_mm_dated_unless_today(at, axis.to));
    let end = AxisLabel {
        column: columns.saturating_sub(end.len()),
        text: end,
        role: StyleRole::Dim,
    };
    let mut labels = vec![AxisLabel {
        column: 0,
        text: start,
        role: StyleRole::Dim,
    }];
    for label in marks.chain([end]) {
        if labels
            .iter()
            .all(|other| label.end() < other.column || other.end() < label.column)
        {
            labels.push(label);
        }
    }
    labels
}
