//! The last line: keys, most useful first, as many as fit.

use ratatui::layout::Rect;

use crate::ui::{Canvas, Line, StyleRole};
use controls::keymap::KeyHint;

/// Draws as many whole key hints as fit in the footer. The help key is never dropped.
pub fn draw_key_hints(canvas: &mut Canvas<'_>, area: Rect, hints: &[KeyHint]) {
    let add = |line: Line, hint: &&KeyHint| {
        line.append_styled(StyleRole::Key, hint.key.clone())
            .append_plain(format!(" {}  ", hint.does))
    };
    let line = |hints: &[&KeyHint]| hints.iter().fold(Line::plain(" "), add);
    let mut shown: Vec<&KeyHint> = hints.iter().collect();
    while line(&shown).width(canvas.charset()) > usize::from(area.width) + 2
        && let Some(least) = shown.iter().rposition(|hint| hint.key != "?")
    {
        shown.remove(least);
    }
    canvas.draw_line(area, &line(&shown));
}
