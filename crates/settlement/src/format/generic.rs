//! A plain table with the columns `ref, type, amount, currency, at`, and optionally `order`,
//! `amount_minor`, `alias` and `movement`. The last is the id of the line itself, which tells
//! overlapping reports from double charges. A line of type `total` states the sum of the lines in
//! its currency.

use super::{
    AmountColumn, FooterRequirement, Row, SettlementReportFormat, Signs,
    normalize_column_or_type_name,
};
use crate::amount::parse_minor_amount;
use crate::line::{Line, LineKind, ParsedReportRecord};

pub(super) const FORMAT: SettlementReportFormat = SettlementReportFormat {
    name: "generic",
    columns: &[
        &["ref"],
        &["type"],
        &["amount", "amount_minor"],
        &["currency"],
    ],
    kind: &["type"],
    amounts: &[AmountColumn {
        names: &["amount"],
        currency: &["currency"],
    }],
    times: TIME_COLUMNS,
    ids: &["ref", "alias", "movement"],
    footer: FooterRequirement::None,
    signs: Signs::Optional,
    read: parse_generic_row,
    wanted: "a table with the columns ref, type, amount, currency and at",
};

const TIME_COLUMNS: &[&str] = &["at", "created_at", "timestamp", "date"];

fn parse_generic_row(row: &Row<'_>) -> Result<ParsedReportRecord, String> {
    let currency = row.get("currency");
    let money = match (row.get("amount_minor"), row.get("amount")) {
        ("", "") => return Err("the columns amount and amount_minor are both empty".to_owned()),
        ("", amount) => row.parse_money(amount, currency)?,
        (whole, "") => parse_minor_amount(whole, currency).map_err(|why| why.to_string())?,
        (_, _) => {
            return Err(
                "the columns amount and amount_minor are both filled. Use only one".to_owned(),
            );
        }
    };
    let kind = match normalize_column_or_type_name(row.get("type")).as_str() {
        "charge" if money.minor < 0 => {
            return Err(
                "the charge is negative. Money from customers must be positive; use the \
                        type refund or other for money that leaves"
                    .to_owned(),
            );
        }
        "charge" => LineKind::Charge,
        "refund" => LineKind::Refund,
        "chargeback" => LineKind::Chargeback,
        "fee" => LineKind::Fee,
        "other" => LineKind::Other,
        "total" => return Ok(ParsedReportRecord::Total(money)),
        _ => {
            let advice = |why| {
                format!("{why}. The types are charge, refund, chargeback, fee, other and total")
            };
            row.classify_line_type(row.get("type"), &[])
                .map_err(advice)?
                .1
        }
    };
    let reference = row.optional_field(&["ref"]);
    if reference.is_none() && kind == LineKind::Charge {
        return Err("the column ref is empty, but a charge needs the provider's id".to_owned());
    }
    // A spreadsheet may have the day and the time of day in separate columns.
    let at = match (row.first_non_empty_field(TIME_COLUMNS), row.get("time")) {
        (at, _) if at.contains(':') => at.to_owned(),
        (day, time) => format!("{day} {time}"),
    };
    Ok(ParsedReportRecord::Line(Line {
        reference,
        aliases: row.optional_field(&["alias"]).into_iter().collect(),
        order: row.optional_field(&["order"]),
        movement: row.optional_field(&["movement"]),
        at: row.parse_time(at.trim(), "")?,
        ..Line::new(kind, money)
    }))
}
