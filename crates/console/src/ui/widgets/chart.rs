//! A filled chart: two values a column, four heights a row. A value that is not known leaves a `?` on the axis.

use crate::ui::{Line, StyleRole};

/// The Braille dot patterns for heights from zero to four, in the left and the right half of a character.
const LEFT_BRAILLE_DOTS: [u32; 5] = [0x00, 0x40, 0x44, 0x46, 0x47];
const RIGHT_BRAILLE_DOTS: [u32; 5] = [0x00, 0x80, 0xa0, 0xb0, 0xb8];

/// The width in columns of the scale to the left of the chart.
pub const Y_AXIS_WIDTH: usize = 7;

#[derive(Debug)]
pub struct Chart<'a> {
    /// The values to plot, two for each column of the chart.
    pub values: &'a [Option<u64>],
    /// The value at the upper edge of the chart.
    pub top: u64,
    pub role: StyleRole,
    pub scale: fn(u64) -> String,
}

impl Chart<'_> {
    /// Renders the chart as `rows` lines of text, followed by its axis.
    pub fn render_lines(&self, rows: usize) -> Vec<Line> {
        let heights: Vec<usize> = self
            .values
            .iter()
            .map(|value| self.height_in_dots(value.unwrap_or(0), rows))
            .collect();
        let mut lines: Vec<Line> = (0..rows)
            .rev()
            .map(|row| {
                let above = |height: &usize| height.saturating_sub(row.saturating_mul(4)).min(4);
                let cell = |pair: &[usize]| {
                    let dots = |at: usize, table: [u32; 5]| {
                        pair.get(at)
                            .and_then(|h| table.get(above(h)).copied())
                            .unwrap_or(0)
                    };
                    match dots(0, LEFT_BRAILLE_DOTS) | dots(1, RIGHT_BRAILLE_DOTS) {
                        0 => ' ',
                        dots => char::from_u32(0x2800 | dots).unwrap_or(' '),
                    }
                };
                let label = match row {
                    0 => (self.scale)(0),
                    _ if row == rows.saturating_sub(1) => (self.scale)(self.top),
                    _ => String::new(),
                };
                let bars: String = heights.chunks(2).map(cell).collect();
                Line::new(
                    StyleRole::Dim,
                    format!("{label:>width$}│", width = Y_AXIS_WIDTH - 1),
                )
                .append_styled(self.role, bars)
            })
            .collect();
        let axis: String = self
            .values
            .chunks(2)
            .map(|pair| if pair.contains(&None) { '?' } else { '─' })
            .collect();
        lines.push(Line::new(
            StyleRole::Dim,
            format!("{:>width$}└{axis}", "", width = Y_AXIS_WIDTH - 1),
        ));
        lines
    }

    /// Returns the height of a value in Braille dots. A value above zero gets at least one dot.
    fn height_in_dots(&self, value: u64, rows: usize) -> usize {
        let all = u64::try_from(rows.saturating_mul(4)).unwrap_or(0);
        usize::try_from(value.saturating_mul(all).div_ceil(self.top.max(1)).min(all)).unwrap_or(0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn chart_bars_start_at_axis_and_unknown_values_are_marked() {
        let values = [
            None,
            None,
            Some(0),
            Some(0),
            Some(1),
            Some(4),
            Some(8),
            Some(8),
        ];
        let chart = Chart {
            values: &values,
            top: 8,
            role: StyleRole::Critical,
            scale: |value| value.to_string(),
        };
        let words: Vec<String> = chart.render_lines(2).iter().map(Line::plain_text).collect();
        assert_eq!(words, ["     8│   ⣿", "     0│  ⣸⣿", "      └?───"]);
    }
}
