//! Lays the Overview out. The tiles and the checklist come first, and the other panels take what is left.

use ratatui::layout::Rect;

use super::headline::{Headline, ranked_alarms};
use super::tiles::Tiles;
use super::{
    OverviewLinkTarget, OverviewRow, OverviewScreenState, activity, listing, lost, sources, summary,
};
use crate::data::ConsoleData;
use crate::data::latest_poll::DataFreshness;
use crate::data::open_payments::OverviewPaymentGroup;
use crate::screen::time_axis::TimeAxis;
use crate::screen::{charts, style_for_alarm_level};
use crate::ui::layout::{split_columns, split_top};
use crate::ui::regions::Target;
use crate::ui::widgets::panel::Panel;
use crate::ui::widgets::table::selection_marker;
use crate::ui::{Canvas, Line, StyleRole};
use monitor::alarm::Level;
use monitor::incident::Incident;
use monitor::responses::ErrorStatus;
use monitor::snapshot::Snapshot;
use payments::ids::RecordId;
use payments::time::Now;

/// The height of the window from which the tiles show their trends.
const HEIGHT_FOR_TRENDS: u16 = 28;
/// The width from which the sources and the activity stand beside the chart and the payments.
const WIDTH_FOR_TWO_COLUMNS: u16 = 100;
/// The height below the checklist from which there is a second row of panels.
const HEIGHT_FOR_TWO_ROWS: u16 = 10;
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
            .map(|(_, assessment)| ranked_alarms(assessment, &list))
            .unwrap_or_default();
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
                let (_, rest) = split_top(area, self.draw_checklist(canvas, area));
                if Panel::has_frame(canvas) {
                    self.draw_panels(snapshot, canvas, rest);
                } else {
                    tiles.draw_as_rows(canvas, split_top(rest, 1).1);
                }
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
            if self.is_selected(row) {
                canvas.restyle_area(place, StyleRole::Selected);
            }
            canvas.draw_line(
                place,
                &selection_marker(first == Some(nth)).append_line(row.line.clone()),
            );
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
        let upper = if area.height < HEIGHT_FOR_TWO_ROWS {
            area.height
        } else {
            (area.height / 2).min(MAX_CHART_HEIGHT)
        };
        let (left, right) = split_columns(area, side);
        let (chart, rows) = split_top(left, upper);
        match self.status {
            Some(status) => charts::draw_rate(self.data, snapshot, status, canvas, chart),
            None => charts::draw_traffic(self.data, snapshot, self.axis, canvas, chart),
        }
        if !rows.is_empty() {
            self.draw_rows(snapshot, canvas, rows);
        }
        if right.is_empty() {
            return;
        }
        let least = if self.data.data_freshness(self.now).is_outdated() {
            Level::NotKnown
        } else {
            Level::Ok
        };
        let (above, below) = split_top(right, upper);
        draw_short_lines(
            "Sources",
            sources::lines(self.data, snapshot, least),
            canvas,
            above,
        );
        draw_short_lines("Activity", activity::lines(snapshot), canvas, below);
    }

    fn draw_rows(&self, snapshot: &Snapshot, canvas: &mut Canvas<'_>, area: Rect) {
        match (self.selected_payments(), self.status) {
            (Some((title, ids)), _) if !ids.is_empty() => {
                listing::draw_payments(self.data, &title, &ids, canvas, area, self.axis.to);
            }
            (_, None | Some(ErrorStatus::ServerError)) => {
                listing::draw_latest(self.data, canvas, area, self.axis.to);
            }
            (_, Some(status)) => listing::draw_clients(snapshot, status, canvas, area),
        }
    }

    /// Returns the name and the payments of the selected line, if it is one of an incident.
    fn selected_payments(&self) -> Option<(String, Vec<RecordId>)> {
        let (key, line) = match self.screen.list.cursor()? {
            OverviewLinkTarget::Line(key) => self.list.lines.get_key_value(key)?,
            OverviewLinkTarget::Payment(id) => self
                .list
                .lines
                .iter()
                .find(|(_, line)| line.ids.contains(id))?,
            OverviewLinkTarget::Payments(group @ OverviewPaymentGroup::Cause(_)) => {
                let records = self.data.records_in_overview_group(group).into_iter();
                return Some((
                    "With this cause".to_owned(),
                    records.map(|record| record.id.clone()).collect(),
                ));
            }
            _ => return None,
        };
        let (first, rest) = key.subject.label().split_at_checked(1)?;
        Some((first.to_uppercase() + rest, line.ids.clone()))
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
