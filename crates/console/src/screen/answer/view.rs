//! Draws the answer: the verdict, its confidence, the next step, the reply and the evidence.

use super::judge::SupportCaseWithVerdict;
use super::{SupportLookUpState, SupportVerdictPageState, charges, customer, labels};
use crate::screen::ticket::weak_match_warning;
use crate::ui::widgets::lanes;
use crate::ui::widgets::rows::data_unavailable_line;
use crate::ui::{Line, StyleRole};
use crate::world::team::ConsoleUserRole;
use crate::world::{ConsoleData, WriteMode};
use payments::time::format_time_of_day;
use triage::case::SupportCase;
use triage::reply;
use triage::sequence::SequenceDiagram;
use triage::verdict::{Confidence, DoubleChargeCause};

/// Returns the lines of the support verdict page, top to bottom. Everything down to the customer reply fits on 80x24.
pub fn support_verdict_page_lines(
    world: &ConsoleData,
    page: &SupportVerdictPageState,
    answered: &SupportCaseWithVerdict,
    width: usize,
) -> Vec<Line> {
    let (case, charset) = (&answered.case, world.setup.look.charset());
    let mut lines = Vec::from_iter(page.search.weakness.map(weak_match_warning));
    let unused = page.search.unused.iter();
    lines.extend(unused.map(|sentence| Line::new(StyleRole::Caution, format!(" ! {sentence}"))));
    if matches!(page.look_up, SupportLookUpState::Running) {
        lines.push(
            Line::new(StyleRole::Heading, " ANSWER  ")
                .append_styled(StyleRole::Info, "Asking the provider…"),
        );
        lines.extend(order_and_customer_line(page, answered));
        return lines;
    }
    lines.extend(verdict_header_lines(page, answered));
    lines.push(support_next_action_line(world, page, answered));
    if let SupportLookUpState::Failed(why) = &page.look_up {
        lines.push(data_unavailable_line("what the provider says now", why));
    }
    let trouble = page.trouble.iter();
    lines.extend(trouble.map(|why| data_unavailable_line("whether this is still current", why)));
    if page.why_no_customer_reply().is_none() {
        lines.extend(customer_reply_lines(world, page, answered));
    }
    lines.push(Line::empty());
    lines.extend(charges::charge_table_lines(case, width, charset));
    lines.extend(answered.triage.charges_to_refund().map(|charge| {
        let sentence = strip_payment_row_ids(&charge.describe(), case);
        Line::plain(format!("   To refund: {sentence}."))
    }));
    lines.extend(customer::customer_payment_lines(
        page.customer.as_ref(),
        case,
        charset,
    ));
    lines.extend(crate::dashboard::dashboard_link_lines(
        &case.dashboard_links(),
    ));
    lines.push(Line::empty());
    let mut timeline = answered.lanes.clone();
    for entry in &mut timeline.entries {
        entry
            .reference
            .take_if(|id| payment_row_ids(case).any(|own| own == id));
    }
    let drawing = lanes::sequence_diagram_lines(
        &SequenceDiagram::from_case_timeline(&timeline),
        width,
        charset,
    );
    lines.extend(drawing.unwrap_or_else(|| lanes::timeline_table_lines(&timeline, width, charset)));
    lines.extend(verdict_evidence_lines(answered));
    lines.push(Line::empty());
    let read = format!(" Read at {}.", format_time_of_day(answered.read_at));
    lines.push(
        Line::new(StyleRole::Dim, read)
            .append_plain("  ")
            .append_styled(StyleRole::Key, "R")
            .append_plain(" refreshes this page."),
    );
    lines
}

/// Returns the header lines of a support case: the verdict, the order and customer, the cause, and the confidence.
fn verdict_header_lines(
    page: &SupportVerdictPageState,
    answered: &SupportCaseWithVerdict,
) -> Vec<Line> {
    let triage = &answered.triage;
    let (role, message, means) = labels::verdict_headline(triage);
    let note = triage
        .note
        .map_or(means, labels::charged_once_detail_sentence);
    // A weak match must not look like an all-clear.
    let role = if role == StyleRole::Good && page.search.weakness.is_some() {
        StyleRole::Unknown
    } else {
        role
    };
    let mut lines = vec![
        Line::new(StyleRole::Heading, " ANSWER ")
            .append_styled(role.badge_variant(), format!(" {message} "))
            .append_plain(format!(" {note}")),
    ];
    lines.extend(order_and_customer_line(page, answered));
    if !triage.too_much.is_empty() {
        lines.push(
            Line::plain("         overcharged by: ")
                .append_styled(StyleRole::Critical, triage.too_much.to_string()),
        );
    }
    let cause = triage
        .cause
        .filter(|cause| *cause != DoubleChargeCause::Unknown);
    let cause = cause.map(|cause| format!("{}.", cause.description()));
    let reason = triage
        .because
        .first()
        .filter(|_| labels::must_show_escalation_reason(triage));
    let why = cause.or(reason.map(|why| strip_payment_row_ids(why, &answered.case)));
    lines.extend(why.map(|why| Line::new(StyleRole::Heading, " WHY     ").append_plain(why)));
    if page.search.weakness.is_none() {
        let (role, sure, rests) = labels::describe_confidence(triage.confidence);
        lines.push(
            Line::new(StyleRole::Heading, " SURE?   ")
                .append_styled(role, sure)
                .append_plain(format!(": {rests}")),
        );
    }
    lines
}

/// Returns the line that names the order and its customer, and says how many other payments that customer has.
fn order_and_customer_line(
    page: &SupportVerdictPageState,
    answered: &SupportCaseWithVerdict,
) -> Option<Line> {
    let mut line = Line::new(StyleRole::Heading, " ORDER   ")
        .append_plain(answered.triage.format_order_numbers()?);
    let Some(Ok(payments)) = &page.customer else {
        return Some(line);
    };
    if let Some(name) = payments
        .first()
        .and_then(|one| one.names.customer_email_or_id())
    {
        line.push(StyleRole::Normal, format!(" of {name}"));
    }
    match customer::count_other_customer_payments(payments, &answered.case) {
        0 => {}
        1 => line.push(StyleRole::Caution, ", who has 1 other payment (below)"),
        count => line.push(
            StyleRole::Caution,
            format!(", who has {count} other payments (below)"),
        ),
    }
    Some(line)
}

fn support_next_action_line(
    world: &ConsoleData,
    page: &SupportVerdictPageState,
    answered: &SupportCaseWithVerdict,
) -> Line {
    let may_write = world
        .facts
        .as_ref()
        .is_some_and(|facts| facts.read_only.is_none());
    let resuming = if may_write && world.setup.team.seat == ConsoleUserRole::OnCall {
        world.setup.acting
    } else {
        WriteMode::Off
    };
    let pieces = match page.search.weakness {
        Some(_) => labels::ASK_FOR_ORDER_NUMBER_HINT,
        None => labels::next(answered.triage.next, resuming),
    };
    let roles = [StyleRole::Normal, StyleRole::Key].into_iter().cycle();
    pieces.iter().zip(roles).fold(
        Line::new(StyleRole::Heading, " NEXT    "),
        |line, (piece, role)| line.append_styled(role, *piece),
    )
}

fn customer_reply_lines(
    world: &ConsoleData,
    page: &SupportVerdictPageState,
    answered: &SupportCaseWithVerdict,
) -> [Line; 3] {
    let languages = &world.setup.team.languages;
    let (language, other) = (
        languages.language_at_wrapped_index(page.language),
        languages.language_at_wrapped_index(page.language + 1),
    );
    let reply = reply::customer_reply_text(&answered.case, &answered.triage, language);
    [
        Line::empty(),
        Line::new(StyleRole::Heading, " TELL THE CUSTOMER")
            .append_plain(format!(" ({})  ", language.name))
            .append_styled(StyleRole::Key, "y")
            .append_plain(" copies it, ")
            .append_styled(StyleRole::Key, "t")
            .append_plain(format!(" {}", other.name)),
        Line::plain(format!("   {reply}")),
    ]
}

fn verdict_evidence_lines(
    SupportCaseWithVerdict { case, triage, .. }: &SupportCaseWithVerdict,
) -> Vec<Line> {
    let mut lines = vec![Line::empty(), Line::new(StyleRole::Heading, " EVIDENCE")];
    let sentences = triage.story.iter().chain(&triage.because);
    lines.extend(
        sentences.map(|text| Line::plain(format!("   {}", strip_payment_row_ids(text, case)))),
    );
    if triage.because.is_empty() && triage.story.is_none() {
        lines.push(Line::new(StyleRole::Dim, "   none"));
    }
    // Sources that a certain answer did not need are no news.
    if triage.confidence != Confidence::High && !triage.missing.is_empty() {
        lines.push(Line::new(StyleRole::Heading, " MISSING INFORMATION"));
        let missing = triage.missing.iter();
        lines.extend(missing.map(|text| {
            Line::new(StyleRole::Unknown, " ? ").append_plain(strip_payment_row_ids(text, case))
        }));
    }
    lines
}

/// The ids of the payment rows whose order has a number.
fn payment_row_ids(case: &SupportCase) -> impl Iterator<Item = &str> {
    let nearby = case.nearby.iter().map(|nearby| &nearby.payment);
    let rows = case.payments.iter().flatten().chain(nearby);
    rows.filter(|row| row.order_code.is_some())
        .filter_map(|row| Some(row.id.as_ref()?.as_str()))
}

/// Removes the [`payment_row_ids`] from a sentence of the support verdict. The message to the on-call engineer keeps
/// these ids.
fn strip_payment_row_ids(text: &str, case: &SupportCase) -> String {
    let mut ids: Vec<&str> = payment_row_ids(case).collect();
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
