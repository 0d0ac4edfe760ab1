//! Sentences that describe the rows of a purchase.

use crate::case::Payment;
use crate::verdict::cause::format_optional_time;
use crate::verdict::forming::by_purchase::{LinkedCharge, Purchase};
use crate::verdict::forming::charge_state::ChargeStateSource;
use payments::evidence::ChargeStatusClass;

/// The maximum number of charges and payments of a purchase that are described one by one. The rest are only counted.
const MAX_DESCRIBED_ROWS: usize = 12;

/// Describes a charge, its state, and the payment or key that it belongs to.
pub(crate) fn describe_charge(linked: &LinkedCharge<'_>) -> String {
    let seen = &linked.seen;
    let charge = &seen.charge;
    let amount = (charge.captured_or_requested()).map_or_else(
        || "an unknown amount".to_owned(),
        |amount| amount.to_string(),
    );
    let became = match charge.status() {
        ChargeStatusClass::Succeeded if charge.refunded_minor() > 0 => {
            "was captured and partly refunded"
        }
        ChargeStatusClass::Succeeded if !charge.details.refund_visibility.is_shown() => {
            "was captured"
        }
        ChargeStatusClass::Succeeded => "was captured and is not refunded",
        ChargeStatusClass::Refunding => "was captured, and a refund is in progress",
        ChargeStatusClass::Disputed => {
            "was captured, and the customer has disputed it with the bank"
        }
        ChargeStatusClass::ChargedBack => "was captured and then charged back by the bank",
        ChargeStatusClass::Reversed => "was captured and refunded",
        ChargeStatusClass::Authorised => "is an authorisation hold that was not captured",
        ChargeStatusClass::Open => "is not paid and is waiting for the customer",
        ChargeStatusClass::Pending | ChargeStatusClass::Unrecognised => "has no final state yet",
        ChargeStatusClass::Settled => "was settled without a charge",
        ChargeStatusClass::Failed => "failed, and no money moved",
    };
    let says = match seen.source {
        ChargeStateSource::Provider => "the provider",
        ChargeStateSource::Reported => "the provider's report or event",
        ChargeStateSource::Database => "our database only",
    };
    let belongs = linked
        .payment_in_any_scope()
        .and_then(|payment| payment.id())
        .map(|id| format!("payment {id}; "))
        .or_else(|| linked.idempotency_key().map(|key| format!("key {key}; ")))
        .unwrap_or_default();
    format!(
        "Charge {} of {amount} at {} {became} ({belongs}source: {says}).",
        seen.name,
        format_optional_time(seen.at)
    )
}

/// Describes a payment and its status in one sentence.
pub(crate) fn describe_payment(row: &Payment) -> String {
    let status = row
        .status
        .as_ref()
        .map_or_else(|| "in an unknown state".to_owned(), ToString::to_string);
    let of = row
        .provider_ref()
        .map(|of| format!(" (charge {of})"))
        .unwrap_or_default();
    format!(
        "Payment {} has been {status} since {}{of}.",
        row.id_for_display(),
        format_optional_time(row.changed_at().or(row.created_at()))
    )
}

/// Describes each charge of a purchase, and then each of its payments that has no matching charge.
pub(crate) fn describe_purchase_rows(purchase: &Purchase<'_>) -> Vec<String> {
    let unnamed = purchase
        .payments
        .iter()
        .filter(|row| purchase.charge_for_payment(row).is_none());
    let all: Vec<String> = purchase
        .charges
        .iter()
        .map(describe_charge)
        .chain(unnamed.map(|row| describe_payment(row)))
        .collect();
    truncate_descriptions(all)
}

fn truncate_descriptions(mut all: Vec<String>) -> Vec<String> {
    let more = all.len().saturating_sub(MAX_DESCRIBED_ROWS);
    all.truncate(MAX_DESCRIBED_ROWS);
    if more > 0 {
        all.push(format!("And {more} more rows."));
    }
    all
}
