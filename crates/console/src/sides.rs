//! Shows each planned step beside what was verified afterwards.

use crate::ui::{Line, Role};
use guard::plan_line::EffectCheckResult;
use payments::text::glyphs::Charset;
use payments::text::wide::{Align, EndKeptOnTruncation, fit_to_width, wrap_to_width};

/// Whether the steps of an action's plan are expected to have happened when they are verified afterwards.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PlannedEffectExpectation {
    /// The planned step should have happened, so a "no" from the verification is shown as an alarm.
    Done,
    /// The planned step is not expected to have happened, so a "no" from the verification is shown as normal.
    NotDone,
}

/// Formats a heading and the rows in two columns, planned steps beside verified results, with a total width of `width`.
pub fn planned_vs_verified_lines(
    head: &str,
    rows: &[(String, EffectCheckResult)],
    meant: PlannedEffectExpectation,
    width: usize,
) -> Vec<Line> {
    let left = (width * 11 / 20).max(10);
    let right = width.saturating_sub(left + 2).max(10);
    let mut lines = vec![Line::new(Role::Heading, format!("{head:<left$}  VERIFIED"))];
    for (place, (asked, message)) in rows.iter().enumerate() {
        let (role, message) = match (message, meant) {
            (EffectCheckResult::Yes(what), _) => (Role::Good, format!("ok yes  {what}")),
            (EffectCheckResult::No(what), PlannedEffectExpectation::Done) => {
                (Role::Critical, format!("!! no  {what}"))
            }
            (EffectCheckResult::No(what), PlannedEffectExpectation::NotDone) => {
                (Role::Normal, format!("   no  {what}"))
            }
            (EffectCheckResult::NotKnown(what), _) => {
                (Role::Unknown, format!(" ? NOT KNOWN  {what}"))
            }
        };
        let asked = wrap_to_width(
            &format!("{} {asked}", place.saturating_add(1)),
            left,
            Charset::Unicode,
        );
        let message = wrap_to_width(&message, right, Charset::Unicode);
        for row in 0..asked.len().max(message.len()) {
            let cell = |side: &[String]| side.get(row).cloned().unwrap_or_default();
            let asked = fit_to_width(
                &cell(&asked),
                left,
                Align::Left,
                EndKeptOnTruncation::Start,
                Charset::Unicode,
            );
            lines.push(Line::plain(format!("{asked}  ")).append_styled(role, cell(&message)));
        }
    }
    lines
}
