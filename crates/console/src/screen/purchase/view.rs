//! Draws the page of a purchase: its state, its amounts, its charges, one next step, the reply and the timeline.

use super::judge::SupportCaseWithVerdict;
use super::{PurchasePage, SupportLookUpState, View, charges, customer, next};
use crate::data::ConsoleData;
use crate::data::team::ConsoleUserRole;
use crate::screen::record;
use crate::screen::ticket::{Identity, warning_line};
use crate::ui::widgets::lanes;
use crate::ui::widgets::rows::data_unavailable_line;
use crate::ui::{Line, StyleRole, tone_role};
use payments::cause::DoubleChargeCause;
use payments::ids::{PaymentId, RecordId};
use payments::record::RecordStatus;
use payments::time::Now;
use triage::case::{Payment, SupportCase};
use triage::page::summary::{Amounts, PurchaseSummary, Tone};
use triage::reply;
use triage::sequence::SequenceDiagram;
use triage::verdict::Confidence;

/// In a narrower page, the reply wraps so often that it needs the blank rows above it.
const WIDTH_FOR_BLANK_ROWS: usize = 80;

/// Returns the lines of the page, top to bottom. Everything down to the reply fits on 80x24.
pub fn page_lines(
    data: &ConsoleData,
    page: &PurchasePage,
    id: &RecordId,
    width: usize,
    now: Now,
) -> Vec<Line> {
    let is_on_call = data.setup.team.seat == ConsoleUserRole::OnCall;
    let answered = page.answered.as_deref();
    let details = || {
        record::detail_lines(data, id, width, now)
            .into_iter()
            .filter(|_| is_on_call)
    };
    match (page.view, answered, &page.trouble) {
        (View::Raw, ..) => {
            let heading = " RAW  as stored, with unsafe characters escaped";
            [
                vec![Line::new(StyleRole::Heading, heading)],
                record::raw_json_lines(data, id),
            ]
            .concat()
        }
        (View::Details, ..) => {
            let evidence = answered.into_iter().flat_map(verdict_evidence_lines);
            let mut lines: Vec<Line> = details().chain(evidence).collect();
            if let Some(answered) = answered
                && !is_on_call
            {
                lines.push(Line::empty());
                lines.extend(timeline_lines(data, answered, width));
            }
            lines
        }
        (View::Summary, None, Some(why)) => {
            let mut lines = vec![data_unavailable_line("the purchase", why)];
            if is_on_call {
                lines.extend(record::heading_lines(data, id, now));
                lines.extend(record::in_progress_lines(data, id, width, now));
                lines.push(Line::empty());
            }
            lines.extend(details());
            lines
        }
        (View::Summary, Some(answered), _)
            if !page.is_asking() && !data.is_counting_charges(id) =>
        {
            summary_lines(data, page, answered, width, now)
        }
        (View::Summary, ..) => {
            let asking = Line::new(StyleRole::BadgeUnknown, " ? ASKING THE PROVIDER ");
            let order = answered.and_then(|answered| order_line(page, answered));
            search_warnings(page).chain([asking]).chain(order).collect()
        }
    }
}

fn summary_lines(
    data: &ConsoleData,
    page: &PurchasePage,
    answered: &SupportCaseWithVerdict,
    width: usize,
    now: Now,
) -> Vec<Line> {
    let SupportCaseWithVerdict {
        id, case, triage, ..
    } = answered;
    let (summary, charset) = (
        PurchaseSummary::new(case, triage),
        data.setup.look.charset(),
    );
    let mut lines: Vec<Line> = search_warnings(page).collect();
    lines.push(headline(&summary, page));
    lines.extend(order_line(page, answered));
    let seat = data.setup.team.seat;
    lines.extend(
        summary
            .amounts
            .iter()
            .map(|amounts| amounts_line(amounts, seat)),
    );
    lines.extend(recovery_point_line(data, id));
    lines.extend(
        summary
            .doubt
            .map(|doubt| Line::new(StyleRole::Unknown, format!(" ? {doubt}"))),
    );
    if let SupportLookUpState::Failed(why) = &page.look_up {
        lines.push(data_unavailable_line("what the provider says now", why));
    }
    let trouble = page.trouble.iter();
    lines.extend(trouble.map(|why| data_unavailable_line("whether this is still current", why)));
    lines.push(Line::empty());
    lines.extend(charges::charge_table_lines(
        summary.charges.as_deref(),
        width,
        charset,
    ));
    lines.push(Line::empty());
    let next = next::next_step_lines(data, page, (id, triage), now);
    let spans = next.iter().flat_map(|line| &line.0);
    let told: String = spans.map(|span| span.text.as_str()).collect();
    lines.extend(next);
    // A cause speaks of keys and leases. Support passes it on with the message for on-call.
    let is_technical = (triage.cause).is_some_and(|cause| cause != DoubleChargeCause::Unknown);
    if let Some(why) = &summary.why
        && (seat == ConsoleUserRole::OnCall || !is_technical)
        && !told.contains(why)
    {
        let why = strip_payment_row_ids(why, case);
        lines.push(Line::new(StyleRole::Heading, "   Cause ").append_plain(why));
    }
    if seat == ConsoleUserRole::OnCall {
        let error = data
            .newest_known_record(id)
            .and_then(|record| record.service_error.as_ref());
        lines.extend(error.map(|error| {
            Line::new(StyleRole::Heading, "   Error ").append_plain(error.text_for_operator())
        }));
        lines.extend(record::in_progress_lines(data, id, width, now));
    }
    if page.why_no_customer_reply().is_none() {
        lines.extend(customer_reply_lines(data, page, answered));
    }
    if width < WIDTH_FOR_BLANK_ROWS {
        lines.retain(|line| !line.0.is_empty());
    }
    lines.extend(customer::customer_payment_lines(
        page.customer.as_ref(),
        case,
        charset,
    ));
    if seat == ConsoleUserRole::OnCall {
        lines.push(Line::empty());
        lines.extend(timeline_lines(data, answered, width));
    }
    let links = crate::dashboard::dashboard_link_lines(&case.dashboard_links());
    // The links are for staff, so they must not look like the end of the reply.
    if seat != ConsoleUserRole::OnCall && !links.is_empty() {
        lines.push(Line::empty());
    }
    lines.extend(links);
    lines
}

fn search_warnings(page: &PurchasePage) -> impl Iterator<Item = Line> {
    let identity = match page.search.identity {
        Identity::Certain => None,
        Identity::InDoubt(doubt) => Some(warning_line(doubt)),
        Identity::Confirmed => Some(Line::new(
            StyleRole::Info,
            " i You confirmed this customer.",
        )),
    };
    identity
        .into_iter()
        .chain(page.search.warnings.iter().map(warning_line))
}

fn headline(summary: &PurchaseSummary, page: &PurchasePage) -> Line {
    // A weak match must not look like an all-clear.
    let tone = match summary.tone {
        Tone::Good if page.is_customer_in_doubt() => Tone::Unknown,
        tone @ (Tone::Good
        | Tone::Plain
        | Tone::Faint
        | Tone::Info
        | Tone::Caution
        | Tone::Critical
        | Tone::Unknown) => tone,
    };
    let sign = match tone {
        Tone::Critical => "!!",
        Tone::Caution => "!",
        Tone::Unknown => "?",
        Tone::Good | Tone::Plain | Tone::Faint | Tone::Info => "ok",
    };
    let badge = format!(" {sign} {} ", summary.state.to_uppercase());
    Line::new(tone_role(tone).badge_variant(), badge)
        .append_styled(StyleRole::Heading, format!("  {}", summary.meaning))
}

/// The names of the three amounts, for on-call and for support.
const AMOUNT_NAMES: [&str; 3] = ["due", "recorded", "captured less refunds"];
const AMOUNT_NAMES_FOR_SUPPORT: [&str; 3] = ["due", "our shop has booked", "customer paid"];

fn amounts_line(amounts: &Amounts, seat: ConsoleUserRole) -> Line {
    let names = match seat {
        ConsoleUserRole::OnCall => AMOUNT_NAMES,
        ConsoleUserRole::Support => AMOUNT_NAMES_FOR_SUPPORT,
    };
    let named = amounts.named().into_iter().zip(names);
    named.fold(Line::empty(), |line, ((_, sum), name)| {
        line.append_styled(StyleRole::Dim, format!("   {name} "))
            .append_plain(sum)
    })
}

/// Says how far the service got with a record that it has not finished. Support has no use for that.
fn recovery_point_line(data: &ConsoleData, id: &RecordId) -> Option<Line> {
    let record = data.newest_known_record(id)?;
    if record.status == RecordStatus::Done || data.setup.team.seat == ConsoleUserRole::Support {
        return None;
    }
    Some(
        Line::new(StyleRole::Dim, "   recovery point ")
            .append_plain(record.recovery_point.as_ref()?.to_string()),
    )
}

/// Returns the line that names the order and its customer, and says how many other payments that customer has.
fn order_line(page: &PurchasePage, answered: &SupportCaseWithVerdict) -> Option<Line> {
    let mut line = Line::new(StyleRole::Dim, "   order ")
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

/// Returns the timeline in the zone of the charges and the reply. A purchase with one record gets that record's diagram,
/// which also shows its workers and operators.
fn timeline_lines(
    data: &ConsoleData,
    answered: &SupportCaseWithVerdict,
    width: usize,
) -> Vec<Line> {
    let (case, charset) = (&answered.case, data.setup.look.charset());
    let zone = case.zone.as_ref();
    let has_one_record = data.has_idempotency_table() && case.keys_to_look_up().len() <= 1;
    if has_one_record
        && data.setup.team.seat == ConsoleUserRole::OnCall
        && let Some(lines) = record::sequence_diagram_lines(data, &answered.id, zone, width)
    {
        return lines;
    }
    let mut timeline = answered.lanes.clone();
    for entry in &mut timeline.entries {
        entry
            .reference
            .take_if(|id| payment_row_ids(case).any(|own| own == id));
    }
    let diagram = SequenceDiagram::from_case_timeline(&timeline);
    lanes::sequence_diagram_lines(&diagram, zone, width, charset)
        .unwrap_or_else(|| lanes::timeline_table_lines(&timeline, zone, width, charset))
}

fn customer_reply_lines(
    data: &ConsoleData,
    page: &PurchasePage,
    answered: &SupportCaseWithVerdict,
) -> [Line; 3] {
    let languages = &data.setup.team.languages;
    let (language, other) = (
        languages.language_at_wrapped_index(page.language),
        languages.language_at_wrapped_index(page.language + 1),
    );
    let reply = reply::customer_reply_text(&answered.case, &answered.triage, language);
    [
        Line::empty(),
        Line::new(StyleRole::Heading, " REPLY")
            .append_styled(StyleRole::Dim, format!(" in {}   ", language.name))
            .append_styled(StyleRole::Key, "t")
            .append_styled(StyleRole::Dim, format!(" {}", other.name)),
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
    let own = (case.payments.iter().flatten())
        .filter(|row| row.order_code.is_some())
        .filter_map(Payment::id);
    let nearby = (case.nearby.iter().map(|nearby| &nearby.payment))
        .filter(|row| row.order_code.is_some())
        .filter_map(|row| row.id.as_ref());
    own.chain(nearby).map(PaymentId::as_str)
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
