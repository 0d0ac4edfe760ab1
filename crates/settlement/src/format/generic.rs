//! A plain table with the columns `ref, type, amount, currency, at`, and optionally `order`,
//! `amount_minor`, `alias` and `movement`. The last is the id of the line itself, which tells
//! overlapping reports from double charges. A line of type `total` states the sum of the lines in
//! its currency.

use super::{AmountColumn, Footer, Format, Row, key};
use crate::amount::minor;
use crate::line::{Item, Line, LineKind};

pub(super) const FORMAT: Format = Format {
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
    times: TIMES,
    ids: &["ref", "alias", "movement"],
    footer: Footer::None,
    read,
    wanted: "a table with the columns ref, type, amount, currency and at",
};

const TIMES: &[&str] = &["at", "created_at", "timestamp", "date"];

fn read(row: &Row<'_>) -> Result<Item, String> {
    let currency = row.get("currency");
    let money = match (row.get("amount_minor"), row.get("amount")) {
        ("", "") => return Err("the columns amount and amount_minor are both empty".to_owned()),
        ("", amount) => row.money(amount, currency)?,
        (whole, "") => minor(whole, currency).map_err(|why| why.to_string())?,
        (_, _) => {
            return Err(
                "the columns amount and amount_minor are both filled. Use only one".to_owned(),
            );
        }
    };
    let kind = match key(row.get("type")).as_str() {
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
        "total" => return Ok(Item::Total(money)),
        _ => {
            let advice = |why| {
                format!("{why}. The types are charge, refund, chargeback, fee, other and total")
            };
            row.kind(row.get("type"), &[]).map_err(advice)?.1
        }
    };
    let reference = row.maybe(&["ref"]);
    if reference.is_none() && kind == LineKind::Charge {
        return Err("the column ref is empty, but a charge needs the provider's id".to_owned());
    }
    // A spreadsheet may have the day and the time of day in separate columns.
    let at = match (row.any(TIMES), row.get("time")) {
        (at, _) if at.contains(':') => at.to_owned(),
        (day, time) => format!("{day} {time}"),
    };
    Ok(Item::Line(Line {
        reference,
        aliases: row.maybe(&["alias"]).into_iter().collect(),
        order: row.maybe(&["order"]),
        movement: row.maybe(&["movement"]),
        at: row.instant(at.trim(), "")?,
        ..Line::new(kind, money)
    }))
}
