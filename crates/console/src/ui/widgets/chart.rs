//! A bar chart with one bar in each column. A value that is not known is a `?`, and never an empty bar.

use crate::ui::{Appearance, Line, StyleRole};
use safetext::glyphs::Charset;

/// The width in columns of the scale to the left of the chart.
pub const Y_AXIS_WIDTH: usize = 6;
const STEPS_PER_ROW: u64 = 8;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Bar {
    pub value: u64,
    /// The part of the value that is drawn as failed, below the alarming part. It gets the rows that it mostly fills.
    pub failed: u64,
    /// The part of the value that is drawn as an alarm, at the top. It takes at least one row.
    pub alarming: u64,
}

#[derive(Debug)]
pub struct Chart<'a> {
    pub bars: &'a [Option<Bar>],
    /// The least value at the upper edge, so that small values do not look large.
    pub least_top: u64,
    pub role: StyleRole,
    pub scale: fn(u64) -> String,
}

/// Returns the character for the alarming part of a bar, where colour cannot be relied on to tell it apart.
pub(crate) fn alarm_glyph(look: &Appearance) -> Option<&'static str> {
    (look.charset() == Charset::Ascii || !look.theme.has_colour(StyleRole::Critical)).then_some("!")
}

/// Returns the character for the failed part of a bar, where colour cannot be relied on.
pub(crate) fn failure_glyph(look: &Appearance) -> Option<&'static str> {
    alarm_glyph(look).and(Some("x"))
}

impl Chart<'_> {
    pub(crate) fn render_lines(&self, rows: u16, look: &Appearance) -> Vec<Line> {
        let rows = u64::from(rows);
        let top = self
            .bars
            .iter()
            .flatten()
            .map(|bar| bar.value)
            .fold(self.least_top.max(1), u64::max);
        let mut lines = Vec::new();
        for row in (0..rows).rev() {
            let label = match row {
                _ if row + 1 == rows => (self.scale)(top),
                0 => (self.scale)(0),
                _ => String::new(),
            };
            let mut line = Line::new(
                StyleRole::Dim,
                format!("{label:>width$} ", width = Y_AXIS_WIDTH - 1),
            );
            for bar in self.bars {
                let (role, glyph) = match bar {
                    Some(bar) => self.cell(bar.scaled(rows * STEPS_PER_ROW, top), row, look),
                    None => (StyleRole::Dim, if row == 0 { "?" } else { " " }),
                };
                match line.0.last_mut() {
                    Some(last) if last.role == role => last.text.push_str(glyph),
                    Some(_) | None => line.push(role, glyph),
                }
            }
            lines.push(line);
        }
        lines
    }

    /// Returns what a bar, measured in steps, shows in one row.
    fn cell(&self, bar: Bar, row: u64, look: &Appearance) -> (StyleRole, &'static str) {
        let filled = bar
            .value
            .saturating_sub(row * STEPS_PER_ROW)
            .min(STEPS_PER_ROW);
        let level = usize::try_from(filled).unwrap_or(0).checked_sub(1);
        let Some(glyph) = level.and_then(|level| look.glyphs.levels.get(level)) else {
            return (self.role, " ");
        };
        let ordinary_rows =
            (bar.value.saturating_sub(bar.alarming) + STEPS_PER_ROW / 2) / STEPS_PER_ROW;
        let is_top = (row + 1) * STEPS_PER_ROW >= bar.value;
        if bar.alarming > 0 && (is_top || row >= ordinary_rows) {
            return (StyleRole::Critical, alarm_glyph(look).unwrap_or(glyph));
        }
        let paid = bar.value.saturating_sub(bar.alarming + bar.failed);
        if bar.failed > 0 && paid.saturating_sub(row * STEPS_PER_ROW) * 2 < filled {
            return (StyleRole::Caution, failure_glyph(look).unwrap_or(glyph));
        }
        (self.role, glyph)
    }
}

impl Bar {
    fn scaled(self, steps: u64, top: u64) -> Self {
        let [value, failed, alarming] = [self.value, self.failed, self.alarming]
            .map(|part| part.saturating_mul(steps).div_ceil(top));
        Self {
            value,
            failed,
            alarming,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ui::Theme;

    #[test]
    fn unknown_empty_failed_and_alarming_bars_differ_without_colour() {
        let bar = |value, alarming| {
            Some(Bar {
                value,
                failed: 0,
                alarming,
            })
        };
        let chart = Chart {
            bars: &[
                None,
                bar(0, 0),
                bar(1, 0),
                bar(16, 0),
                bar(16, 1),
                bar(16, 16),
                Some(Bar {
                    value: 16,
                    failed: 8,
                    alarming: 0,
                }),
            ],
            least_top: 4,
            role: StyleRole::Chart,
            scale: |value| value.to_string(),
        };
        let lines = chart.render_lines(2, &Appearance::new(Theme::monochrome(), Charset::Unicode));
        let words: Vec<String> = lines.iter().map(Line::plain_text).collect();
        assert_eq!(words, ["   16    █!!x", "    0 ? ▁██!█"]);
    }
}
