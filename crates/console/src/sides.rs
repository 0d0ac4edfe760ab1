//! Shows each planned step beside what was verified afterwards.

use crate::ui::{Line, StyleRole};
use guard::plan_line::PlanEffectVerification;
use safetext::glyphs::Charset;
use safetext::wide::{Align, EndKeptOnTruncation, fit_to_width, wrap_to_width};

/// Says whether an action's planned effects should have happened, which decides whether a failed verification is shown
/// as an alarm.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PlannedEffectExpectation {
    /// The planned step should have happened, so an alarm is shown if the verification finds that it did not.
    Done,
    /// The planned effects are not expected to have happened, so the verification does not show a missing effect as a
    /// problem.
    NotDone,
}

/// Formats a heading and the rows in two columns, planned steps beside verified results, with a total width of `width`.
pub(crate) fn planned_and_verified_effect_lines(
    head: &str,
    rows: &[(String, PlanEffectVerification)],
    meant: PlannedEffectExpectation,
    width: usize,
) -> Vec<Line> {
    let left = (width * 11 / 20).max(10);
    let right = width.saturating_sub(left + 2).max(10);
    let mut lines = vec![Line::new(
        StyleRole::Heading,
        format!("{head:<left$}  VERIFIED"),
    )];
    for (place, (asked, message)) in rows.iter().enumerate() {
        let (role, message) = match (message, meant) {
            (PlanEffectVerification::Yes(what), _) => (StyleRole::Good, format!("ok yes  {what}")),
            (PlanEffectVerification::No(what), PlannedEffectExpectation::Done) => {
                (StyleRole::Critical, format!("!! no  {what}"))
            }
            (PlanEffectVerification::No(what), PlannedEffectExpectation::NotDone) => {
                (StyleRole::Normal, format!("   no  {what}"))
            }
            (PlanEffectVerification::NotKnown(what), _) => {
                (StyleRole::Unknown, format!(" ? NOT KNOWN  {what}"))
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
