//! "Who else": the other purchases with the cause of a double charge.

use crate::{Table, Text, Tone};
use payments::ids::RecordId;
use payments::money::Totals;
use payments::time::format_timestamp;
use triage::others::{AffectedPurchase, MAX_AFFECTED_PURCHASES};

/// Counts the purchases and their money. `period` is a phrase such as "in the last 7 days".
pub fn summary(others: &[AffectedPurchase], period: &str) -> Text {
    let is_cut = others.len() >= MAX_AFFECTED_PURCHASES;
    let (more, least) = if is_cut {
        (" or more", "at least ")
    } else {
        ("", "")
    };
    let sum: Totals = others
        .iter()
        .filter_map(|other| other.at_risk.clone())
        .collect();
    let sum = if sum.is_empty() {
        "no known amount".to_owned()
    } else {
        format!("{least}{sum}")
    };
    let at_risk = match others
        .iter()
        .filter(|other| other.at_risk.is_none())
        .count()
    {
        0 => format!("{sum}."),
        unpriced => format!("{sum}, and {unpriced} whose amount is NOT KNOWN."),
    };
    Text::from(format!("{}{more} {period}. At risk: ", others.len()))
        + Text::strong(Tone::Plain, at_risk)
}

pub fn table<'o>(others: impl IntoIterator<Item = &'o AffectedPurchase>) -> Table {
    let row = |other: &AffectedPurchase| {
        let order = other.order_code.as_ref().or(other.order.as_ref());
        vec![
            format_timestamp(other.at).into(),
            order.map_or("-", |order| order.as_str()).into(),
            match &other.at_risk {
                Some(money) => money.to_string().into(),
                None => Text::toned(Tone::Unknown, "NOT KNOWN"),
            },
            other.what.as_str().into(),
            name(other).into(),
        ]
    };
    Table::new(
        &["WHEN (UTC)", "ORDER", "AT RISK", "EVIDENCE", "PAYMENT"],
        others.into_iter().map(row).collect(),
    )
}

/// A charge that our database lacks goes by the provider's id.
fn name(other: &AffectedPurchase) -> String {
    let own = other.id.as_ref().map(RecordId::to_string);
    let theirs = || other.provider_ref.as_ref().map(ToString::to_string);
    own.or_else(theirs).unwrap_or_else(|| "-".to_owned())
}
