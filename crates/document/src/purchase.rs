//! The state of a purchase and its charges, as `unstuck show` and `unstuck triage` print them.

use crate::{Document, Text, Tone};
use triage::page::charges::{Advice, ChargeRow};
use triage::page::summary::PurchaseSummary;
use triage::verdict::{DoubleChargeVerdict, SupportCaseVerdict};

const CHARGE_HEADS: [&str; 6] = ["", "charge", "amount", "UTC", "status", "ours"];

/// Adds the short form of a verdict: the state, the order, the charges and the cause.
pub fn add_overview(page: &mut Document, summary: &PurchaseSummary, verdict: &SupportCaseVerdict) {
    let mut title = Text::badge(summary.tone, summary.state.to_uppercase());
    if let Some(orders) = verdict.format_order_numbers() {
        title = title + format!("  order {orders}");
    }
    if verdict.verdict != DoubleChargeVerdict::NotKnown {
        title = title + Text::faint(format!("  confidence {}", verdict.confidence.as_str()));
    }
    page.add_title(title);
    let doubt = summary.doubt.map(|doubt| format!(" {doubt}"));
    let doubt = Text::toned(Tone::Unknown, doubt.unwrap_or_default());
    page.add_paragraph(Text::from(&summary.meaning) + doubt);
    // The last column is left out, so that a provider's ids fit into 80 columns.
    add_charges(page, summary, CHARGE_HEADS.len() - 1);
    page.add_blank_line();
    if summary.charges.is_none() {
        let why = "The provider was not asked or did not respond.";
        page.add_labelled_value("Charges", Text::toned(Tone::Unknown, "NOT KNOWN. ") + why);
    }
    if let Some(why) = &summary.why {
        page.add_labelled_value("Cause", why);
    }
}

/// Adds the long form of a verdict, with the amounts of its balance.
pub fn add_balance(page: &mut Document, summary: &PurchaseSummary) {
    let state = Text::strong(summary.tone, summary.state.to_uppercase());
    page.add_paragraph(state + format!(". {}", summary.meaning));
    if let Some(amounts) = &summary.amounts {
        for (name, sum) in amounts.named() {
            page.add_labelled_value(name, sum);
        }
    }
    for why in summary.why.iter().map(String::as_str).chain(summary.doubt) {
        page.add_paragraph(why);
    }
    add_charges(page, summary, CHARGE_HEADS.len());
}

fn add_charges(page: &mut Document, summary: &PurchaseSummary, columns: usize) {
    let charges = summary.charges.iter().flatten();
    let rows: Vec<Vec<Text>> = charges
        .map(|charge| cells(charge).into_iter().take(columns).collect())
        .collect();
    if !rows.is_empty() {
        page.add_table(&CHARGE_HEADS, rows);
    }
}

fn cells(charge: &ChargeRow) -> [Text; 6] {
    let advice = match charge.advice {
        Some(advice @ Advice::Refund) => Text::strong(Tone::Critical, advice.label()),
        Some(advice @ Advice::Keep) => advice.label().into(),
        None => Text::default(),
    };
    [
        advice,
        Text::from(&charge.id),
        Text::from(&charge.amount),
        Text::from(&charge.when),
        Text::toned(charge.tone, &charge.status),
        Text::from(&charge.ours),
    ]
}
