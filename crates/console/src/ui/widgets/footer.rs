//! The last line: keys, most useful first, as many as fit.

use ratatui::layout::Rect;

use crate::ui::{Canvas, Line, Role};

/// One key and what it does, in a word or two.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Hint {
    pub key: String,
    pub does: &'static str,
}

/// Draws as many whole hints as fit. The help key is never dropped.
pub fn draw(canvas: &mut Canvas<'_>, area: Rect, hints: &[Hint]) {
    let add = |line: Line, hint: &&Hint| {
        line.and(Role::Key, hint.key.clone())
            .then(format!(" {}  ", hint.does))
    };
    let line = |hints: &[&Hint]| hints.iter().fold(Line::plain(" "), add);
    let mut shown: Vec<&Hint> = hints.iter().collect();
    while line(&shown).width(canvas.charset()) > usize::from(area.width) + 2
        && let Some(least) = shown.iter().rposition(|hint| hint.key != "?")
    {
        shown.remove(least);
    }
    canvas.line(area, &line(&shown));
}
