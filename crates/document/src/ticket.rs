//! The answer to a ticket. Its summary has the verdict, the reply and the next step, and its details add the evidence.

use crate::{Document, Text, Tone, purchase};
use payments::ids::ProviderRef;
use payments::next_step::NextStep;
use safetext::glyphs::Charset;
use triage::case::SupportCase;
use triage::inquiry::application_recovery_instructions;
use triage::lanes::{CaseTimeline, TimelineLane};
use triage::next::SupportNextStep;
use triage::page::summary::PurchaseSummary;
use triage::page::{
    MAX_SHOWN_TIMELINE_ENTRIES, format_timeline_date_range, format_timeline_timestamp,
    unrefunded_charge_labels,
};
use triage::reply::{ReplyLanguage, customer_reply_text, message_to_on_call_engineer};
use triage::sequence::SequenceDiagram;
use triage::verdict::{OrderVerdict, SupportCaseVerdict, describe_incomplete_evidence};

/// Builds the page with the verdict on a support case and the customer reply in the given language. `link` is
/// the command line that shows the page again.
pub fn build_support_verdict_page(
    case: &SupportCase,
    triage: &SupportCaseVerdict,
    language: &ReplyLanguage,
    link: &str,
) -> Document {
    let mut page = Document::default();
    let reply = customer_reply_text(case, triage, language);
    page.summary(|page| add_summary(page, case, triage, &reply));
    page.details(|page| {
        add_evidence(page, case, triage);
        page.add_section("Tell the customer");
        page.add_quotation(&reply);
        page.add_section("Next");
        page.add_labelled_value("Action", SupportNextStep::from(triage.next).description());
    });
    for step in application_recovery_instructions(case, triage) {
        page.add_labelled_value("Your step", step);
    }
    for charge in triage.charges_to_refund() {
        page.add_labelled_value("Refund", charge.describe());
    }
    page.details(|page| {
        for address in case.dashboard_links() {
            page.add_labelled_value("Dashboard", address);
        }
        if let Some(request) = message_to_on_call_engineer(triage) {
            page.add_labelled_value("For on-call", request);
        }
        page.add_labelled_value("Check again", Text::command(link));
    });
    page.add_verbose_hint("for the timeline and the evidence");
    page
}

fn add_summary(page: &mut Document, case: &SupportCase, triage: &SupportCaseVerdict, reply: &str) {
    let summary = PurchaseSummary::new(case, triage);
    purchase::add_overview(page, &summary, triage);
    if triage.orders.len() > 1 {
        for order in &triage.orders {
            page.add_labelled_value("Order", format_order_verdict(order));
        }
    }
    if summary.charges.is_some() {
        for doubt in describe_incomplete_evidence(case) {
            page.add_labelled_value("Doubt", Text::toned(Tone::Unknown, doubt));
        }
    }
    page.add_labelled_value("Reply", reply);
    page.add_labelled_value(
        "Next",
        match triage.purchase_step() {
            NextStep::Nothing => "Send the reply.",
            NextStep::Refund => "Send the reply, and ask payments on-call for the refund.",
            NextStep::Resume(_) | NextStep::Correct(_) => {
                "Send the reply, and ask payments on-call to run unstuck resume."
            }
            NextStep::State | NextStep::Escalate => {
                "Send the reply, and escalate it to payments on-call."
            }
            NextStep::Wait => "Send the reply, and check again later.",
            NextStep::LookUp => "Ask the provider again, with --lookup.",
        },
    );
}

fn add_evidence(page: &mut Document, case: &SupportCase, triage: &SupportCaseVerdict) {
    page.add_title(format!(
        "ANSWER  {}. Confidence {}.",
        triage.verdict.as_str().to_uppercase(),
        triage.confidence.as_str().to_uppercase(),
    ));
    let facts = [
        ("Order", triage.format_order_numbers()),
        ("Question", case.asked.clone()),
        (
            "As of",
            case.now
                .map(|now| now.format("%Y-%m-%d %H:%M:%SZ").to_string()),
        ),
        ("Cause", triage.cause.map(|cause| cause.as_str().to_owned())),
        ("Note", triage.note.map(|note| note.as_str().to_owned())),
        (
            "Not refunded",
            Some(unrefunded_charge_labels(case, triage).join(", ")),
        ),
        (
            "Overcharged",
            (!triage.too_much.is_empty()).then(|| triage.too_much.to_string()),
        ),
    ];
    for (name, value) in facts {
        if let Some(value) = value {
            page.add_labelled_value(name, value);
        }
    }
    if let Some(story) = &triage.story {
        page.add_paragraph(story);
    }
    if triage.orders.len() > 1 {
        page.add_list(
            "Each order",
            &triage
                .orders
                .iter()
                .map(format_order_verdict)
                .collect::<Vec<_>>(),
        );
    }
    page.add_list("Reasons", &triage.because);
    page.add_list("Not known", &triage.missing);
    add_timeline_section(case, page);
}

fn format_order_verdict(one: &OrderVerdict) -> String {
    let order = one
        .order_number()
        .map_or("without an order", |order| order.as_str());
    let refs: Vec<&str> = one.charges.iter().map(ProviderRef::as_str).collect();
    let stands = if refs.is_empty() {
        String::new()
    } else {
        format!(
            "; {} charged and not refunded: {}",
            one.taken,
            refs.join(", ")
        )
    };
    format!(
        "{order}: {}{stands}. {}.",
        one.verdict.as_str(),
        SupportNextStep::from(one.next).description()
    )
}

fn add_timeline_section(case: &SupportCase, page: &mut Document) {
    let lanes = CaseTimeline::from_case(case);
    page.add_section(format!(
        "Timeline{}",
        format_timeline_date_range(&lanes)
            .map(|days| format!(", {days} UTC"))
            .unwrap_or_default()
    ));
    let drawn = SequenceDiagram::from_case_timeline(&lanes).draw(120, Charset::Unicode);
    page.add_preformatted_rows(
        drawn
            .into_iter()
            .map(|row| row.into_iter().map(|(_, text)| text).collect())
            .collect(),
    );
    let mut rows: Vec<Vec<String>> = Vec::new();
    for entry in lanes.entries.iter().take(MAX_SHOWN_TIMELINE_ENTRIES) {
        let after = lanes.format_time_since_start(entry).unwrap_or_default();
        let about = entry.reference.clone().unwrap_or_default();
        rows.push(vec![
            format_timeline_timestamp(&lanes, entry),
            after,
            entry.lane.as_str().to_owned(),
            entry.what.clone(),
            about,
        ]);
    }
    let gaps = lanes.gaps.iter();
    rows.extend(gaps.map(|(lane, gap)| {
        ["–", "", lane.as_str(), gap.as_str(), ""]
            .map(str::to_owned)
            .to_vec()
    }));
    page.add_table(&["UTC", "after", "lane", "what", "about"], rows);
    let more = lanes
        .entries
        .len()
        .saturating_sub(MAX_SHOWN_TIMELINE_ENTRIES);
    if more > 0 {
        page.add_paragraph(format!("And {more} more entries."));
    }
    if lanes
        .entries
        .iter()
        .any(|entry| entry.lane == TimelineLane::Provider)
    {
        page.add_paragraph(
            "The provider's times come from its own clock, which may differ from ours.",
        );
    }
}
