//! Shows each planned step beside what was verified afterwards.

use crate::ui::{Line, Role};
use guard::plan_line::ReadBack;
use payments::text::glyphs::Charset;
use payments::text::wide::{Align, Keep, fit, wrap};

/// Whether what was asked is meant to have happened.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Meant {
    /// The line is a promise: a "no" is an alarm.
    Done,
    /// The line is no promise: a plain "no" is expected.
    NotDone,
}

/// A head and the rows, in two columns of `width` together.
pub fn sides(head: &str, rows: &[(String, ReadBack)], meant: Meant, width: usize) -> Vec<Line> {
    let left = (width * 11 / 20).max(10);
    let right = width.saturating_sub(left + 2).max(10);
    let mut lines = vec![Line::new(Role::Heading, format!("{head:<left$}  VERIFIED"))];
    for (place, (asked, message)) in rows.iter().enumerate() {
        let (role, message) = match (message, meant) {
            (ReadBack::Yes(what), _) => (Role::Good, format!("ok yes  {what}")),
            (ReadBack::No(what), Meant::Done) => (Role::Critical, format!("!! no  {what}")),
            (ReadBack::No(what), Meant::NotDone) => (Role::Normal, format!("   no  {what}")),
            (ReadBack::NotKnown(what), _) => (Role::Unknown, format!(" ? NOT KNOWN  {what}")),
        };
        let asked = wrap(
            &format!("{} {asked}", place.saturating_add(1)),
            left,
            Charset::Unicode,
        );
        let message = wrap(&message, right, Charset::Unicode);
        for row in 0..asked.len().max(message.len()) {
            let cell = |side: &[String]| side.get(row).cloned().unwrap_or_default();
            let asked = fit(
                &cell(&asked),
                left,
                Align::Left,
                Keep::Start,
                Charset::Unicode,
            );
            lines.push(Line::plain(format!("{asked}  ")).and(role, cell(&message)));
        }
    }
    lines
}
