//! Sentences that describe the rows of a purchase.

use crate::case::Payment;
use crate::verdict::cause::format_optional_time;
use crate::verdict::forming::ChargeSource;
use crate::verdict::forming::{CaseCharge, Purchase};
use payments::evidence::{ChargeStatusClass, DisputeState, ObservedCharge, RefundState};
use payments::money::Money;
use payments::time::format_timestamp;

/// The maximum number of charges and payments of a purchase that are described one by one. The rest are only counted.
const MAX_DESCRIBED_ROWS: usize = 12;

/// Describes a charge, its state, and the payment or key that it belongs to.
pub(crate) fn describe_charge(linked: &CaseCharge<'_>) -> String {
    let charge = &linked.observed;
    let amount = (charge.captured_or_requested()).map_or_else(
        || "an unknown amount".to_owned(),
        |amount| amount.to_string(),
    );
    let became = describe_state(charge);
    let says = match linked.source {
        ChargeSource::Provider => "the provider",
        ChargeSource::Reported => "the provider's report or event",
        ChargeSource::Export => "the provider's report",
        ChargeSource::Database => "our database only",
    };
    let belongs = linked
        .payment
        .and_then(|payment| payment.id())
        .map(|id| format!("payment {id}; "))
        .or_else(|| linked.idempotency_key().map(|key| format!("key {key}; ")))
        .unwrap_or_default();
    let mut text = format!(
        "Charge {} of {amount} at {} {became} ({belongs}source: {says}).",
        linked.id(),
        format_optional_time(linked.at())
    );
    if let (ChargeStatusClass::Authorised, Some(at)) =
        (charge.status(), charge.details.hold_expires_at)
    {
        text = format!("{text} It expires at {}.", format_timestamp(at));
    }
    if charge.details.dispute == Some(DisputeState::Won) {
        text.push_str(" The customer disputed it, and the dispute was won.");
    }
    for refund in &charge.details.refunds {
        let id = refund.provider_ref.as_ref().map(|id| format!(" {id}"));
        let amount = refund.amount.zip(charge.requested());
        let amount = amount.map(|(minor, whole)| format!(" of {}", Money { minor, ..whole }));
        let state = match refund.state {
            RefundState::Succeeded => "succeeded",
            RefundState::Pending => "is not final yet",
            RefundState::Failed => "failed, so the customer did not get this money",
        };
        let (id, amount) = (id.unwrap_or_default(), amount.unwrap_or_default());
        let at = format_optional_time(refund.created_at);
        text = format!("{text} Refund{id}{amount}, created at {at}, {state}.");
    }
    text
}

pub(crate) fn describe_state(charge: &ObservedCharge) -> &'static str {
    match charge.status() {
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
    }
}

/// Describes a payment and its status in one sentence.
pub(crate) fn describe_payment(row: &Payment) -> String {
    let status = row
        .status
        .as_ref()
        .map_or_else(|| "in an unknown state".to_owned(), ToString::to_string);
    let of = row
        .provider_ref()
        .map_or_default(|of| format!(" (charge {of})"));
    format!(
        "Payment {} has been {status} since {}{of}.",
        row.id_for_display(),
        format_optional_time(row.changed_at().or(row.created_at()))
    )
}

/// Describes each charge of a purchase, and then each of its payments that has no matching charge.
pub(crate) fn describe_purchase_rows(purchase: &Purchase<'_>) -> Vec<String> {
    let mut all: Vec<_> = purchase.charges.iter().map(describe_charge).collect();
    all.extend(purchase.payments_without_charge().map(describe_payment));
    let more = all.len().saturating_sub(MAX_DESCRIBED_ROWS);
    all.truncate(MAX_DESCRIBED_ROWS);
    if more > 0 {
        all.push(format!("And {more} more rows."));
    }
    all
}
