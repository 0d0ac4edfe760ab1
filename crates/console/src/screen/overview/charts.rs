//! The Overview's charts: stuck payments and the share of 409 on one time axis, with markers for
//! changes.

use ratatui::layout::Rect;

use super::axis::Axis;
use crate::ui::layout::top;
use crate::ui::widgets::chart::{Chart, SCALE};
use crate::ui::{Canvas, Line, Role};
use crate::world::World;
use monitor::cause;
use monitor::snapshot::{ChangeEvent, Signal, Snapshot};
use payments::record::Record;
use payments::time::{Seconds, clock, since};

/// The labels of the change markers.
const NUMBERS: [&str; 5] = ["①", "②", "③", "④", "⑤"];
/// The maximum height of one chart.
const TALLEST: u16 = 6;
/// The minimum height of one chart.
const SHORTEST: u16 = 2;
/// The rows of a chart's title, its axis and the times under it.
const FRAME: u16 = 3;

/// Whether either chart would show anything.
pub fn has_data(world: &World, snapshot: &Snapshot) -> bool {
    !world.waiting().is_empty() || has_conflicts(snapshot)
}

fn has_conflicts(snapshot: &Snapshot) -> bool {
    let rates = snapshot.rates.value();
    rates.is_some_and(|rates| rates.over(Seconds(3_600), snapshot.db_now).conflict > 0)
}

/// Draws the charts that have data. `refused` is the style of the 409 chart.
pub fn view(
    world: &World,
    snapshot: &Snapshot,
    (axis, refused): (Axis, Role),
    canvas: &mut Canvas<'_>,
    area: Rect,
) {
    let width = usize::from(area.width).saturating_sub(SCALE + 1);
    // Each marker takes a row of the legend, so older ones are left out until the chart fits.
    let legend_rows = area.height.saturating_sub(FRAME + SHORTEST + 1);
    let marks = marks(snapshot, axis, width, usize::from(legend_rows));
    let legend = legend(&marks, usize::from(area.width));
    let fixed = FRAME + u16::from(!marks.is_empty()) + u16::try_from(legend.len()).unwrap_or(0);
    let one = area.height.saturating_sub(fixed);
    let two = one.saturating_sub(2) / 2;
    let rates = snapshot
        .rates
        .value()
        .filter(|_| two >= SHORTEST && has_conflicts(snapshot));
    let rows = if rates.is_some() { two } else { one }.min(TALLEST);
    if rows < SHORTEST {
        return;
    }
    let mut lines = if world.waiting().is_empty() {
        Vec::new()
    } else {
        waiting(world, snapshot, axis, width, usize::from(rows))
    };
    if !marks.is_empty() {
        lines.push(mark_row(&marks, width));
    }
    if let Some(rates) = rates {
        let share = axis.per_minute(rates, width * 2, |minute| {
            minute.share(minute.conflict).unwrap_or(0)
        });
        let most = share.iter().flatten().copied().max().unwrap_or(0).max(20);
        let chart = Chart {
            values: &share,
            top: most,
            role: refused,
            scale: |tenths| format!("{}.{}%", tenths / 10, tenths % 10),
        };
        lines.push(
            Line::new(Role::Heading, "409 KEY IN USE")
                .and(Role::Dim, "   share of responses, by minute"),
        );
        lines.extend(chart.lines(usize::from(rows)));
    }
    lines.push(times(axis, width));
    lines.extend(legend);
    canvas.lines(top(area, area.height).0, &lines);
}

/// Charts the start times of the payments that wait now. It needs no history, so it is complete at
/// startup.
fn waiting(world: &World, snapshot: &Snapshot, axis: Axis, width: usize, rows: usize) -> Vec<Line> {
    let records = world.waiting();
    let counted = [Signal::Stuck, Signal::Unknown]
        .map(|signal| snapshot.signal_count(signal).map_or(0, |p| p.count.least()));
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
    let mut values = axis.began(&records, read_to, width * 2);
    let known = snapshot.stuck.value().is_some() || snapshot.unknown.value().is_some();
    if !known {
        values.fill(None);
    }
    let chart = Chart {
        values: &values,
        top: all.max(listed).max(4),
        role: Role::Critical,
        scale: |count| count.to_string(),
    };
    let title = if world.has_records() && matches!(counted, [0, open] if open > 0) {
        "OPEN PAYMENTS"
    } else {
        "STUCK PAYMENTS"
    };
    let mut lines = vec![Line::new(Role::Heading, title).and(Role::Dim, "   by start time")];
    lines.extend(chart.lines(rows));
    lines
}

/// Returns up to `limit` of the newest changes within the axis, each with its column.
fn marks(
    snapshot: &Snapshot,
    axis: Axis,
    width: usize,
    limit: usize,
) -> Vec<(usize, &ChangeEvent)> {
    let place = |change: &'_ ChangeEvent| axis.place(change.at, width);
    let mut marks: Vec<(usize, &ChangeEvent)> = cause::relevant_changes(snapshot)
        .filter_map(|change| Some((place(change)?, change)))
        .collect();
    marks.sort_by_key(|(_, change)| change.at);
    let more = marks.len().saturating_sub(limit.min(NUMBERS.len()));
    marks.drain(..more);
    marks
}

fn mark_row(marks: &[(usize, &ChangeEvent)], width: usize) -> Line {
    let mut row: Vec<&str> = vec![" "; width];
    let mut free = 0;
    for ((place, _), number) in marks.iter().zip(NUMBERS) {
        // Two changes at the same moment are drawn side by side.
        let at = (*place).max(free).min(width.saturating_sub(1));
        if let Some(cell) = row.get_mut(at) {
            *cell = number;
        }
        free = at.saturating_add(1);
    }
    Line::new(Role::Info, format!("{:>SCALE$}{}", "", row.concat()))
}

fn legend(marks: &[(usize, &ChangeEvent)], width: usize) -> Vec<Line> {
    let message = marks.iter().zip(NUMBERS).map(|((_, change), number)| {
        let words = if change.kind == "deploy" {
            change.what.clone()
        } else {
            format!("{} {}", change.kind, change.what)
        };
        Line::new(Role::Info, format!("{number} "))
            .and(Role::Dim, clock(change.at))
            .then(format!(" {words}"))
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
                .then(if rows.len() > 1 { "…" } else { "" }),
        )
    };
    message.filter_map(cut).collect()
}

/// The times under the axis: its start, its middle, and now.
fn times(axis: Axis, width: usize) -> Line {
    let middle = payments::time::Seconds(axis.length.0 / 2).before(axis.to);
    let (start, middle) = (since(axis.from(), axis.to), since(middle, axis.to));
    let half = (width / 2).saturating_sub(middle.len() / 2);
    let text = format!("{:>SCALE$}{start:<half$}{middle}", "", half = half);
    let room = (width + SCALE).saturating_sub(text.len() + 3);
    Line::new(Role::Dim, format!("{text}{:>room$}now", ""))
}
