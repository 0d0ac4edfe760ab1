//! Shares the rows of the Log between its three panels.

use ratatui::layout::Rect;

use crate::ui::Canvas;
use crate::ui::layout::{split_bottom, split_top};
use crate::ui::widgets::panel::Panel;
use crate::ui::widgets::rows::table_layout_for_area;
use crate::ui::widgets::table::TableLayout;

/// The details are left out before the list with the cursor gets fewer rows than this.
const MIN_ROWS_WITH_CURSOR: usize = 4;
const MAX_DETAIL_ROWS: usize = 4;

/// The numbers of rows that the panels have to show.
pub struct LogLayout {
    pub requests: usize,
    pub actions: usize,
    pub details: usize,
    pub is_in_requests: bool,
}

impl LogLayout {
    /// Returns the areas of the requests, the actions and the details. The list with the cursor comes first.
    pub fn split(&self, canvas: &Canvas<'_>, area: Rect) -> [Rect; 3] {
        let table = |rows: usize| match table_layout_for_area(area) {
            TableLayout::Rows => Panel::height_for(canvas, rows + 1),
            TableLayout::Cards => Panel::height_for(canvas, rows * 2 + 1),
        };
        let requests = |most: usize| match self.requests {
            0 => 0,
            all => table(all.min(most)),
        };
        let needed = if self.is_in_requests {
            requests(MIN_ROWS_WITH_CURSOR) + table(1)
        } else {
            requests(1) + table(self.actions.min(MIN_ROWS_WITH_CURSOR))
        };
        let mut details = Panel::height_for(canvas, self.details.min(MAX_DETAIL_ROWS));
        if self.details == 0 || needed + details > area.height {
            details = 0;
        }
        let (body, details) = split_bottom(area, details);
        let most = if self.is_in_requests {
            (body.height / 2)
                .max(requests(MIN_ROWS_WITH_CURSOR).min(body.height.saturating_sub(table(1))))
        } else {
            (body.height / 3).max(body.height.saturating_sub(table(self.actions)))
        };
        let (first, second) = split_top(body, requests(usize::MAX).min(most.max(requests(1))));
        [first, second, details]
    }
}
