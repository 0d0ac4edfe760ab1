//! Lays the Overview out. The tiles and the checklist come first, and the other panels take what is left.

use ratatui::layout::Rect;

use super::headline::{Headline, ranked_alarms};
use super::tiles::Tiles;
use super::{Focus, OverviewRow, OverviewScreenState, activity, listing, lost, sources, summary};
use crate::data::ConsoleData;
use crate::data::latest_poll::DataFreshness;
use crate::screen::time_axis::TimeAxis;
use crate::screen::{charts, style_for_alarm_level};
use crate::ui::layout::{split_bottom, split_columns, split_top};
use crate::ui::regions::Target;
use crate::ui::widgets::panel::Panel;
use crate::ui::widgets::table::selection_marker;
use crate::ui::{Canvas, Line, StyleRole};
use monitor::alarm::Level;
use monitor::incident::Incident;
use monitor::responses::ErrorStatus;
use monitor::snapshot::Snapshot;
use payments::time::Now;

/// The height of the window from which the tiles show their trends.
const HEIGHT_FOR_TRENDS: u16 = 28;
/// The width from which the sources and the activity stand beside the chart and the payments.
const WIDTH_FOR_TWO_COLUMNS: u16 = 100;
/// The height below the checklist from which there is a second row of panels.
const HEIGHT_FOR_TWO_ROWS: u16 = 10;
/// The height that the payments keep while they have the cursor.
const MIN_FOCUSED_HEIGHT: u16 = 8;
const MAX_CHART_HEIGHT: u16 = 12;
/// The rows that the details of a lost connection need.
const CONNECTION_ROWS: usize = 5;

/// One frame of the Overview.
pub struct Dashboard<'d> {
    screen: &'d OverviewScreenState,
    data: &'d ConsoleData,
    list: Incident,
    axis: TimeAxis,
    /// The status that the chart shows in place of the payments, because it is the incident.
    status: Option<ErrorStatus>,
    now: Now,
}

impl<'d> Dashboard<'d> {
    pub fn new(screen: &'d OverviewScreenState, data: &'d ConsoleData, now: Now) -> Self {
        let list = data.checklist();
        let alarms = data
            .snapshot_with_alarms()
            .map_or_default(|(_, assessment)| ranked_alarms(assessment, &list));
        let axis = TimeAxis::for_incident(
            alarms.first().and_then(|alarm| alarm.since),
            data.database_time_for_ages(now),
        );
        let mut status = None;
        if data.unresolved_records().is_empty() {
            status = alarms.iter().find_map(|alarm| alarm.error_status());
        }
        Self {
            screen,
            data,
            list,
            axis,
            status,
            now,
        }
    }

    pub fn draw(&self, canvas: &mut Canvas<'_>, mut area: Rect) {
        let freshness = self.data.data_freshness(self.now);
        let tiles = Tiles {
            data: self.data,
            axis: self.axis,
            is_outdated: freshness.is_outdated(),
        };
        if Panel::has_frame(canvas) {
            let (top, rest) = split_top(
                area,
                if canvas.area().height < HEIGHT_FOR_TRENDS {
                    4
                } else {
                    5
                },
            );
            tiles.draw(canvas, top);
            area = rest;
        }
        match self.data.snapshot() {
            Some(snapshot) if !matches!(freshness, DataFreshness::Lost(_)) => {
                let kept = if self.is_in_payments() {
                    MIN_FOCUSED_HEIGHT
                } else {
                    0
                };
                let taken = self.draw_checklist(canvas, split_bottom(area, kept).0);
                let (_, rest) = split_top(area, taken);
                if Panel::has_frame(canvas) {
                    self.draw_panels(snapshot, canvas, rest);
                } else if self.is_in_payments() {
                    self.draw_rows(snapshot, canvas, rest);
                } else {
                    tiles.draw_as_rows(canvas, split_top(rest, 1).1);
                }
            }
            None if freshness == DataFreshness::Waiting => {
                self.draw_checklist(canvas, area);
            }
            Some(_) | None => {
                let most = area
                    .height
                    .saturating_sub(Panel::height_for(canvas, CONNECTION_ROWS))
                    .max(area.height / 2);
                let taken = self.draw_checklist(canvas, split_top(area, most).0);
                let inside =
                    Panel::new("Connection").draw_for_rows(canvas, split_top(area, taken).1);
                lost::draw_connection_details(self.data, canvas, inside, self.now);
            }
        }
    }

    /// Draws the headline and the checklist, and returns their height.
    fn draw_checklist(&self, canvas: &mut Canvas<'_>, area: Rect) -> u16 {
        let headline = Headline::new(self.data, &self.list, self.now);
        let frame = Panel::height_for(canvas, 0);
        let width = usize::from(area.width.saturating_sub(frame));
        let mut rows = summary::rows(self.data, &self.list, &headline, width, self.now);
        if !Panel::has_frame(canvas) {
            let title = headline
                .one_line()
                .wrap(width.saturating_sub(1), 3, canvas.charset());
            rows.splice(
                ..0,
                title
                    .into_iter()
                    .map(|line| OverviewRow { line, item: None }),
            );
        }
        if Panel::height_for(canvas, rows.len()).saturating_add(charts::MIN_HEIGHT) > area.height {
            rows.retain(|row| !row.line.0.is_empty());
        }
        let mut height = Panel::height_for(canvas, rows.len()).min(area.height);
        if area.height - height < charts::MIN_HEIGHT {
            height = area.height;
        }
        let panel = Panel::titled(headline.title_line())
            .with_note(headline.note_that_fits(width))
            .with_alarm(style_for_alarm_level(headline.level));
        let inside = panel.draw_for_rows(canvas, split_top(area, height).0);
        self.scroll_to_cursor(&mut rows, usize::from(inside.height));
        let first = rows.iter().position(|row| self.is_selected(row));
        for (place, (nth, row)) in inside.rows().zip(rows.iter().enumerate()) {
            canvas.draw_line(
                place,
                &selection_marker(first == Some(nth)).append_line(row.line.clone()),
            );
            if self.is_selected(row) && !self.is_in_payments() {
                canvas.restyle_area(place, StyleRole::Selected);
            }
            if let Some(index) = self
                .screen
                .list
                .row_order()
                .iter()
                .position(|item| Some(item) == row.item.as_ref())
            {
                canvas.regions.add(place, Target::Row(index));
            }
        }
        height
    }

    fn is_in_payments(&self) -> bool {
        self.screen.focus != Focus::Checklist
    }

    fn is_selected(&self, row: &OverviewRow) -> bool {
        row.item.is_some() && row.item.as_ref() == self.screen.list.cursor()
    }

    fn scroll_to_cursor(&self, rows: &mut Vec<OverviewRow>, room: usize) {
        if rows.len() > room && self.screen.list.cursor_index() > Some(0) {
            let above = rows
                .iter()
                .rposition(|row| self.is_selected(row))
                .map_or(0, |last| (last + 4).saturating_sub(room));
            rows.drain(..above.min(rows.len() - room));
        }
        if rows.len() > room {
            let more = rows.drain(room.saturating_sub(1)..).len();
            rows.push(OverviewRow {
                line: Line::new(StyleRole::Dim, format!("   {more} more rows below")),
                item: None,
            });
        }
    }

    fn draw_panels(&self, snapshot: &Snapshot, canvas: &mut Canvas<'_>, area: Rect) {
        if area.height < charts::MIN_HEIGHT {
            return;
        }
        let side = if area.width < WIDTH_FOR_TWO_COLUMNS {
            0
        } else {
            area.width / 7 * 3
        };
        let upper =
            if self.is_in_payments() && area.height < MIN_FOCUSED_HEIGHT + charts::MIN_HEIGHT {
                0
            } else if area.height < HEIGHT_FOR_TWO_ROWS {
                area.height
            } else {
                (area.height / 2).min(MAX_CHART_HEIGHT)
            };
        let (above, below) = split_top(area, upper);
        let activity = activity::lines(snapshot);
        let sources = self.source_lines(snapshot);
        // Without a panel below it to line up with, the sources leave the chart the width that they do not need.
        let needed = sources
            .iter()
            .map(|line| line.width(canvas.charset()) + 4)
            .max();
        let narrow = u16::try_from(needed.unwrap_or(0)).unwrap_or(side).min(side);
        let (chart, beside) = split_columns(above, if activity.is_empty() { narrow } else { side });
        if !chart.is_empty() {
            match self.status {
                Some(status) => charts::draw_rate(self.data, snapshot, status, canvas, chart),
                None => charts::draw_traffic(self.data, snapshot, self.axis, canvas, chart),
            }
        }
        if !beside.is_empty() {
            draw_short_lines("Sources", sources, canvas, beside);
        }
        if below.is_empty() {
            return;
        }
        let (rows, beside) = split_columns(below, if activity.is_empty() { 0 } else { side });
        self.draw_rows(snapshot, canvas, rows);
        if !beside.is_empty() {
            draw_short_lines("Activity", activity, canvas, beside);
        }
    }

    fn source_lines(&self, snapshot: &Snapshot) -> Vec<Line> {
        let least = if self.data.data_freshness(self.now).is_outdated() {
            Level::NotKnown
        } else {
            Level::Ok
        };
        sources::lines(self.data, snapshot, least)
    }

    fn draw_rows(&self, snapshot: &Snapshot, canvas: &mut Canvas<'_>, area: Rect) {
        let (data, at) = (self.data, self.axis.to);
        if let Some(selected) = self.screen.selected_payments(data, &self.list) {
            let cursor = self.screen.cursor_among(&selected.ids);
            return listing::draw_payments(data, &selected, cursor, canvas, area, at);
        }
        match self.status {
            Some(status) if status != ErrorStatus::ServerError && !self.is_in_payments() => {
                listing::draw_clients(snapshot, status, canvas, area);
            }
            Some(_) | None => {
                let latest = data.traffic.latest().unwrap_or_default();
                let cursor = self
                    .screen
                    .cursor_among(latest.iter().map(|payment| &payment.id));
                listing::draw_latest(data, cursor, canvas, area, at);
            }
        }
    }
}

/// Draws a panel in which each line takes one row.
fn draw_short_lines(title: &str, lines: Vec<Line>, canvas: &mut Canvas<'_>, area: Rect) {
    let note = match lines
        .len()
        .saturating_sub(usize::from(area.height.saturating_sub(2)))
    {
        0 => Line::empty(),
        more => Line::new(StyleRole::Dim, format!("{more} more")),
    };
    let inside = Panel::new(title).with_note(note).draw(canvas, area);
    for (place, line) in inside.rows().zip(lines) {
        canvas.draw_line(
            place,
            &line.shortened(usize::from(inside.width), canvas.charset()),
        );
    }
}
