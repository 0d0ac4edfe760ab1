//! The layout for each window size.
//!
//! Below 80x20, rows are drawn as cards without panels, and no size is refused. 80x20 has one pane,
//! 120 columns add a preview pane, and 140x40 has two columns.

use ratatui::layout::Rect;

/// The size class of a window.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum LayoutSize {
    /// The window is smaller than 80x20, so it has one column and draws each record as a card.
    Card,
    One,
    /// The window is at least 120 columns wide, so it shows a preview pane beside the list.
    Preview,
    /// The terminal is at least 140x40 characters, so panels are shown in two columns.
    Two,
}

impl LayoutSize {
    /// Returns the size class of an area.
    pub(crate) fn for_area(area: Rect) -> Self {
        match (area.width, area.height) {
            (140.., 40..) => Self::Two,
            (120.., 20..) => Self::Preview,
            (80.., 20..) => Self::One,
            _ => Self::Card,
        }
    }

    /// Whether the window is large enough for a preview pane beside the list.
    pub(crate) fn has_preview(self) -> bool {
        self >= Self::Preview
    }
}

/// The areas that every screen has, from the status bar at the top to the key hints at the bottom.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ScreenAreas {
    /// The status bar on the first line, which shows the environment, the age of the data and the time.
    pub band: Rect,
    /// The second line, which shows the tabs or the breadcrumb of the open record.
    pub tabs: Rect,
    pub rule: Rect,
    /// The area in which the current screen draws its own content.
    pub body: Rect,
    /// The second line from the bottom: a notice or an input line.
    pub notice: Rect,
    /// The last line, which shows the key hints.
    pub footer: Rect,
    /// The size class of the terminal window.
    pub room: LayoutSize,
}

impl ScreenAreas {
    /// Splits an area into status bar, tabs, body and the other fixed parts. A part that has no room is empty.
    pub(crate) fn for_area(area: Rect) -> Self {
        let room = LayoutSize::for_area(area);
        let (band, rest) = split_top(area, 1);
        let (tabs, rest) = split_top(rest, u16::from(area.height >= 4));
        let (rule, rest) = split_top(rest, u16::from(area.height >= 12));
        let (rest, footer) = split_bottom(rest, u16::from(area.height >= 3));
        let (body, notice) = split_bottom(rest, u16::from(area.height >= 6));
        Self {
            band,
            tabs,
            rule,
            body,
            notice,
            footer,
            room,
        }
    }
}

/// Splits an area into its first `height` rows and the rest.
pub(crate) fn split_top(area: Rect, height: u16) -> (Rect, Rect) {
    let height = height.min(area.height);
    let rest = Rect {
        y: area.y.saturating_add(height),
        height: area.height.saturating_sub(height),
        ..area
    };
    (Rect { height, ..area }, rest)
}

/// Splits an area into the part above its last `height` rows, and those last rows.
pub(crate) fn split_bottom(area: Rect, height: u16) -> (Rect, Rect) {
    let height = height.min(area.height);
    split_top(area, area.height.saturating_sub(height))
}

/// Splits an area into the part left of its last `width` columns, and those last columns.
pub(crate) fn split_columns(area: Rect, width: u16) -> (Rect, Rect) {
    let width = width.min(area.width);
    let left = Rect {
        width: area.width - width,
        ..area
    };
    (
        left,
        Rect {
            x: left.right(),
            width,
            ..area
        },
    )
}

/// Narrows an area by one column on each side.
pub(crate) fn inset_horizontally(area: Rect) -> Rect {
    let gap = u16::from(area.width > 2);
    Rect {
        x: area.x.saturating_add(gap),
        width: area.width.saturating_sub(gap.saturating_mul(2)),
        ..area
    }
}

/// Returns a centred rectangle that is at most `width` by `height`, and never larger than the area.
pub(crate) fn centred_rect(area: Rect, width: u16, height: u16) -> Rect {
    let (width, height) = (width.min(area.width), height.min(area.height));
    Rect {
        x: area.x.saturating_add(area.width.saturating_sub(width) / 2),
        y: area
            .y
            .saturating_add(area.height.saturating_sub(height) / 3),
        width,
        height,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn breakpoints() {
        let room = |w, h| LayoutSize::for_area(Rect::new(0, 0, w, h));
        assert_eq!(room(80, 24), LayoutSize::One);
        assert_eq!(room(79, 24), LayoutSize::Card);
        assert_eq!(room(80, 20), LayoutSize::One);
        assert_eq!(room(80, 19), LayoutSize::Card);
        assert_eq!(room(120, 32), LayoutSize::Preview);
        assert_eq!(room(140, 39), LayoutSize::Preview);
        assert_eq!(room(140, 40), LayoutSize::Two);
        assert_eq!(room(1, 1), LayoutSize::Card);
    }

    proptest! {
        #[test]
        fn layout_areas_fit_window_without_overlap(w in 0u16..200, h in 0u16..80) {
            let area = Rect::new(0, 0, w, h);
            let page = ScreenAreas::for_area(area);
            let parts = [page.band, page.tabs, page.rule, page.body, page.notice, page.footer];
            for (i, a) in parts.iter().enumerate() {
                prop_assert!(a.is_empty() || area.intersection(*a) == *a);
                for b in parts.iter().skip(i + 1) {
                    prop_assert!(a.is_empty() || b.is_empty() || !a.intersects(*b));
                }
            }
        }
    }
}
