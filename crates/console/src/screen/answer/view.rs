//! Draws the answer: the verdict, its confidence, the next step, the reply and the evidence.

use super::judge::Answered;
use super::{AnswerScreenState, LookUp, charges, customer, labels};
use crate::screen::ticket::weak_match;
use crate::ui::widgets::lanes;
use crate::ui::widgets::rows::not_known;
use crate::ui::{Line, Role};
use crate::world::team::Seat;
use crate::world::{Acting, World};
use payments::time::clock;
use triage::case::Case;
use triage::reply;
use triage::sequence::Sequence;
use triage::verdict::{Cause, Confidence};

/// The page, top to bottom. Everything down to the reply fits on 80x24.
pub fn lines(
    world: &World,
    page: &AnswerScreenState,
    answered: &Answered,
    width: usize,
) -> Vec<Line> {
    let (case, charset) = (&answered.case, world.setup.look.charset());
    let mut lines = Vec::from_iter(page.search.weakness.map(weak_match));
    let unused = page.search.unused.iter();
    lines.extend(unused.map(|sentence| Line::new(Role::Caution, format!(" ! {sentence}"))));
    if matches!(page.look_up, LookUp::Running) {
        lines.push(Line::new(Role::Heading, " ANSWER  ").and(Role::Info, "Asking the provider…"));
        lines.extend(subject(page, answered));
        return lines;
    }
    lines.extend(head(page, answered));
    lines.push(next_step(world, page, answered));
    if let LookUp::Failed(why) = &page.look_up {
        lines.push(not_known("what the provider says now", why));
    }
    let trouble = page.trouble.iter();
    lines.extend(trouble.map(|why| not_known("whether this is still current", why)));
    if page.why_no_reply().is_none() {
        lines.extend(reply_lines(world, page, answered));
    }
    lines.push(Line::empty());
    lines.extend(charges::lines(case, width, charset));
    lines.extend(answered.triage.to_refund().map(|charge| {
        let sentence = without_row_ids(&charge.sentence(), case);
        Line::plain(format!("   To refund: {sentence}."))
    }));
    lines.extend(customer::lines(page.customer.as_ref(), case, charset));
    lines.extend(crate::dashboard::lines(&case.dashboard_links()));
    lines.push(Line::empty());
    let mut timeline = answered.lanes.clone();
    for entry in &mut timeline.entries {
        entry
            .reference
            .take_if(|id| row_ids(case).any(|own| own == id));
    }
    let drawing = lanes::drawing(&Sequence::from_lanes(&timeline), width, charset);
    lines.extend(drawing.unwrap_or_else(|| lanes::lines(&timeline, width, charset)));
    lines.extend(evidence(answered));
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

/// Returns the verdict, whom it is about, its cause and its confidence.
fn head(page: &AnswerScreenState, answered: &Answered) -> Vec<Line> {
    let triage = &answered.triage;
    let (role, message, means) = labels::verdict(triage);
    let note = triage.note.map_or(means, labels::note);
    // A weak match must not look like an all-clear.
    let role = if role == Role::Good && page.search.weakness.is_some() {
        Role::Unknown
    } else {
        role
    };
    let mut lines = vec![
        Line::new(Role::Heading, " ANSWER ")
            .and(role.badge(), format!(" {message} "))
            .then(format!(" {note}")),
    ];
    lines.extend(subject(page, answered));
    if !triage.too_much.is_empty() {
        lines.push(
            Line::plain("         overcharged by: ")
                .and(Role::Critical, triage.too_much.to_string()),
        );
    }
    let cause = triage.cause.filter(|cause| *cause != Cause::Unknown);
    let cause = cause.map(|cause| format!("{}.", cause.sentence()));
    let reason = triage
        .because
        .first()
        .filter(|_| labels::needs_reason(triage));
    let why = cause.or(reason.map(|why| without_row_ids(why, &answered.case)));
    lines.extend(why.map(|why| Line::new(Role::Heading, " WHY     ").then(why)));
    if page.search.weakness.is_none() {
        let (role, sure, rests) = labels::confidence(triage.confidence);
        lines.push(
            Line::new(Role::Heading, " SURE?   ")
                .and(role, sure)
                .then(format!(": {rests}")),
        );
    }
    lines
}

/// Names the order and its customer, and says if they have other payments.
fn subject(page: &AnswerScreenState, answered: &Answered) -> Option<Line> {
    let mut line = Line::new(Role::Heading, " ORDER   ").then(answered.triage.order_labels()?);
    let Some(Ok(payments)) = &page.customer else {
        return Some(line);
    };
    if let Some(name) = payments.first().and_then(|one| one.names.customer()) {
        line.push(Role::Normal, format!(" of {name}"));
    }
    match customer::count_others(payments, &answered.case) {
        0 => {}
        1 => line.push(Role::Caution, ", who has 1 other payment (below)"),
        count => line.push(
            Role::Caution,
            format!(", who has {count} other payments (below)"),
        ),
    }
    Some(line)
}

fn next_step(world: &World, page: &AnswerScreenState, answered: &Answered) -> Line {
    let may_write = world
        .facts
        .as_ref()
        .is_some_and(|facts| facts.read_only.is_none());
    let resuming = if may_write && world.setup.team.seat == Seat::OnCall {
        world.setup.acting
    } else {
        Acting::Off
    };
    let pieces = match page.search.weakness {
        Some(_) => labels::CONFIRM_THE_ORDER,
        None => labels::next(answered.triage.next, resuming),
    };
    let roles = [Role::Normal, Role::Key].into_iter().cycle();
    pieces.iter().zip(roles).fold(
        Line::new(Role::Heading, " NEXT    "),
        |line, (piece, role)| line.and(role, *piece),
    )
}

fn reply_lines(world: &World, page: &AnswerScreenState, answered: &Answered) -> [Line; 3] {
    let languages = &world.setup.team.languages;
    let (language, other) = (
        languages.nth(page.language),
        languages.nth(page.language + 1),
    );
    let reply = reply::customer(&answered.case, &answered.triage, language);
    [
        Line::empty(),
        Line::new(Role::Heading, " TELL THE CUSTOMER")
            .then(format!(" ({})  ", language.name))
            .and(Role::Key, "y")
            .then(" copies it, ")
            .and(Role::Key, "t")
            .then(format!(" {}", other.name)),
        Line::plain(format!("   {reply}")),
    ]
}

fn evidence(Answered { case, triage, .. }: &Answered) -> Vec<Line> {
    let mut lines = vec![Line::empty(), Line::new(Role::Heading, " EVIDENCE")];
    let sentences = triage.story.iter().chain(&triage.because);
    lines.extend(sentences.map(|text| Line::plain(format!("   {}", without_row_ids(text, case)))));
    if triage.because.is_empty() && triage.story.is_none() {
        lines.push(Line::new(Role::Dim, "   none"));
    }
    // Sources that a certain answer did not need are no news.
    if triage.confidence != Confidence::High && !triage.missing.is_empty() {
        lines.push(Line::new(Role::Heading, " MISSING INFORMATION"));
        let missing = triage.missing.iter();
        lines.extend(
            missing.map(|text| Line::new(Role::Unknown, " ? ").then(without_row_ids(text, case))),
        );
    }
    lines
}

/// The ids of the payment rows whose order has a number.
fn row_ids(case: &Case) -> impl Iterator<Item = &str> {
    let nearby = case.nearby.iter().map(|nearby| &nearby.payment);
    let rows = case.payments.iter().flatten().chain(nearby);
    rows.filter(|row| row.order_code.is_some())
        .filter_map(|row| Some(row.id.as_ref()?.as_str()))
}

/// Rewrites a sentence of the verdict without [`row_ids`]. The text for on-call keeps them.
fn without_row_ids(text: &str, case: &Case) -> String {
    let mut ids: Vec<&str> = row_ids(case).collect();
    // One id may begin with another.
    ids.sort_by_key(|id| std::cmp::Reverse(id.len()));
    ids.into_iter().fold(text.to_owned(), |text, id| {
        text.replace(&format!(", as payment {id}"), "")
            .replace(&format!("(payment {id}; "), "(")
            .replace(&format!("payment/{id}"), "the payment")
            .replace(&format!("payment {id}"), "the payment")
            .replace(&format!("Payment {id}"), "The payment")
    })
}
