//! Sentences that describe the rows of a purchase.

use super::case_facts::{Placed, Purchase};
use super::cause::at;
use super::charge_state::{ChargeState, Source};
use crate::case::{PaymentRow, money};
use payments::money::Money as Amount;

/// The maximum number of rows that are described. The rest are counted.
const NAMED: usize = 12;

/// Describes a charge, its state, and the payment or key that it belongs to.
pub(super) fn charge(one: &Placed<'_>) -> String {
    let seen = &one.seen;
    // A charge that has captured nothing is described by the amount that it asks for.
    let captured = seen.kept.map(|kept| kept.saturating_add(seen.returned));
    let amount = match (captured.filter(|captured| *captured != 0), seen.currency) {
        (Some(captured), Some(currency)) => Amount::new(captured, currency).to_string(),
        (None, _) | (_, None) => money(seen.charge.and_then(|row| row.amount), seen.currency)
            .map_or_else(
                || "an unknown amount".to_owned(),
                |amount| amount.to_string(),
            ),
    };
    let became = match seen.state {
        ChargeState::Taken if seen.returned > 0 => "was captured and partly refunded",
        ChargeState::Taken
            if seen
                .charge
                .is_some_and(|row| !row.refund_visibility.is_shown()) =>
        {
            "was captured"
        }
        ChargeState::Taken => "was captured and is not refunded",
        ChargeState::Refunding => "was captured, and a refund is in progress",
        ChargeState::Disputed => "was captured, and the customer has disputed it with the bank",
        ChargeState::ChargedBack => "was captured and then charged back by the bank",
        ChargeState::Refunded => "was captured and refunded",
        ChargeState::Held => "is an authorisation hold that was not captured",
        ChargeState::Open if seen.awaits_customer() => {
            "is not paid and is waiting for the customer"
        }
        ChargeState::Open => "has no final state yet",
        ChargeState::Refused => "failed, and no money moved",
    };
    let says = match seen.source {
        Source::Provider => "the provider",
        Source::Reported => "the provider's report or event",
        Source::Database => "our database only",
    };
    let belongs = one
        .payment
        .and_then(|payment| payment.id.as_ref())
        .map(|id| format!("payment {id}; "))
        .or_else(|| one.key.as_ref().map(|key| format!("key {key}; ")))
        .unwrap_or_default();
    format!(
        "Charge {} of {amount} at {} {became} ({belongs}source: {says}).",
        seen.name,
        at(seen.at)
    )
}

/// A payment and its status.
pub(super) fn payment(row: &PaymentRow) -> String {
    let status = row
        .status
        .as_ref()
        .map_or_else(|| "in an unknown state".to_owned(), ToString::to_string);
    let of = row
        .provider_ref
        .as_ref()
        .map(|of| format!(" (charge {of})"))
        .unwrap_or_default();
    format!(
        "Payment {} has been {status} since {}{of}.",
        row.name(),
        at(row.updated_at.or(row.created_at))
    )
}

/// The rows of a purchase: its charges, then the payments that no charge names.
pub(super) fn rows(purchase: &Purchase<'_>) -> Vec<String> {
    let unnamed = purchase
        .payments
        .iter()
        .filter(|row| purchase.charge_of(row).is_none());
    let all: Vec<String> = purchase
        .charges
        .iter()
        .map(charge)
        .chain(unnamed.map(|row| payment(row)))
        .collect();
    limited(all)
}

fn limited(mut all: Vec<String>) -> Vec<String> {
    let more = all.len().saturating_sub(NAMED);
    all.truncate(NAMED);
    if more > 0 {
        all.push(format!("And {more} more rows."));
    }
    all
}
