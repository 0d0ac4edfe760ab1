//! Adyen's settlement details report. Debit and credit have separate columns, gross in the
//! customer's currency and net in the merchant's. A column names the time zone. A batch adds up to
//! zero with its payout.

use super::{Format, Row, first_record};
use crate::settlement::line::{Item, Line, LineKind, Part, Share, Side, decimal, zoned};
use payments::money::Money;

pub(super) const FORMAT: Format = Format {
    name: "adyen",
    columns: &[
        &["Psp Reference"],
        &["Type"],
        &["Gross Currency"],
        &["Gross Debit (GC)"],
        &["Gross Credit (GC)"],
        &["Net Currency"],
        &["Net Debit (NC)"],
        &["Net Credit (NC)"],
    ],
    is_head: first_record,
    read,
    wanted: "Adyen's settlement details report: Customer Area, Reports, Settlement details",
};

/// The text that Adyen writes in place of the merchant's reference for an automatic capture.
const AUTOMATIC: &str = "<auto>";

/// A captured sum may be less than what was authorised, and come in several lines.
fn kind(word: &str) -> Result<(LineKind, Option<Part>), String> {
    Ok(match word {
        "Settled" | "SettledInInstallments" | "SettledBulk" | "SettledExternally" => {
            (LineKind::Charge, Some(Part::Capture))
        }
        "SettledReversed" | "CaptureFailed" => (LineKind::Refund, Some(Part::Undone)),
        "Refunded" | "RefundedBulk" | "RefundedExternally" | "RefundedReversed"
        | "RefundFailed" => (LineKind::Refund, None),
        "Chargeback"
        | "SecondChargeback"
        | "ChargebackReversed"
        | "ChargebackExternally"
        | "ChargebackReversedExternally" => (LineKind::Chargeback, None),
        "Fee" | "InvoiceDeduction" | "MiscCosts" | "PaymentCost" | "SettleCost" => {
            (LineKind::Fee, None)
        }
        "" => return Err("the column Type is empty".to_owned()),
        _ => (LineKind::Other, None),
    })
}

fn read(row: &Row<'_>) -> Result<Item, String> {
    let word = row.get("Type");
    let (kind, part) = kind(word)?;
    let net = amount(row, "Net Currency", "Net Debit (NC)", "Net Credit (NC)")?;
    // Payouts, fees and corrections have their amounts in the net columns only.
    let money = match (
        amount(
            row,
            "Gross Currency",
            "Gross Debit (GC)",
            "Gross Credit (GC)",
        )?,
        kind,
    ) {
        (Some(gross), _) => gross,
        (None, LineKind::Charge | LineKind::Refund | LineKind::Chargeback) => {
            return Err("the column Gross Currency is empty".to_owned());
        }
        (None, LineKind::Fee | LineKind::Other) => match &net {
            Some(net) => net.clone(),
            None => return Ok(Item::Nothing),
        },
    };
    let batch = format!(
        "batch {} {}",
        row.get("Batch Number"),
        row.get("Merchant Account")
    );
    let modification = row.maybe(&["Modification Reference"]);
    Ok(Item::Line(Line {
        reference: row.maybe(&["Psp Reference"]),
        // A refund has an id of its own, which is not an alias of the charge.
        aliases: if kind == LineKind::Charge {
            modification
                .iter()
                .cloned()
                .chain(
                    row.maybe(&["Modification Merchant Reference"])
                        .filter(|own| own != AUTOMATIC),
                )
                .collect()
        } else {
            Vec::new()
        },
        order: row.maybe(&["Merchant Reference"]),
        // A modification has one line for each of its outcomes, and one for each instalment.
        movement: modification.map(|id| {
            format!("{id} {word} {}", row.get("Batch Number"))
                .trim_end()
                .to_owned()
        }),
        part,
        at: zoned(row.get("Creation Date"), row.get("TimeZone"))?,
        share: net.map(|money| Share {
            batch: batch.trim().to_owned(),
            money,
            side: Side::Whole,
        }),
        ..Line::new(kind, money)
    }))
}

/// Returns credit minus debit, or `None` if the currency is empty.
fn amount(
    row: &Row<'_>,
    currency: &str,
    debit: &str,
    credit: &str,
) -> Result<Option<Money>, String> {
    let currency = row.get(currency);
    if currency.is_empty() {
        return Ok(None);
    }
    let side = |name: &str| match row.get(name) {
        "" => Ok(Money::new(0, currency)),
        text => decimal(text, currency),
    };
    let (debit, credit) = (side(debit)?, side(credit)?);
    if debit.minor != 0 && credit.minor != 0 {
        return Err("the line has both a debit and a credit".to_owned());
    }
    let minor = credit
        .minor
        .checked_sub(debit.minor)
        .ok_or("the amount is too large")?;
    Ok(Some(Money { minor, ..credit }))
}
