//! Stripe's itemised payout reconciliation and balance reports, and the older balance history.
//! Amounts are decimal major units. Times are UTC unless another zone was chosen, which the report
//! does not say.

use super::row::TransactionTypeTable;
use super::{AmountColumn, FooterRequirement, Row, SettlementReportFormat, Signs};
use crate::line::{
    Line, LineKind, LineRoleInPayoutBatch, ParsedReportRecord, PartialChargeKind,
    PayoutContribution,
};
use payments::money::Money;

pub(super) const FORMAT: SettlementReportFormat = SettlementReportFormat {
    name: "stripe",
    columns: &[
        &["balance_transaction_id", "id"],
        CREATION_TIME_COLUMNS,
        &["currency"],
        GROSS_AMOUNT_COLUMNS,
        CATEGORY_COLUMNS,
    ],
    kind: CATEGORY_COLUMNS,
    amounts: &[
        AmountColumn {
            names: GROSS_AMOUNT_COLUMNS,
            currency: &["currency"],
        },
        AmountColumn {
            names: FEE_COLUMNS,
            currency: SETTLEMENT_CURRENCY_COLUMNS,
        },
        AmountColumn {
            names: &["net"],
            currency: SETTLEMENT_CURRENCY_COLUMNS,
        },
        AmountColumn {
            names: &["customer_facing_amount"],
            currency: &["customer_facing_currency"],
        },
    ],
    times: CREATION_TIME_COLUMNS,
    // Stripe's ids have letters, so no spreadsheet takes them for numbers.
    ids: &[],
    footer: FooterRequirement::None,
    signs: Signs::Written,
    read: parse_stripe_row,
    wanted: "Stripe's itemised payout reconciliation or balance report: Dashboard, Reports, Download, Itemized; \
             with the columns charge_id, payment_intent_id and your order's metadata",
};

const CREATION_TIME_COLUMNS: &[&str] = &["created_utc", "Created date (UTC)", "created"];
const GROSS_AMOUNT_COLUMNS: &[&str] = &["gross", "amount"];
const FEE_COLUMNS: &[&str] = &["fee", "fees"];
const SETTLEMENT_CURRENCY_COLUMNS: &[&str] = &["Converted Currency", "currency"];
const CATEGORY_COLUMNS: &[&str] = &["reporting_category", "type"];

/// Maps the categories in Stripe's reports, and the transaction types in its older balance history, to kinds of
/// settlement line.
const TRANSACTION_TYPES: &TransactionTypeTable = &[
    ("charge payment", LineKind::Charge, None),
    (
        "refund refund_failure payment_refund",
        LineKind::Refund,
        None,
    ),
    // An uncaptured rest or a debit that the bank returned. The money was never received.
    (
        "partial_capture_reversal charge_failure payment_failure_refund payment_reversal",
        LineKind::Refund,
        Some(PartialChargeKind::Undone),
    ),
    ("dispute dispute_reversal", LineKind::Chargeback, None),
    (
        "fee network_cost tax stripe_fee stripe_fx_fee tax_fee application_fee",
        LineKind::Fee,
        None,
    ),
    (
        "payout payout_reversal payout_cancel payout_failure payout_minimum_balance_hold \
         payout_minimum_balance_release adjustment other_adjustment advance advance_funding \
         anticipation_repayment application_fee_refund climate_order_purchase \
         climate_order_refund connect_collection_transfer connect_reserved_funds contribution \
         currency_conversion fee_credit_funding financing_paydown financing_paydown_reversal \
         financing_payout financing_payout_reversal inbound_transfer inbound_transfer_reversal \
         issuing_authorization_hold issuing_authorization_release issuing_disbursement \
         issuing_dispute issuing_dispute_provisional_credit \
         issuing_dispute_provisional_credit_reversal issuing_transaction obligation_outbound \
         obligation_reversal_inbound payment_network_reserve_hold payment_network_reserve_release \
         payment_unreconciled platform_earning platform_earning_refund reserve_hold \
         reserve_release reserve_transaction reserved_funds revenue_share risk_reserved_funds \
         stripe_balance_payment_debit stripe_balance_payment_debit_reversal tax_fund topup \
         topup_reversal transfer transfer_cancel transfer_failure transfer_refund \
         transfer_reversal unreconciled_customer_funds",
        LineKind::Other,
        None,
    ),
];

fn parse_stripe_row(row: &Row<'_>) -> Result<ParsedReportRecord, String> {
    let description = row.get("description");
    let source = row.first_non_empty_field(&["source_id", "source"]);
    let (category, mut kind, part) = row.classify_line_type(
        row.first_non_empty_field(CATEGORY_COLUMNS),
        TRANSACTION_TYPES,
    )?;
    if category == "adjustment" && description.starts_with("Chargeback") {
        kind = LineKind::Chargeback;
    }
    let currency = row.get("currency");
    let gross = row.parse_money(row.first_non_empty_field(GROSS_AMOUNT_COLUMNS), currency)?;
    // Use the amount that the customer paid, if the payout is in another currency.
    let money = match (
        row.get("customer_facing_amount"),
        row.get("customer_facing_currency"),
    ) {
        ("", _) | (_, "") => gross.clone(),
        (amount, currency) => {
            let facing = row.parse_money(amount, currency)?;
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
    // The export of one payout has the charge's id where other reports have the line's own.
    let own = row.first_non_empty_field(&["balance_transaction_id", "id"]);
    let mut aliases: Vec<String> = Vec::new();
    for id in [
        row.get("charge_id"),
        source,
        own,
        row.get("payment_intent_id"),
    ]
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
    for (name, field) in row.non_empty_fields() {
        // The headings are `payment_metadata[order_id]`, or `order_id (metadata)`.
        let metadata = name.strip_prefix("paymentmetadata");
        let Some(name) = metadata.or_else(|| name.strip_suffix("metadata")) else {
            continue;
        };
        if name.contains("order") {
            order.get_or_insert_with(|| field.to_owned());
        } else if name.starts_with("payment") || name.contains("reference") {
            aliases.push(field.to_owned());
        }
    }
    let zone = if row
        .first_non_empty_field(&["created_utc", "Created date (UTC)"])
        .is_empty()
    {
        ""
    } else {
        "UTC"
    };
    Ok(ParsedReportRecord::Line(Line {
        reference: reference.or_else(|| {
            Some(source)
                .filter(|source| !source.is_empty())
                .map(str::to_owned)
        }),
        aliases,
        order: order.or_else(|| order_id_in_description(description)),
        movement: (!own.is_empty() && !is_charge(&own)).then(|| own.to_owned()),
        part,
        at: row.parse_time(row.first_non_empty_field(CREATION_TIME_COLUMNS), zone)?,
        share: line_contribution_to_payout(row, category, source, &gross)?,
        ..Line::new(kind, money)
    }))
}

/// Returns a report line's contribution to its payout. A failed payout comes back in a later payout, if at all.
fn line_contribution_to_payout(
    row: &Row<'_>,
    category: &str,
    source: &str,
    gross: &Money,
) -> Result<Option<PayoutContribution>, String> {
    let (payout, side) = match (category, row.get("automatic_payout_id")) {
        ("payout", "") => (source, LineRoleInPayoutBatch::Payout),
        ("payout", own) => (own, LineRoleInPayoutBatch::Whole),
        (_, own) if own == source => ("", LineRoleInPayoutBatch::Line),
        (_, own) => (own, LineRoleInPayoutBatch::Line),
    };
    let gross = match row.get("Converted Amount") {
        "" => gross.clone(),
        converted => row.parse_money(
            converted,
            row.first_non_empty_field(SETTLEMENT_CURRENCY_COLUMNS),
        )?,
    };
    let fee = match row.first_non_empty_field(FEE_COLUMNS) {
        // A spreadsheet's accounting format shows zero as a dash.
        "" | "-" => Money::new(0, gross.currency.code()),
        fee => row.parse_money(fee, gross.currency.code())?,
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
    if !stated.is_empty() && row.parse_money(stated, gross.currency.code())? != net {
        return Err(format!(
            "gross minus fee is {net}, but the column net has {stated}"
        ));
    }
    Ok((!payout.is_empty()).then(|| PayoutContribution {
        batch: format!("payout {payout}"),
        money: net,
        side,
    }))
}

/// The order that a description names, as in `Order 1041` or `Payment for #1041`.
fn order_id_in_description(description: &str) -> Option<String> {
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
