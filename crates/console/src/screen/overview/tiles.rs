//! The four tiles: Stuck, Unknown, 409 / 422 and Invariants.

use ratatui::layout::Rect;

use crate::data::ConsoleData;
use crate::data::signals::{InvariantCounts, PaymentCount, Reading, RecordListKind};
use crate::navigation::ScreenId;
use crate::screen::charts::LEAST_TOP_SHARE;
use crate::screen::level::{signed, style_for_alarm_level};
use crate::screen::time_axis::TimeAxis;
use crate::ui::regions::Target;
use crate::ui::widgets::panel::Panel;
use crate::ui::widgets::spark::sparkline_text;
use crate::ui::{Canvas, Line, StyleRole};
use monitor::alarm::{Level, format_tenths_as_percent};
use monitor::responses::{ErrorStatus, JudgedRate, RateVerdict};
use monitor::snapshot::Signal;
use payments::money::Totals;
use payments::time::{Seconds, age, format_duration_for_prose};
use reconcile::rule::RuleState;

struct Tile {
    title: &'static str,
    screen: ScreenId,
    level: Level,
    /// The state with its number, one more fact, and the trend. A low tile shows the first two.
    lines: Vec<Line>,
}

/// What the tiles are made from.
pub struct Tiles<'d> {
    pub data: &'d ConsoleData,
    pub axis: TimeAxis,
    /// Old data has no trend, and says nothing good about the present.
    pub is_outdated: bool,
}

impl Tiles<'_> {
    pub fn draw(&self, canvas: &mut Canvas<'_>, area: Rect) {
        let width = area.width / 4;
        for (nth, tile) in (0..).zip(self.all(usize::from(width.saturating_sub(4)))) {
            let spare = if nth == 3 { area.width % 4 } else { 0 };
            let place = Rect {
                x: area.x + nth * width,
                width: width + spare,
                ..area
            };
            let inside = Panel::new(tile.title)
                .with_alarm(style_for_alarm_level(tile.level))
                .draw(canvas, place);
            canvas.draw_lines(inside, &tile.lines);
            canvas.regions.add(place, Target::Tab(tile.screen.0));
        }
    }

    /// Draws each tile as one row, for a window without panels.
    pub fn draw_as_rows(&self, canvas: &mut Canvas<'_>, area: Rect) {
        for (place, tile) in area.rows().zip(self.all(0)) {
            let title = Line::new(StyleRole::Dim, format!(" {:<10}", tile.title));
            let line = tile.lines.into_iter().take(2).fold(title, |line, part| {
                line.append_plain("  ").append_line(part)
            });
            canvas.draw_line(
                place,
                &line.shortened(usize::from(area.width), canvas.charset()),
            );
            canvas.regions.add(place, Target::Tab(tile.screen.0));
        }
    }

    fn all(&self, width: usize) -> [Tile; 4] {
        let (data, stuck, unknown) = (self.data, RecordListKind::Stuck, RecordListKind::Unknown);
        [
            self.tile(
                "Stuck",
                ScreenId::STUCK_PAYMENTS,
                data.payment_signal(stuck),
                |level, count| self.payment_lines(stuck, level, &count, width),
            ),
            self.tile(
                "Unknown",
                ScreenId::UNKNOWN_OUTCOME,
                data.payment_signal(unknown),
                |level, count| self.payment_lines(unknown, level, &count, width),
            ),
            self.tile(
                "409 / 422",
                ScreenId::KEY_CONFLICTS,
                data.response_signal(),
                |_, rates| self.response_lines(&rates, width),
            ),
            self.tile(
                "Invariants",
                ScreenId::RULES,
                data.invariant_signal(),
                |level, counts| self.invariant_lines(level, counts),
            ),
        ]
    }

    fn tile<T>(
        &self,
        title: &'static str,
        screen: ScreenId,
        reading: Reading<T>,
        lines_of: impl FnOnce(Level, T) -> Vec<Line>,
    ) -> Tile {
        let level = reading.level();
        let key = Line::new(StyleRole::Key, screen.0);
        let mut lines = match reading {
            Reading::NotConfigured => vec![
                Line::new(StyleRole::Dim, "not configured"),
                key.append_styled(StyleRole::Dim, " shows how"),
            ],
            Reading::Checking => vec![signed(level, "checking")],
            Reading::NotKnown => vec![signed(level, "NOT KNOWN")],
            Reading::Known(level, value) => lines_of(level, value),
        };
        if self.is_outdated {
            lines.truncate(2);
        }
        Tile {
            title,
            screen,
            level,
            lines,
        }
    }

    fn state(&self, level: Level, text: String) -> Line {
        signed(
            if self.is_outdated && level == Level::Ok {
                Level::NotKnown
            } else {
                level
            },
            text,
        )
    }

    fn payment_lines(
        &self,
        which: RecordListKind,
        level: Level,
        counted: &PaymentCount,
        width: usize,
    ) -> Vec<Line> {
        let detail = match (which, counted.oldest) {
            _ if counted.count.lower_bound() == 0 => self.pending_line(which),
            (RecordListKind::Stuck, Some(oldest)) => fact(
                "oldest",
                format_duration_for_prose(age(oldest, self.axis.to)),
                width,
            ),
            _ => Line::plain(money_that_fits(&counted.money, width)),
        };
        let mut state = self.state(level, counted.label());
        // The tab lists the pending payments too, so its rows would otherwise outnumber the tile.
        if let Some(pending) = self.pending_count(which)
            && counted.count.lower_bound() > 0
        {
            let more = format!(" +{pending} pending");
            if state.width(self.data.setup.look.charset()) + more.len() <= width {
                state.push(StyleRole::Dim, more);
            }
        }
        let mut lines = vec![state, detail];
        let records = self.data.counted_records(which);
        if u64::try_from(records.len()).is_ok_and(|listed| listed >= counted.count.lower_bound()) {
            let mut counts = self.axis.cumulative_record_counts(&records, width);
            self.add_finished_payments(which, &mut counts);
            lines.push(self.trend(&counts, 4, level));
        }
        lines
    }

    /// The list no longer has the payments that were finished, so only this console's own counts show them.
    fn add_finished_payments(&self, which: RecordListKind, counts: &mut [Option<u64>]) {
        // Without records, the Unknown tile counts only a part of its signal.
        if which == RecordListKind::Unknown && !self.data.has_idempotency_table() {
            return;
        }
        let Some(history) = self.data.histories.get(&self.data.signal_behind(which)) else {
            return;
        };
        let mut start = self.axis.start_time();
        let ends = self.axis.bucket_end_times(counts.len());
        for (count, end) in counts.iter_mut().zip(ends) {
            *count = (*count).max(history.highest_between(start, end));
            start = end;
        }
    }

    fn pending_count(&self, which: RecordListKind) -> Option<String> {
        let pending = self.data.snapshot()?.signal_count(Signal::Pending)?.count;
        let is_listed = pending.lower_bound() > 0 && self.data.lists_pending(which);
        is_listed.then(|| pending.format_compact())
    }

    fn pending_line(&self, which: RecordListKind) -> Line {
        match self.pending_count(which) {
            Some(count) => Line::plain(count).append_styled(StyleRole::Dim, " pending"),
            None => Line::empty(),
        }
    }

    fn response_lines(&self, rates: &[JudgedRate<'_>; 2], width: usize) -> Vec<Line> {
        let [conflicts, mismatches] = rates;
        if conflicts.sample.counts.requests == 0 {
            return ["no responses", "to judge"]
                .map(|text| Line::new(StyleRole::Dim, text))
                .into();
        }
        let shown = if self.data.rate_level(ErrorStatus::Mismatch) == Level::Ok {
            conflicts
        } else {
            mismatches
        };
        let axis = TimeAxis {
            length: Seconds(1_800),
            ..self.axis
        };
        let shares = axis.response_counts_by_bucket(&shown.minutes, width, |minute| {
            shown.status.share_of(minute).unwrap_or(0)
        });
        vec![
            self.share_line(conflicts, width),
            self.share_line(mismatches, width),
            self.trend(&shares, LEAST_TOP_SHARE, self.data.rate_level(shown.status)),
        ]
    }

    fn share_line(&self, rate: &JudgedRate<'_>, width: usize) -> Line {
        let (status, counts) = (rate.status, rate.sample.counts);
        if self.data.rate_level(status) == Level::Ok && rate.verdict == RateVerdict::TooFew {
            let text = format!(
                "   {}  {} of {}",
                status.code(),
                status.count_in(counts),
                counts.requests
            );
            return Line::new(StyleRole::Dim, text);
        }
        let share = format_tenths_as_percent(status.share_of(counts).unwrap_or(0));
        if self.data.is_rate_recovering(status) && !self.is_outdated {
            let falling = self.data.setup.look.glyphs.order.0;
            let text = format!(" i {}  {share:>5} {falling}", status.code());
            return Line::new(StyleRole::Info, text);
        }
        let mut line = self.state(
            self.data.rate_level(status),
            format!("{}  {share:>5}", status.code()),
        );
        if let Some(normal) = self.data.setup.normals.get(status.code()) {
            let normal = format!("  normal <{}", format_tenths_as_percent(*normal));
            if line.width(self.data.setup.look.charset()) + normal.len() <= width {
                line.push(StyleRole::Dim, normal);
            }
        }
        line
    }

    fn invariant_lines(&self, level: Level, counts: InvariantCounts) -> Vec<Line> {
        let mut lines = Vec::new();
        for (count, word) in [
            (counts.violated, "violated"),
            (counts.not_known, "not known"),
            (counts.checking, "checking"),
            (counts.passed, "pass"),
        ] {
            match count {
                0 => {}
                _ if lines.is_empty() => lines.push(self.state(level, format!("{count} {word}"))),
                _ => lines.push(
                    Line::plain(count.to_string())
                        .append_styled(StyleRole::Dim, format!(" {word}")),
                ),
            }
        }
        if let Some(paged) = self.paging_violations() {
            lines.truncate(1);
            lines.push(Line::plain(paged));
        }
        let rules = self
            .data
            .snapshot()
            .into_iter()
            .flat_map(|snapshot| &snapshot.rules);
        let checks = rules.filter_map(|report| match report.state {
            RuleState::Holds { checked_at, .. } | RuleState::Violated { checked_at, .. } => {
                Some(checked_at)
            }
            RuleState::NotKnown { .. } | RuleState::Off { .. } => None,
        });
        if let Some(oldest) = checks.min() {
            lines.resize(lines.len().max(2), Line::empty());
            lines.push(Line::new(
                StyleRole::Dim,
                format!(
                    "as of {} ago",
                    format_duration_for_prose(age(oldest, self.axis.to))
                ),
            ));
        }
        lines
    }

    /// Repeats the number with which `check` begins, if that counts the violations of a rule.
    fn paging_violations(&self) -> Option<String> {
        let (_, assessment) = self.data.snapshot_with_alarms()?;
        let first = *assessment.alarms_to_show().first()?;
        let words = match first.rule.as_deref()? {
            "P1" => "not recorded",
            "P2" if first.count == 1 => "extra charge",
            "P2" => "extra charges",
            _ => return None,
        };
        Some(format!("{} {words}", first.what.split(' ').next()?))
    }

    /// Returns a sparkline, in which the values in the upper half of an alarm have its colour.
    fn trend(&self, values: &[Option<u64>], least_top: u64, level: Level) -> Line {
        let text = sparkline_text(values, values.len(), least_top, self.data.setup.look.glyphs);
        let top = values.iter().flatten().max().copied().unwrap_or(0);
        let mut line = Line::empty();
        for (bar, value) in text.chars().zip(values) {
            let is_alarming = level != Level::Ok && *value > Some(top / 2);
            line.push(
                if is_alarming {
                    style_for_alarm_level(level)
                } else {
                    StyleRole::Border
                },
                bar,
            );
        }
        line
    }
}

/// Returns a value behind its label, or alone if both do not fit.
fn fact(label: &str, value: String, width: usize) -> Line {
    if label.len() + value.len() >= width {
        return Line::plain(value);
    }
    Line::new(StyleRole::Dim, format!("{label} ")).append_plain(value)
}

/// Returns the sums if they fit, because an amount that is cut off would be a false one.
fn money_that_fits(money: &Totals, width: usize) -> String {
    let sums: Vec<String> = money.iter().map(|sum| sum.to_string()).collect();
    match sums.join(" · ") {
        all if all.chars().count() <= width => all,
        _ if sums.len() > 1 => format!("in {} currencies", sums.len()),
        _ => String::new(),
    }
}
