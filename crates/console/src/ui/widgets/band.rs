//! Line 1 of every screen: the environment, the write mode, the age of the data and the time.
//!
//! On a narrow terminal, the environment and the age of the data are the last parts to be dropped.

use ratatui::layout::Rect;

use crate::ui::{Canvas, Line, StyleRole};

#[derive(Debug, Clone)]
pub struct StatusBar {
    /// The environment's name, and the style in which it is drawn.
    pub environment: (String, StyleRole),
    pub database: String,
    /// The label of the write mode and its style. The label is empty while nothing is writable.
    pub mode: (String, StyleRole),
    /// Additional details, such as the operator's name, that only wide terminals show.
    pub extra: Vec<String>,
    /// The age of the displayed data as text, and its style.
    pub age: (String, StyleRole),
    pub clock: String,
}

pub(crate) fn draw_status_bar(canvas: &mut Canvas<'_>, area: Rect, band: &StatusBar) {
    let (name, role) = &band.environment;
    let mut start = Line::new(*role, format!(" {name} "));
    let mode = Line::new(band.mode.1, band.mode.0.clone());
    let age = Line::new(band.age.1, band.age.0.clone());
    let charset = canvas.charset();
    let width = usize::from(area.width);

    // The most important parts come first, and the others only if they fit.
    let mut end = age;
    let room = |start: &Line, end: &Line, more: usize| {
        start.width(charset) + end.width(charset) + more + 2 <= width
    };
    let clock = Line::new(StyleRole::Dim, format!("   {} ", band.clock));
    if !band.mode.0.is_empty() && room(&start, &end, mode.width(charset) + 3) {
        start = start.append_plain("   ").append_line(mode);
    }
    if room(&start, &end, clock.width(charset)) {
        end = end.append_line(clock);
    }
    let database = format!("  {}", band.database);
    if !band.database.is_empty() && room(&start, &end, database.chars().count()) {
        start.0.insert(
            1,
            crate::ui::Span {
                role: StyleRole::Normal,
                text: database,
            },
        );
    }
    for fact in &band.extra {
        let fact = format!("   {fact}");
        if room(&start, &end, fact.chars().count()) {
            start.push(StyleRole::Dim, fact);
        }
    }
    canvas.draw_line(area, &start);
    canvas.draw_right_aligned(area, &end);
}
