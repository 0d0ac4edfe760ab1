//! PayPal's settlement report (STL). The first field of a record gives its type. Amounts are
//! unsigned minor units, and another column says debit or credit.

use csv::StringRecord;

use super::{Format, Head, Row};
use crate::settlement::line::{Item, Line, LineKind, Part, instant, minor};
use payments::money::Money;

pub(super) const FORMAT: Format = Format {
    name: "paypal",
    columns: &[
        &["Transaction ID"],
        &["Transaction Event Code"],
        &["Transaction Debit or Credit"],
        &["Gross Transaction Amount"],
        &["Gross Transaction Currency"],
    ],
    is_head,
    read,
    wanted: "PayPal's settlement report (STL): Reports, Settlement, in the business account, or the folder \
             ppreports/outgoing on its SFTP server",
};

fn is_head(record: &StringRecord) -> Head {
    if record.get(0).is_some_and(|code| code.trim() == "CH") {
        Head::Yes
    } else {
        Head::NotYet
    }
}

/// Reads a section footer: the currency, then the gross credits and gross debits in unsigned minor
/// units. A shorter footer states no total.
fn total(record: &StringRecord) -> Result<Item, String> {
    let field = |nth: usize| {
        record
            .get(nth)
            .map(str::trim)
            .filter(|text| !text.is_empty())
    };
    let (Some(currency), Some(credits), Some(debits)) = (field(1), field(2), field(3)) else {
        return Ok(Item::Nothing);
    };
    let (credits, debits) = (minor(credits, currency)?, minor(debits, currency)?);
    if credits.minor < 0 || debits.minor < 0 {
        return Err("a total in the section footer (SF) is negative".to_owned());
    }
    let sum = credits
        .minor
        .checked_sub(debits.minor)
        .ok_or("a total in the section footer (SF) is too large")?;
    Ok(Item::Total(Money {
        minor: sum,
        ..credits
    }))
}

fn read(row: &Row<'_>) -> Result<Item, String> {
    match row.record.get(0).unwrap_or("").trim() {
        "SB" => {}
        // The number of body records in all sections of the report.
        "RC" => {
            let count = row.record.get(1).unwrap_or("").trim();
            return count
                .parse()
                .map(Item::Count)
                .map_err(|_| format!("the record count (RC) {count:?} is not a number"));
        }
        "SF" => return total(row.record),
        "RH" | "FH" | "SH" | "CH" | "SC" | "RF" | "FF" | "" => return Ok(Item::Nothing),
        other => return Err(format!("the record type {other:?} is not known")),
    }
    let money = minor(
        row.get("Gross Transaction Amount"),
        row.get("Gross Transaction Currency"),
    )?;
    if money.minor < 0 {
        return Err(
            "Gross Transaction Amount is negative, but PayPal writes it without a sign".to_owned(),
        );
    }
    let money = match row.get("Transaction Debit or Credit") {
        "CR" => money,
        "DR" => Money {
            minor: money.minor.saturating_neg(),
            ..money
        },
        other => {
            return Err(format!(
                "Transaction Debit or Credit is {other:?}, but must be CR or DR"
            ));
        }
    };
    let kind = kind(row.get("Transaction Event Code"))?;
    let own = row.maybe(&["Transaction ID"]);
    // The parent transaction: the charge of a refund, or the order or authorisation of a charge.
    let parent = match row.get("PayPal Reference ID Type") {
        "TXN" | "ODR" => row.maybe(&["PayPal Reference ID"]),
        _ => None,
    };
    let (reference, aliases) = match kind {
        LineKind::Charge => (own.clone(), parent.clone()),
        LineKind::Refund | LineKind::Chargeback => (parent.clone().or_else(|| own.clone()), None),
        LineKind::Fee | LineKind::Other => (own.clone(), None),
    };
    Ok(Item::Line(Line {
        reference,
        aliases: aliases.into_iter().collect(),
        order: row.maybe(&["Invoice ID", "Custom Field"]),
        movement: own,
        // A capture may be for less than its authorisation.
        part: parent
            .filter(|_| kind == LineKind::Charge)
            .map(|_| Part::Capture),
        at: instant(row.get("Transaction Initiation Date"))?,
        ..Line::new(kind, money)
    }))
}

/// Classifies an event code by its group. Only reversals that return a customer's payment are
/// refunds.
fn kind(code: &str) -> Result<LineKind, String> {
    Ok(match (code.get(..3), code) {
        (Some("T00"), _) => LineKind::Charge,
        (_, "T1106" | "T1107") => LineKind::Refund,
        (_, "T1201" | "T1202" | "T1207" | "T1208") => LineKind::Chargeback,
        (Some("T01"), _) | (_, "T1108" | "T1109") => LineKind::Fee,
        (Some(_), _) => LineKind::Other,
        (None, _) => return Err(format!("{code:?} is not a Transaction Event Code")),
    })
}
