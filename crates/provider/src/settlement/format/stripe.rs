//! Stripe's itemised payout reconciliation and balance reports, and the older balance history.
//! Amounts are decimal major units. Times are UTC unless another zone was chosen, which the report
//! does not say.

use super::{Format, Row, first_record};
use crate::settlement::line::{Item, Line, LineKind, Part, Share, Side, decimal, instant};
use payments::money::Money;

pub(super) const FORMAT: Format = Format {
    name: "stripe",
    columns: &[
        &["balance_transaction_id", "id"],
        CREATED,
        &["currency"],
        GROSS,
        CATEGORY,
    ],
    is_head: first_record,
    read,
    wanted: "Stripe's itemised payout reconciliation or balance report: Dashboard, Reports, Download, Itemized; \
             with the columns charge_id, payment_intent_id and your order's metadata",
};

const CREATED: &[&str] = &["created_utc", "created", "Created date (UTC)"];
const GROSS: &[&str] = &["gross", "amount"];
const CATEGORY: &[&str] = &["reporting_category", "type"];

/// Categories of the reports, and the types of the older balance history.
fn kind(category: &str, description: &str) -> Result<(LineKind, Option<Part>), String> {
    Ok(match category {
        "charge" | "payment" => (LineKind::Charge, None),
        "refund" | "refund_failure" | "payment_refund" => (LineKind::Refund, None),
        // An uncaptured rest or a debit that the bank returned. The money was never received.
        "partial_capture_reversal"
        | "charge_failure"
        | "payment_failure_refund"
        | "payment_reversal" => (LineKind::Refund, Some(Part::Undone)),
        "dispute" | "dispute_reversal" => (LineKind::Chargeback, None),
        "adjustment" if description.starts_with("Chargeback") => (LineKind::Chargeback, None),
        "fee" | "network_cost" | "tax" | "stripe_fee" | "application_fee" => (LineKind::Fee, None),
        "" => return Err("the column reporting_category is empty".to_owned()),
        _ => (LineKind::Other, None),
    })
}

fn read(row: &Row<'_>) -> Result<Item, String> {
    let (category, description, source) = (
        row.any(CATEGORY),
        row.get("description"),
        row.any(&["source_id", "source"]),
    );
    let (kind, part) = kind(category, description)?;
    let currency = row.get("currency");
    let gross = decimal(row.any(GROSS), currency)?;
    // Use the amount that the customer paid, if the payout is in another currency.
    let money = match (
        row.get("customer_facing_amount"),
        row.get("customer_facing_currency"),
    ) {
        ("", _) | (_, "") => gross.clone(),
        (amount, currency) => {
            let facing = decimal(amount, currency)?;
            Money {
                minor: facing
                    .minor
                    .saturating_abs()
                    .saturating_mul(gross.minor.signum()),
                ..facing
            }
        }
    };
    // A refund or dispute names itself as the source; the charge is what it belongs to.
    let is_charge = |id: &&str| {
        ["ch_", "py_", "pi_"]
            .iter()
            .any(|start| id.starts_with(start))
    };
    let mut aliases: Vec<String> = Vec::new();
    for id in [row.get("charge_id"), source, row.get("payment_intent_id")]
        .into_iter()
        .filter(is_charge)
    {
        if !aliases.iter().any(|known| known == id) {
            aliases.push(id.to_owned());
        }
    }
    let reference = if aliases.is_empty() {
        None
    } else {
        Some(aliases.remove(0))
    };
    let mut order = None;
    for (name, field) in row
        .filled()
        .filter(|(name, _)| name.starts_with("payment_metadata"))
    {
        let name = name.to_ascii_lowercase();
        if name.contains("order") {
            order.get_or_insert_with(|| field.to_owned());
        } else if name.contains("[payment") || name.contains("reference") {
            aliases.push(field.to_owned());
        }
    }
    Ok(Item::Line(Line {
        reference: reference.or_else(|| {
            Some(source)
                .filter(|source| !source.is_empty())
                .map(str::to_owned)
        }),
        aliases,
        order: order.or_else(|| order_in(description)),
        movement: row.maybe(&["balance_transaction_id", "id"]),
        part,
        at: instant(row.any(CREATED))?,
        share: share(row, category, source, &gross)?,
        ..Line::new(kind, money)
    }))
}

/// Returns the line's contribution to its payout. A failed payout comes back in a later payout, if
/// at all.
fn share(
    row: &Row<'_>,
    category: &str,
    source: &str,
    gross: &Money,
) -> Result<Option<Share>, String> {
    let (payout, side) = match (category, row.get("automatic_payout_id")) {
        ("payout", "") => (source, Side::Payout),
        ("payout", own) => (own, Side::Whole),
        (_, own) if own == source => ("", Side::Line),
        (_, own) => (own, Side::Line),
    };
    let fee = match row.get("fee") {
        "" => Money::new(0, gross.currency.code()),
        fee => decimal(fee, gross.currency.code())?,
    };
    let minor = gross
        .minor
        .checked_sub(fee.minor)
        .ok_or("the amount is too large")?;
    let net = Money {
        minor,
        currency: gross.currency.clone(),
    };
    let stated = row.get("net");
    if !stated.is_empty() && decimal(stated, gross.currency.code())? != net {
        return Err(format!(
            "gross minus fee is {net}, but the column net has {stated}"
        ));
    }
    Ok((!payout.is_empty()).then(|| Share {
        batch: format!("payout {payout}"),
        money: net,
        side,
    }))
}

/// The order that a description names, as in `Order 1041` or `Payment for #1041`.
fn order_in(description: &str) -> Option<String> {
    let mut words = description.split_whitespace().peekable();
    while let Some(word) = words.next() {
        let is_number = |word: &str| word.chars().any(|c| c.is_ascii_digit());
        let trimmed = |word: &str| word.trim_matches([',', '.', ':', ';', '(', ')']).to_owned();
        if word.starts_with('#') && is_number(word) {
            return Some(trimmed(word));
        }
        if word.trim_end_matches(':').eq_ignore_ascii_case("order")
            && let Some(next) = words.peek().filter(|next| is_number(next))
        {
            return Some(trimmed(next));
        }
    }
    None
}
