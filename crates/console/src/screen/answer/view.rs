//! Draws the answer: the verdict, its confidence, the next step, the reply and the evidence.

use super::judge::Answered;
use super::{charges, labels};
use crate::ui::widgets::lanes;
use crate::ui::widgets::rows::not_known;
use crate::ui::{Line, Role};
use crate::world::World;
use payments::time::clock;
use triage::reply;
use triage::sequence::Sequence;

/// The page, top to bottom. `trouble` is why the case could not be read again.
pub fn lines(
    world: &World,
    answered: &Answered,
    trouble: Option<&str>,
    language: usize,
    width: usize,
) -> Vec<Line> {
    let (languages, charset) = (&world.setup.team.languages, world.setup.look.charset());
    let mut lines = head(answered);
    lines.extend(trouble.map(|why| not_known("whether this is still current", why)));
    lines.push(Line::empty());
    lines.extend(charges::lines(&answered.case, width, charset));
    lines.extend(crate::dashboard::lines(&answered.case.dashboard_links()));
    lines.push(Line::empty());
    let (language, other) = (languages.nth(language), &languages.nth(language + 1).name);
    lines.push(
        Line::new(Role::Heading, " TELL THE CUSTOMER")
            .then(format!(" ({})  ", language.name))
            .and(Role::Key, "y")
            .then(" copies it, ")
            .and(Role::Key, "t")
            .then(format!(" {other}")),
    );
    lines.push(Line::plain(format!(
        "   {}",
        reply::customer(&answered.case, &answered.triage, language)
    )));
    lines.push(Line::empty());
    let drawing = lanes::drawing(&Sequence::from_lanes(&answered.lanes), width, charset);
    lines.extend(drawing.unwrap_or_else(|| lanes::lines(&answered.lanes, width, charset)));
    lines.extend([Line::empty(), Line::new(Role::Heading, " EVIDENCE")]);
    lines.extend(
        answered
            .triage
            .story
            .iter()
            .map(|story| Line::plain(format!("   {story}"))),
    );
    lines.extend(
        answered
            .triage
            .because
            .iter()
            .map(|because| Line::plain(format!("   {because}"))),
    );
    if answered.triage.because.is_empty() {
        lines.push(Line::new(Role::Dim, "   none"));
    }
    if !answered.triage.missing.is_empty() {
        lines.push(Line::new(Role::Heading, " MISSING INFORMATION"));
        lines.extend(
            answered
                .triage
                .missing
                .iter()
                .map(|missing| Line::new(Role::Unknown, " ? ").then(missing.clone())),
        );
    }
    lines.push(Line::empty());
    let read = format!(" Read at {}.", clock(answered.read_at));
    lines.push(
        Line::new(Role::Dim, read)
            .then("  ")
            .and(Role::Key, "R")
            .then(" refreshes this page."),
    );
    lines
}

/// Returns the part that must fit on the first screen: verdict, cause, confidence and next step.
fn head(answered: &Answered) -> Vec<Line> {
    let triage = &answered.triage;
    let (role, message, means) = labels::verdict(triage);
    let note = triage.note.map_or(means, labels::note);
    let mut lines = vec![
        Line::new(Role::Heading, " ANSWER ")
            .and(role.badge(), format!(" {message} "))
            .then(format!(" {note}")),
    ];
    if let Some(orders) = triage.order_labels() {
        lines.push(Line::new(Role::Heading, " ORDER   ").then(orders));
    }
    if !triage.too_much.is_empty() {
        lines.push(
            Line::plain("         overcharged by: ")
                .and(Role::Critical, triage.too_much.to_string()),
        );
    }
    if let Some(cause) = triage.cause {
        lines.push(Line::new(Role::Heading, " WHY     ").then(format!("{}.", cause.sentence())));
    }
    if labels::needs_reason(triage) {
        let reason = triage.because.first();
        lines.extend(reason.map(|why| Line::new(Role::Heading, " WHY     ").then(why.clone())));
    }
    let (role, sure, rests) = labels::confidence(triage.confidence);
    lines.push(
        Line::new(Role::Heading, " SURE?   ")
            .and(role, sure)
            .then(format!(": {rests}")),
    );
    let mut next = Line::new(Role::Heading, " NEXT    ");
    for (nth, piece) in labels::next(triage.next).iter().enumerate() {
        next.push(
            if nth % 2 == 1 {
                Role::Key
            } else {
                Role::Normal
            },
            *piece,
        );
    }
    lines.push(next);
    lines.extend(
        triage
            .to_refund()
            .map(|charge| Line::plain(format!("         {}.", charge.sentence()))),
    );
    lines
}
