//! A case as a page: the verdict, then the evidence, then the reply and the next step.

use super::{SHOWN, days, stamp, standing};
use crate::case::Case;
use crate::inquiry::application_steps;
use crate::lanes::{Lane, Lanes};
use crate::reply::{Language, customer, request_for_on_call};
use crate::sequence::Sequence;
use crate::verdict::{OrderAnswer, Triage};
use payments::ids::ProviderRef;
use payments::text::glyphs::Charset;
use payments::text::page::Page;

/// Returns the whole page, in the language the customer is answered in. `link` is the command that leads back to it.
pub fn answer(case: &Case, triage: &Triage, language: &Language, link: &str) -> Page {
    let (verdict, sure) = (
        triage.verdict.as_str().to_uppercase(),
        triage.confidence.as_str().to_uppercase(),
    );
    let mut page = Page::new(format!("ANSWER  {verdict}. Confidence {sure}."));
    let facts = [
        ("Order", triage.order_labels()),
        ("Question", case.asked.clone()),
        (
            "As of",
            case.now
                .map(|now| now.format("%Y-%m-%d %H:%M:%SZ").to_string()),
        ),
        ("Cause", triage.cause.map(|cause| cause.as_str().to_owned())),
        ("Note", triage.note.map(|note| note.as_str().to_owned())),
        ("Not refunded", Some(standing(case, triage).join(", "))),
        (
            "Overcharged",
            Some(triage.too_much.to_string()).filter(|_| !triage.too_much.is_empty()),
        ),
    ];
    for (name, value) in facts {
        if let Some(value) = value {
            page.fact(name, value);
        }
    }
    if let Some(story) = &triage.story {
        page.text(story);
    }
    if triage.orders.len() > 1 {
        page.list(
            "Each order",
            &triage.orders.iter().map(one_order).collect::<Vec<_>>(),
        );
    }
    page.list("Reasons", &triage.because);
    page.list("Not known", &triage.missing);
    timeline(case, &mut page);
    page.section("Tell the customer");
    page.quote(customer(case, triage, language));
    page.section("Next");
    page.fact("Action", triage.next.as_str());
    for step in application_steps(case, triage) {
        page.fact("Your step", step);
    }
    triage
        .to_refund()
        .for_each(|charge| page.fact("Refund", charge.sentence()));
    for address in case.dashboard_links() {
        page.fact("Dashboard", address);
    }
    if let Some(request) = request_for_on_call(triage) {
        page.fact("For on-call", request);
    }
    page.fact("Check again", link);
    page
}

fn one_order(one: &OrderAnswer) -> String {
    let order = one
        .label()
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
        one.next.as_str()
    )
}

fn timeline(case: &Case, page: &mut Page) {
    let lanes = Lanes::from_case(case);
    page.section(format!(
        "Timeline{}",
        days(&lanes)
            .map(|days| format!(", {days} UTC"))
            .unwrap_or_default()
    ));
    let drawn = Sequence::from_lanes(&lanes).draw(120, Charset::Unicode);
    page.drawing(
        drawn
            .into_iter()
            .map(|row| row.into_iter().map(|(_, text)| text).collect())
            .collect(),
    );
    let mut rows: Vec<Vec<String>> = Vec::new();
    for entry in lanes.entries.iter().take(SHOWN) {
        let after = lanes.after_start(entry).unwrap_or_default();
        let about = entry.reference.clone().unwrap_or_default();
        rows.push(vec![
            stamp(&lanes, entry),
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
    page.table(&["UTC", "after", "lane", "what", "about"], rows);
    let more = lanes.entries.len().saturating_sub(SHOWN);
    if more > 0 {
        page.text(format!("And {more} more entries."));
    }
    if lanes
        .entries
        .iter()
        .any(|entry| entry.lane == Lane::Provider)
    {
        page.text("The provider's times come from its own clock, which may differ from ours.");
    }
}
