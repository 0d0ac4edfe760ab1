//! PayPal's settlement report (STL). The first field of a record gives its type. Amounts are
//! unsigned minor units, and another column says debit or credit.

use super::{FooterRequirement, Row, SettlementReportFormat, Signs};
use crate::amount;
use crate::line::{Line, LineKind, ParsedReportRecord, PartialChargeKind};
use payments::money::Money;

pub(super) const FORMAT: SettlementReportFormat = SettlementReportFormat {
    name: "paypal",
    columns: &[
        &["Transaction ID"],
        &["Transaction Event Code"],
        &["Transaction Debit or Credit"],
        &["Gross Transaction Amount"],
        &["Gross Transaction Currency"],
    ],
    kind: &["Transaction Event Code"],
    amounts: &[],
    times: &["Transaction Initiation Date"],
    ids: &["Transaction ID", "PayPal Reference ID"],
    footer: FooterRequirement::Required,
    signs: Signs::Written,
    read: parse_paypal_row,
    wanted: "PayPal's settlement report (STL): Reports, Settlement, in the business account, or the folder \
             ppreports/outgoing on its SFTP server",
};

fn parse_minor_units_field(text: &str, currency: &str) -> Result<Money, String> {
    amount::parse_minor_amount(text, currency).map_err(|why| why.to_string())
}

/// Reads a section footer: the currency, then the gross credits and gross debits in unsigned minor
/// units. A shorter footer states no total.
fn parse_section_footer(record: &[&str]) -> Result<ParsedReportRecord, String> {
    let field = |nth: usize| record.get(nth).filter(|text| !text.is_empty());
    let (Some(currency), Some(credits), Some(debits)) = (field(1), field(2), field(3)) else {
        return Ok(ParsedReportRecord::Nothing);
    };
    let (credits, debits) = (
        parse_minor_units_field(credits, currency)?,
        parse_minor_units_field(debits, currency)?,
    );
    if credits.minor < 0 || debits.minor < 0 {
        return Err("a total in the section footer (SF) is negative".to_owned());
    }
    let sum = credits
        .minor
        .checked_sub(debits.minor)
        .ok_or("a total in the section footer (SF) is too large")?;
    Ok(ParsedReportRecord::Total(Money {
        minor: sum,
        ..credits
    }))
}

/// Returns the first fields of a report row in PayPal's original column order. A footer row has no column names of its
/// own, so its values move along when a spreadsheet reorders the columns.
fn leading_fields_in_standard_order<'r>(row: &Row<'r>) -> Vec<&'r str> {
    const LEADING_COLUMNS: [&str; 4] =
        ["CH", "Transaction ID", "Invoice ID", "PayPal Reference ID"];
    // In a workbook the table need not begin in the first column.
    let start = row.columns.column_index("CH").unwrap_or(0);
    let is_reordered = row.columns.column_index("Transaction ID") != Some(start.saturating_add(1));
    if is_reordered
        && row.columns.column_index("CH").is_some()
        && !row.get("Transaction ID").is_empty()
    {
        LEADING_COLUMNS.map(|name| row.get(name)).to_vec()
    } else {
        let fields = row.fields.iter().skip(start).take(LEADING_COLUMNS.len());
        fields.map(String::as_str).collect()
    }
}

fn parse_paypal_row(row: &Row<'_>) -> Result<ParsedReportRecord, String> {
    let record = leading_fields_in_standard_order(row);
    let field = |nth: usize| record.get(nth).copied().unwrap_or_default();
    match field(0).to_ascii_uppercase().as_str() {
        "SB" => {}
        // The number of body records in all sections of the report.
        "RC" => {
            let count = field(1);
            return count
                .parse()
                .map(ParsedReportRecord::Count)
                .map_err(|_| format!("the record count (RC) {count:?} is not a number"));
        }
        "SF" => return parse_section_footer(&record),
        "FF" => return Ok(ParsedReportRecord::End),
        "RH" | "FH" | "SH" | "SC" | "RF" => return Ok(ParsedReportRecord::Nothing),
        "CH" => return Err("the columns change here. Load each report as its own file".to_owned()),
        other => return Err(format!("the record type {other:?} is not known")),
    }
    let money = parse_minor_units_field(
        row.get("Gross Transaction Amount"),
        row.get("Gross Transaction Currency"),
    )?;
    if money.minor < 0 {
        return Err(
            "Gross Transaction Amount is negative, but PayPal writes it without a sign".to_owned(),
        );
    }
    let money = match row
        .get("Transaction Debit or Credit")
        .to_ascii_uppercase()
        .as_str()
    {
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
    let kind = classify_event_code(&row.get("Transaction Event Code").to_ascii_uppercase())?;
    let own = row.optional_field(&["Transaction ID"]);
    // The parent transaction: the charge of a refund, or the order or authorisation of a charge.
    let parent = match row
        .get("PayPal Reference ID Type")
        .to_ascii_uppercase()
        .as_str()
    {
        "TXN" | "ODR" => row.optional_field(&["PayPal Reference ID"]),
        _ => None,
    };
    let (reference, aliases) = match kind {
        LineKind::Charge => (own.clone(), parent.clone()),
        LineKind::Refund | LineKind::Chargeback => (parent.clone().or_else(|| own.clone()), None),
        LineKind::Fee | LineKind::Other => (own.clone(), None),
    };
    Ok(ParsedReportRecord::Line(Line {
        reference,
        aliases: aliases.into_iter().collect(),
        order: row.optional_field(&["Invoice ID", "Custom Field"]),
        movement: own,
        // A capture may be for less than its authorisation.
        part: parent
            .filter(|_| kind == LineKind::Charge)
            .map(|_| PartialChargeKind::Capture),
        at: row.parse_time(row.get("Transaction Initiation Date"), "")?,
        ..Line::new(kind, money)
    }))
}

/// Classifies a PayPal transaction event code by its group, such as `T00`. Of the reversal codes, only those that
/// return a customer's payment count as refunds.
fn classify_event_code(code: &str) -> Result<LineKind, String> {
    let digits = code.strip_prefix('T').filter(|digits| digits.len() == 4);
    let is_code = digits.is_some_and(|digits| digits.bytes().all(|byte| byte.is_ascii_digit()));
    Ok(match (code.get(..3).filter(|_| is_code), code) {
        (None, _) => return Err(format!("{code:?} is not a Transaction Event Code")),
        (Some("T00"), _) => LineKind::Charge,
        (_, "T1106" | "T1107") => LineKind::Refund,
        (_, "T1201" | "T1202" | "T1207" | "T1208") => LineKind::Chargeback,
        (Some("T01"), _) | (_, "T1108" | "T1109") => LineKind::Fee,
        (Some(_), _) => LineKind::Other,
    })
}
