//! Line 2: the tabs, each with a sign if something is wrong there.
//!
//! A narrow window first loses the dividers, then the tabs that are not in use, and then one title after the other.

use ratatui::layout::Rect;

use crate::ui::regions::Target;
use crate::ui::{Canvas, Line, StyleRole};

#[derive(Debug, Clone)]
pub struct Tab {
    /// The digit key that opens the tab.
    pub digit: char,
    pub title: &'static str,
    pub sign: TabSign,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TabSign {
    Calm,
    /// The tab has nothing to show until a team sets it up.
    Unused,
    Alarm(&'static str, StyleRole),
}

/// Draws the tab bar. `current` is the digit of the tab that is shown.
pub(crate) fn draw_tab_bar(canvas: &mut Canvas<'_>, area: Rect, all: &[Tab], current: char) {
    let mut tabs = all.to_vec();
    let fits = |tabs: &[Tab], gap: &str| {
        let labels: usize = tabs
            .iter()
            .map(|tab| label(tab, current).width(canvas.charset()))
            .sum();
        labels + gap.chars().count() * tabs.len().saturating_sub(1) < usize::from(area.width)
    };
    if !fits(&tabs, " ") {
        tabs.retain(|tab| tab.sign != TabSign::Unused || tab.digit == current);
    }
    while !fits(&tabs, " ") {
        let titled = tabs
            .iter_mut()
            .filter(|tab| tab.digit != current && !tab.title.is_empty());
        let Some(tab) = titled.max_by_key(|tab| tab.sign == TabSign::Calm) else {
            break;
        };
        tab.title = "";
    }
    let gap = [" │ ", "  "]
        .into_iter()
        .find(|gap| fits(&tabs, gap))
        .unwrap_or(" ");
    let mut line = Line::empty();
    for tab in &tabs {
        line.push(StyleRole::Border, if line.0.is_empty() { " " } else { gap });
        let label = label(tab, current);
        let [start, width] =
            [&line, &label].map(|text| u16::try_from(text.width(canvas.charset())).unwrap_or(0));
        let place = Rect {
            x: area.x.saturating_add(start),
            width,
            ..area
        };
        canvas.regions.add(place, Target::Tab(tab.digit));
        line = line.append_line(label);
    }
    canvas.draw_line(area, &line);
}

fn label(tab: &Tab, current: char) -> Line {
    let (sign, role) = match tab.sign {
        TabSign::Alarm(sign, role) => (sign, role),
        TabSign::Calm | TabSign::Unused => ("", StyleRole::Normal),
    };
    if tab.digit == current {
        return Line::new(
            StyleRole::Selected,
            format!("[{} {}{sign}]", tab.digit, tab.title),
        );
    }
    Line::new(StyleRole::Key, tab.digit)
        .append_plain(format!(" {}", tab.title).trim_end())
        .append_styled(role, sign)
}
