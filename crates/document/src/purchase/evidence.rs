//! The details of a purchase's page: the evidence for its verdict, and its timeline.

use super::PurchasePage;
use crate::next::{Next, Reader};
use crate::{Document, INDENT, Text, Tone};
use payments::time::format_timestamp;
use safetext::glyphs::Charset;
use triage::case::SupportCase;
use triage::inquiry::application_recovery_instructions;
use triage::lanes::{CaseTimeline, EmptyLaneReason, TimelineLane};
use triage::page::{
    MAX_SHOWN_TIMELINE_ENTRIES, format_timeline_date_range, format_timeline_time_in_zone,
    format_timeline_timestamp, unrefunded_charge_labels,
};
use triage::reply::{ReplyLanguage, message_to_on_call_engineer};
use triage::sequence::SequenceDiagram;
use triage::verdict::SupportCaseVerdict;

const DIAGRAM_WIDTH_IN_MARKDOWN: usize = 120;

/// Returns the whole page for somebody who answers a ticket. `link` is the command that shows it again.
pub fn ticket(
    case: &SupportCase,
    verdict: &SupportCaseVerdict,
    language: &ReplyLanguage,
    link: &str,
) -> Document {
    let mut next = Next::for_support(verdict.purchase_step(), Reader::Shell);
    for step in application_recovery_instructions(case, verdict) {
        next = next.and(Text::strong(Tone::Plain, "Your step  ") + step);
    }
    let mut page = Document::default();
    PurchasePage::new(case, verdict, next, Some(language)).add_summary(&mut page);
    page.details(|page| {
        page.add_section("For on-call");
        if let Some(request) = message_to_on_call_engineer(verdict) {
            page.add_item(INDENT, request);
        }
        add_references(page, case, verdict, link);
        let timeline = CaseTimeline::from_case(case);
        add_timeline(page, case, &timeline);
        let diagram = SequenceDiagram::from_case_timeline(&timeline);
        let rows = diagram
            .draw(DIAGRAM_WIDTH_IN_MARKDOWN, Charset::Unicode)
            .into_iter();
        let rows = rows.map(|row| row.into_iter().map(|(_, text)| text).collect());
        page.add_preformatted_rows(rows.collect());
    });
    page.add_verbose_hint("for the evidence and the timeline");
    page
}

/// Returns what support passes on to payments on-call, which is the page without the reply and the timeline.
pub fn for_on_call(case: &SupportCase, verdict: &SupportCaseVerdict, link: &str) -> Document {
    let mut page = Document::default();
    let next = Next::of_purchase(verdict, Reader::Shell);
    PurchasePage::new(case, verdict, next, None).add_summary(&mut page);
    add_references(&mut page, case, verdict, link);
    page
}

fn add_references(
    page: &mut Document,
    case: &SupportCase,
    verdict: &SupportCaseVerdict,
    link: &str,
) {
    for charge in verdict.charges_to_refund() {
        page.add_item(INDENT, format!("Refund {}", charge.describe()));
    }
    for address in case.dashboard_links() {
        page.add_item(INDENT, address);
    }
    page.add_item(INDENT, Text::from("Check again: ") + Text::command(link));
    add_evidence(page, case, verdict);
}

pub fn add_evidence(page: &mut Document, case: &SupportCase, verdict: &SupportCaseVerdict) {
    page.add_section("Evidence");
    let facts = [
        ("question", case.asked.clone()),
        ("as of", case.now.map(format_timestamp)),
        ("confidence", Some(verdict.confidence.as_str().to_owned())),
        (
            "not refunded",
            Some(unrefunded_charge_labels(case, verdict).join(", ")),
        ),
    ];
    for (name, value) in facts {
        if let Some(value) = value {
            page.add_item(Text::faint(format!("{INDENT}{name:<14} ")), value);
        }
    }
    for sentence in verdict.story.iter().chain(&verdict.because) {
        page.add_bullet(sentence);
    }
    page.add_list("Missing information", &verdict.missing);
}

/// Adds the timeline as a table, in the zone of the charges and the reply. A source without entries is named too,
/// because "not reached" differs from "this source is not available".
pub fn add_timeline(page: &mut Document, case: &SupportCase, timeline: &CaseTimeline) {
    let zone = case.zone.as_ref();
    let clock = match (zone, format_timeline_date_range(timeline)) {
        (Some(zone), _) => zone.name.clone(),
        (None, Some(days)) => format!("{days} UTC"),
        (None, None) => "UTC".to_owned(),
    };
    page.add_section(Text::from("Timeline") + Text::faint(format!(" ({clock})")));
    let mut rows = Vec::new();
    for entry in timeline.entries.iter().take(MAX_SHOWN_TIMELINE_ENTRIES) {
        let time = match zone {
            Some(_) => format_timeline_time_in_zone(entry, zone),
            None => format_timeline_timestamp(timeline, entry),
        };
        let after = timeline.format_time_since_start(entry).unwrap_or_default();
        // Verdicts rely on the provider's events.
        let source = if matches!(
            entry.lane,
            TimelineLane::Provider | TimelineLane::Settlement
        ) {
            Text::strong(Tone::Plain, entry.lane.as_str())
        } else {
            entry.lane.as_str().into()
        };
        let about = (entry.reference.as_ref()).map_or_else(String::new, |id| format!(" {id}"));
        let what = Text::from(&entry.what) + Text::faint(about);
        rows.push(vec![Text::faint(time), Text::faint(after), source, what]);
    }
    for (lane, gap) in &timeline.gaps {
        let (tone, sign) = match gap {
            EmptyLaneReason::NotReached => (Tone::Faint, "–"),
            EmptyLaneReason::NoSource => (Tone::Unknown, "?"),
        };
        let cells = [sign, "", lane.as_str(), gap.as_str()];
        rows.push(cells.map(|cell| Text::toned(tone, cell)).to_vec());
    }
    page.add_columns(&["time", "after", "source", "event"], 4, rows);
    let more = (timeline.entries.len()).saturating_sub(MAX_SHOWN_TIMELINE_ENTRIES);
    if more > 0 {
        page.add_item(INDENT, Text::faint(format!("And {more} more entries.")));
    }
    if (timeline.entries.iter()).any(|entry| entry.lane == TimelineLane::Provider) {
        let note = "The provider's times come from its own clock, which may differ from ours.";
        page.add_item(INDENT, Text::faint(note));
    }
}
