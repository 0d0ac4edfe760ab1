//! Adyen's settlement details report. Debit and credit have separate columns, gross in the
//! customer's currency and net in the merchant's. A column names the time zone. A batch adds up to
//! zero with its payout.

use super::row::TransactionTypeTable;
use super::{AmountColumn, FooterRequirement, Row, SettlementReportFormat, Signs};
use crate::line::{
    Line, LineKind, LineRoleInPayoutBatch, ParsedReportRecord, PartialChargeKind,
    PayoutContribution,
};
use payments::money::Money;

pub(super) const FORMAT: SettlementReportFormat = SettlementReportFormat {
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
    kind: &["Type"],
    amounts: &[
        AmountColumn {
            names: &["Gross Debit (GC)"],
            currency: &["Gross Currency"],
        },
        AmountColumn {
            names: &["Gross Credit (GC)"],
            currency: &["Gross Currency"],
        },
        AmountColumn {
            names: &["Net Debit (NC)"],
            currency: &["Net Currency"],
        },
        AmountColumn {
            names: &["Net Credit (NC)"],
            currency: &["Net Currency"],
        },
    ],
    times: &["Creation Date"],
    ids: &["Psp Reference", "Modification Reference"],
    footer: FooterRequirement::None,
    signs: Signs::Written,
    read: parse_adyen_row,
    wanted: "Adyen's settlement details report: Customer Area, Reports, Settlement details",
};

/// The text that Adyen writes in place of the merchant's reference for an automatic capture.
const AUTO_CAPTURE_REFERENCE: &str = "<auto>";

/// Adyen's types of line and what they mean. A captured sum may be less than what was authorised, and may come in
/// several lines.
const TRANSACTION_TYPES: &TransactionTypeTable = &[
    (
        "Settled SettledInInstallments SettledInstallment SettledBulk SettledExternally \
         SettledExternallyWithInfo SettledInstallmentExternallyWithInfo",
        LineKind::Charge,
        Some(PartialChargeKind::Capture),
    ),
    (
        "SettledReversed CaptureFailed",
        LineKind::Refund,
        Some(PartialChargeKind::Undone),
    ),
    (
        "Refunded RefundedBulk RefundedInInstallments RefundedInstallment RefundedExternally \
         RefundedExternallyWithInfo RefundedInstallmentExternallyWithInfo RefundedReversed \
         RefundFailed",
        LineKind::Refund,
        None,
    ),
    (
        "Chargeback SecondChargeback ChargebackReversed ChargebackExternally \
         ChargebackExternallyWithInfo ChargebackReversedExternally \
         ChargebackReversedExternallyWithInfo",
        LineKind::Chargeback,
        None,
    ),
    (
        "Fee InvoiceDeduction MiscCosts PaymentCost SettleCost AdvancementCommissionExternallyWithInfo",
        LineKind::Fee,
        None,
    ),
    (
        "MerchantPayout MerchantPayin MerchantPayinReversed AcquirerPayout BalanceTransfer \
         DepositCorrection ReserveAdjustment ManualCorrected BankInstructionReturned \
         InternalCompanyPayout PaidOut PaidOutReversed XASTransfer",
        LineKind::Other,
        None,
    ),
];

fn parse_adyen_row(row: &Row<'_>) -> Result<ParsedReportRecord, String> {
    let (word, kind, part) = row.classify_line_type(row.get("Type"), TRANSACTION_TYPES)?;
    let net = credit_minus_debit(row, "Net Currency", "Net Debit (NC)", "Net Credit (NC)")?;
    // Payouts, fees and corrections have their amounts in the net columns only.
    let money = match (
        credit_minus_debit(
            row,
            "Gross Currency",
            "Gross Debit (GC)",
            "Gross Credit (GC)",
        )?,
        kind,
    ) {
        (Some(_), LineKind::Charge)
            if row
                .first_non_empty_field(&["Gross Credit (GC)", "Gross Debit (GC)"])
                .is_empty() =>
        {
            return Err("the column Gross Credit (GC) is empty".to_owned());
        }
        (Some(gross), _) => gross,
        (None, LineKind::Charge | LineKind::Refund | LineKind::Chargeback) => {
            return Err("the column Gross Currency is empty".to_owned());
        }
        (None, LineKind::Fee | LineKind::Other) => match &net {
            Some(net) => net.clone(),
            None => return Ok(ParsedReportRecord::Nothing),
        },
    };
    let batch = format!(
        "batch {} {}",
        row.get("Batch Number"),
        row.get("Merchant Account")
    );
    let (at, zone) = (row.get("Creation Date"), row.get("TimeZone"));
    if !at.is_empty() && zone.is_empty() && !row.notation.dates.has_default_time_zone() {
        return Err(
            "the column TimeZone is missing or empty. Give the offset of the report's \
                    times, such as --time-zone +01:00"
                .to_owned(),
        );
    }
    let modification = row.optional_field(&["Modification Reference"]);
    Ok(ParsedReportRecord::Line(Line {
        reference: row.optional_field(&["Psp Reference"]),
        // A refund has an id of its own, which is not an alias of the charge.
        aliases: if kind == LineKind::Charge {
            modification
                .iter()
                .cloned()
                .chain(
                    row.optional_field(&["Modification Merchant Reference"])
                        .filter(|own| own != AUTO_CAPTURE_REFERENCE),
                )
                .collect()
        } else {
            Vec::new()
        },
        order: row.optional_field(&["Merchant Reference"]),
        // A modification has one line for each of its outcomes, and one for each instalment.
        movement: modification.map(|id| {
            format!("{id} {word} {}", row.get("Batch Number"))
                .trim_end()
                .to_owned()
        }),
        part,
        at: row.parse_time(at, zone)?,
        share: net.map(|money| PayoutContribution {
            batch: batch.trim().to_owned(),
            money,
            side: LineRoleInPayoutBatch::Whole,
        }),
        ..Line::new(kind, money)
    }))
}

/// Returns credit minus debit, or `None` if the currency is empty.
fn credit_minus_debit(
    row: &Row<'_>,
    currency: &'static str,
    debit: &'static str,
    credit: &'static str,
) -> Result<Option<Money>, String> {
    let currency = row.get(currency);
    if currency.is_empty() {
        return Ok(None);
    }
    let side = |name: &'static str| match row.get(name) {
        // A spreadsheet's accounting format shows 0 as a dash.
        "" | "-" => Ok(Money::new(0, currency)),
        text => row.parse_money(text, currency),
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
