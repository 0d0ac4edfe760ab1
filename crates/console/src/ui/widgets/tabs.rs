//! Line 2: the tabs with their counts.
//!
//! Full titles are used if they fit, and otherwise short ones. If those do not fit either, tabs
//! without a count lose their titles one by one, and finally all but the current tab do.

use ratatui::layout::Rect;

use crate::ui::{Canvas, Line, StyleRole};

#[derive(Debug, Clone)]
pub struct Tab {
    /// The digit key that opens the tab.
    pub digit: char,
    pub titles: [&'static str; 2],
    /// The count that the tab shows. It is `?` if the count is not known, and empty if the tab has none.
    pub count: String,
    /// The style of the count on the tab.
    pub role: StyleRole,
    /// Whether this tab's screen is the one that is displayed.
    pub here: IsCurrentTab,
}

/// Whether a tab is the one shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IsCurrentTab {
    Yes,
    No,
}

/// The placeholder that replaces the count on a tab whose screen is disabled, because its database table is not mapped.
const DISABLED_TAB_PLACEHOLDER: &str = "-";

/// Draws the tab bar. Disabled tabs are listed at the right, if there is room.
pub fn draw_tab_bar(canvas: &mut Canvas<'_>, area: Rect, all: &[Tab]) {
    let (off, tabs): (Vec<Tab>, Vec<Tab>) = all
        .iter()
        .cloned()
        .partition(|tab| tab.count == DISABLED_TAB_PLACEHOLDER && tab.here == IsCurrentTab::No);
    let tabs = &tabs;
    let mut rows = vec![full_tab_bar(tabs, 0, "   "), full_tab_bar(tabs, 0, " ")];
    rows.extend(
        (0..=collapsible_tab_indexes(tabs).count())
            .map(|bare| partly_collapsed_tab_bar(tabs, 1, " ", bare)),
    );
    rows.push(digits_only_tab_bar(tabs));
    let charset = canvas.charset();
    let fits = |line: &&Line| line.width(charset) <= usize::from(area.width);
    let line = rows.iter().find(fits).or(rows.last());
    let Some(line) = line else { return };
    canvas.draw_line(area, line);
    let names: Vec<String> = off
        .iter()
        .map(|tab| {
            format!(
                "{} {}",
                tab.digit,
                tab.titles.first().copied().unwrap_or_default()
            )
        })
        .collect();
    let off = Line::new(StyleRole::Dim, format!("off: {} ", names.join(", ")));
    if !names.is_empty() && line.width(charset) + off.width(charset) + 3 <= usize::from(area.width)
    {
        canvas.draw_right_aligned(area, &off);
    }
}

/// Returns the indexes of the tabs that can lose their title: those that have no count and are not
/// current.
fn collapsible_tab_indexes(tabs: &[Tab]) -> impl Iterator<Item = usize> + '_ {
    let can = |tab: &Tab| tab.here == IsCurrentTab::No && matches!(tab.count.as_str(), "" | "0");
    tabs.iter()
        .enumerate()
        .filter(move |(_, tab)| can(tab))
        .map(|(place, _)| place)
}

fn full_tab_bar(tabs: &[Tab], length: usize, gap: &str) -> Line {
    partly_collapsed_tab_bar(tabs, length, gap, 0)
}

/// Builds the tab bar. Of the tabs that can lose their title, the first `bare` are shown as a digit only.
fn partly_collapsed_tab_bar(tabs: &[Tab], length: usize, gap: &str, bare: usize) -> Line {
    let bare: Vec<usize> = collapsible_tab_indexes(tabs).take(bare).collect();
    let mut line = Line::empty();
    for (index, tab) in tabs.iter().enumerate() {
        if index > 0 {
            line.push(StyleRole::Normal, gap);
        }
        if bare.contains(&index) {
            line.push(StyleRole::Dim, tab.digit.to_string());
            continue;
        }
        let title = tab.titles.get(length).copied().unwrap_or_default();
        push_tab_label(&mut line, tab, title);
    }
    line
}

fn digits_only_tab_bar(tabs: &[Tab]) -> Line {
    let mut line = Line::empty();
    for tab in tabs {
        match tab.here {
            IsCurrentTab::Yes => push_tab_label(
                &mut line,
                tab,
                tab.titles.get(1).copied().unwrap_or_default(),
            ),
            IsCurrentTab::No => line.push(StyleRole::Dim, tab.digit.to_string()),
        }
        line.push(StyleRole::Normal, " ");
    }
    line
}

fn push_tab_label(line: &mut Line, tab: &Tab, title: &str) {
    let count = if tab.count.is_empty() {
        String::new()
    } else {
        format!(" {}", tab.count)
    };
    match tab.here {
        IsCurrentTab::Yes => line.push(
            StyleRole::Selected,
            format!("[{} {title}{count}]", tab.digit),
        ),
        IsCurrentTab::No => {
            line.push(StyleRole::Key, tab.digit.to_string());
            line.push(StyleRole::Normal, format!(" {title}"));
            line.push(tab.role, count);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use payments::text::glyphs::Charset;

    fn tab(digit: char, titles: [&'static str; 2], count: &str) -> Tab {
        let here = if digit == '1' {
            IsCurrentTab::Yes
        } else {
            IsCurrentTab::No
        };
        Tab {
            digit,
            titles,
            count: count.to_owned(),
            role: StyleRole::Normal,
            here,
        }
    }

    fn eight_sample_tabs(stuck: &str, rules: &str) -> Vec<Tab> {
        vec![
            tab('1', ["Overview", "Overview"], ""),
            tab('2', ["Stuck", "Stuck"], stuck),
            tab('3', ["Unknown", "Unkn"], "12"),
            tab('4', ["Conflicts 409/422", "409/422"], ""),
            tab('5', ["Invariants", "Invar"], rules),
            tab('6', ["Reconciliation", "Recon"], "4"),
            tab('7', ["Ticket triage", "Ticket"], ""),
            tab('8', ["Audit", "Audit"], ""),
        ]
    }

    #[test]
    fn eight_screens_fit_at_eighty_columns() {
        let line = full_tab_bar(&eight_sample_tabs("31", "1"), 1, " ");
        let message =
            "[1 Overview] 2 Stuck 31 3 Unkn 12 4 409/422 5 Invar 1 6 Recon 4 7 Ticket 8 Audit";
        assert_eq!(
            (line.plain_text().as_str(), line.width(Charset::Unicode)),
            (message, 80)
        );
    }

    #[test]
    fn tabs_without_counts_collapse_first() {
        let tabs = eight_sample_tabs("1000", "13");
        let line = partly_collapsed_tab_bar(&tabs, 1, " ", 1);
        assert!(line.width(Charset::Unicode) <= 80, "{}", line.plain_text());
        assert_eq!(
            line.plain_text(),
            "[1 Overview] 2 Stuck 1000 3 Unkn 12 4 5 Invar 13 6 Recon 4 7 Ticket 8 Audit"
        );
        let all = partly_collapsed_tab_bar(&tabs, 1, " ", collapsible_tab_indexes(&tabs).count());
        assert_eq!(
            all.plain_text(),
            "[1 Overview] 2 Stuck 1000 3 Unkn 12 4 5 Invar 13 6 Recon 4 7 8"
        );
    }
}
