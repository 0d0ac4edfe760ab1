//! Gives what the console knows about one payment to the parts of its page, which `document` words.
//!
//! The lists, the action menu and the page of a purchase are made of these parts.

use crate::data::ConsoleData;
use crate::ui::widgets::rows::data_unavailable_line;
use crate::ui::{Line, StyleRole, document_lines};
use document::next::{Next, Reader};
use document::record::RecordPage;
use document::{Document, Text, Tone};
use monitor::cause;
use payments::ids::RecordId;
use payments::record::{Record, RecordStatus};
use payments::time::{Now, format_time_dated_unless_today};
use reconcile::rule::RuleViolation;

pub(crate) mod request;
mod sequence;

pub(crate) use sequence::sequence_diagram_lines;

pub(crate) fn page<'d>(data: &'d ConsoleData, record: &'d Record, now: Now) -> RecordPage<'d> {
    RecordPage {
        record,
        history: data.records.get(&record.id),
        request: data.newest_request(&record.id),
        state_at_provider: data.payment_state_at_provider(record),
        order_number: data.order_number_of_record(record),
        customer: data.customer_label_of_record(record),
        violation: violation(data, record),
        is_escalated: data.is_escalated(&record.id),
        has_key: data.has_idempotency_table(),
        context: &data.setup.context,
        at: data.database_time_for_ages(now),
    }
}

/// Names a rule that a finished record violates. An open record has its own alarm.
fn violation(data: &ConsoleData, record: &Record) -> Option<String> {
    if record.status != RecordStatus::Done {
        return None;
    }
    let names_record = |breach: &RuleViolation| {
        breach.scope.as_ref() == Some(&record.id.scope)
            && breach.key.as_ref() == Some(&record.id.key)
    };
    let mut reports = data.snapshot()?.rules.iter();
    let rule = &reports
        .find(|report| report.violations().iter().any(names_record))?
        .rule;
    Some(format!(
        "It violates rule {} (see tab 5). {}",
        rule.id, rule.next
    ))
}

pub(crate) fn next_step(data: &ConsoleData, id: &RecordId, now: Now) -> Next {
    if let Some((advice, record)) = data.advice(id, now).zip(data.newest_known_record(id)) {
        return Next::of_payment(&advice, &page(data, record, now), Reader::OnCall);
    }
    Next::from(match data.record_read_error(id) {
        Some(_) => Text::toned(
            Tone::Unknown,
            "NOT KNOWN: the record's details could not be read.",
        ),
        None => Text::faint("loading the record…"),
    })
}

pub(crate) fn add_details(document: &mut Document, data: &ConsoleData, id: &RecordId, now: Now) {
    if let Some(why) = data.record_read_error(id) {
        document.add_not_known(&format!("record {id}"), why);
    }
    let Some(record) = data.newest_known_record(id) else {
        return;
    };
    let mut more = Vec::new();
    if record.status != RecordStatus::Done && data.has_idempotency_table() {
        let next_try = next_automatic_try(data, now).unwrap_or_else(|| "not known".to_owned());
        more.push(("next try".to_owned(), next_try));
    }
    more.extend(configured_links_for_record(data, id).map(|(name, link)| (name.clone(), link)));
    page(data, record, now).add_details(document, &more);
}

fn next_automatic_try(data: &ConsoleData, now: Now) -> Option<String> {
    let snapshot = data.snapshot()?;
    if cause::recovery_worker_off_event(snapshot).is_some() {
        return Some("none, the recoverer is off".to_owned());
    }
    let (next, at) = (
        snapshot.recoverer.value()?.next_at?,
        data.database_time_for_ages(now),
    );
    let verb = if next < at { "was" } else { "is" };
    let time = format_time_dated_unless_today(next, at);
    Some(format!("the recoverer {verb} due at {time}"))
}

/// Returns the name and URL of each link that the team has configured, filled in for one payment record. A link is left
/// out if the record lacks a value that its URL template needs.
pub(crate) fn configured_links_for_record<'w>(
    data: &'w ConsoleData,
    id: &'w RecordId,
) -> impl Iterator<Item = (&'w String, String)> {
    data.setup.team.links.iter().filter_map(|(name, link)| {
        Some((name, link.url_for_record(data.newest_known_record(id)?)?))
    })
}

/// Returns the preview of a record, for the narrow column beside a list.
pub(crate) fn preview_lines(data: &ConsoleData, id: &RecordId, now: Now) -> Vec<Line> {
    let Some(record) = data.newest_known_record(id) else {
        let Some(findings) = data.findings_of_unlisted(id) else {
            return vec![data_unavailable_line(
                "this record",
                "it is not in the latest poll",
            )];
        };
        return findings
            .all()
            .map(|finding| Line::plain(finding.sentence()))
            .collect();
    };
    let record = page(data, record, now);
    document_lines(|page| {
        page.add_title(data.payment_display_label(id));
        record.add_state(page);
        record.add_notes(page);
        request::add_state(page, data, id, now);
        page.add_blank_line();
        record.add_main_facts(page, "");
        page.add_blank_line();
        if record.history.is_some() {
            next_step(data, id, now).add_to(page);
        } else {
            page.add_paragraph(Text::faint(
                "Press Enter for the timeline, evidence and next step.",
            ));
        }
    })
}

pub(crate) fn raw_lines(data: &ConsoleData, id: &RecordId) -> Vec<Line> {
    let text = match (data.records.get(id), data.newest_known_record(id)) {
        (Some(history), _) => serde_json::to_string_pretty(history),
        (None, Some(record)) => serde_json::to_string_pretty(record),
        (None, None) => Ok("nothing was read".to_owned()),
    };
    let text = text.unwrap_or_else(|error| error.to_string());
    let heading = Line::new(
        StyleRole::Heading,
        " RAW  as stored, with unsafe characters escaped",
    );
    let lines = text.lines().map(|line| Line::plain(format!("   {line}")));
    std::iter::once(heading).chain(lines).collect()
}
