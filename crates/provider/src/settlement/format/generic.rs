//! A plain table with the columns `ref, type, amount, currency, at`, and optionally `order`,
//! `amount_minor`, `alias` and `movement`. The last is the id of the line itself, which tells
//! overlapping reports from double charges. A line of type `total` states the sum of the lines in
//! its currency.

use super::{Format, Row, first_record};
use crate::settlement::line::{Item, Line, LineKind, decimal, instant, minor};

pub(super) const FORMAT: Format = Format {
    name: "generic",
    columns: &[&["ref"], &["type"], &["currency"]],
    is_head: first_record,
    read,
    wanted: "a table with the columns ref, type, amount, currency and at",
};

fn read(row: &Row<'_>) -> Result<Item, String> {
    let currency = row.get("currency");
    let money = match (row.get("amount_minor"), row.get("amount")) {
        ("", "") => return Err("the columns amount and amount_minor are both empty".to_owned()),
        ("", amount) => decimal(amount, currency)?,
        (whole, "") => minor(whole, currency)?,
        (_, _) => {
            return Err(
                "the columns amount and amount_minor are both filled. Use only one".to_owned(),
            );
        }
    };
    let kind = match row.get("type") {
        "charge" => LineKind::Charge,
        "refund" => LineKind::Refund,
        "chargeback" => LineKind::Chargeback,
        "fee" => LineKind::Fee,
        "other" => LineKind::Other,
        "total" => return Ok(Item::Total(money)),
        other => {
            return Err(format!(
                "the type {other:?} is not known. Use charge, refund, chargeback, fee, other \
                 or total"
            ));
        }
    };
    let reference = row.maybe(&["ref"]);
    if reference.is_none() && kind == LineKind::Charge {
        return Err("the column ref is empty, but a charge needs the provider's id".to_owned());
    }
    Ok(Item::Line(Line {
        reference,
        aliases: row.maybe(&["alias"]).into_iter().collect(),
        order: row.maybe(&["order"]),
        movement: row.maybe(&["movement"]),
        at: instant(row.get("at"))?,
        ..Line::new(kind, money)
    }))
}
