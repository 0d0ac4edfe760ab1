//! Decides whether several charges of one order are a double charge, parts of one payment, or
//! separate purchases.
//!
//! Equal amounts are not proof: renewals, a deposit and a balance, or two cards at the till look
//! alike.

use std::collections::BTreeSet;

use super::case_facts::{EvidenceByPurchase, LinkedCharge, Purchase};
use crate::case::{PaymentsAllowedPerOrder, money_if_known};
use payments::ids::{PaymentId, RecordId};
use payments::money::Money;
use payments::payment::PaymentStatus;
use payments::time::{Seconds, age};

/// The longest time between two payment attempts that can count as attempts at the same purchase.
const MAX_GAP_BETWEEN_PURCHASE_ATTEMPTS: Seconds = Seconds(24 * 3_600);

/// Charges further apart than this are most likely two periods of one subscription.
const MIN_SUBSCRIPTION_PERIOD: Seconds = Seconds(6 * 24 * 3_600);

/// Whether several unrefunded charges of one order are parts of one price, a double charge, or separate purchases.
pub(super) enum ChargeRelation {
    /// The charges are partial payments that together do not exceed the price, which the variant holds.
    Parts(Money),
    /// The charges are for the same purchase, so the customer was charged more than once.
    Same(SamePurchaseCertainty),
    /// The charges are for separate purchases. The text gives the reason.
    Separate(&'static str),
    /// It is not known whether the charges are for one purchase. The text says what to check.
    NotKnown(&'static str),
}

/// The strength of the evidence that several charges are for one purchase.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum SamePurchaseCertainty {
    /// The charges are certainly for one purchase: one idempotency key was charged twice, our database has fewer
    /// payments than charges, or an order is only ever paid once.
    Sure,
    /// The charges probably are for one purchase: they have the same amount and order, and were made within a day.
    /// Knowing the order's total would prove it.
    Likely,
}

/// Decides whether the unrefunded charges of a purchase are a double charge, parts of one payment, or separate
/// purchases.
pub(super) fn classify_charge_relation(
    case_facts: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
    standing: &[&LinkedCharge<'_>],
) -> ChargeRelation {
    let several = case_facts.case.order_paid == Some(PaymentsAllowedPerOrder::Several);
    let one_key = standing.iter().all(|charge| {
        charge.key.is_some() && charge.key == standing.first().and_then(|first| first.key.clone())
    });
    // After partial refunds, the charges for two billing periods may add up to less than one price.
    if let Some(price) = price_if_paid_in_parts(purchase, standing).filter(|_| !several || one_key)
    {
        return ChargeRelation::Parts(price);
    }
    let times = standing.iter().filter_map(|charge| charge.seen.at);
    let apart = times
        .clone()
        .min()
        .zip(times.max())
        .map_or(Seconds(0), |(first, last)| age(first, last));
    let (ours, keys) = (
        has_distinct_value_for_each_charge(standing, payment_paid_by_charge),
        has_distinct_value_for_each_charge(standing, |charge| charge.key.clone()),
    );
    if !ours || !keys {
        // A charge that our database does not record as a separate payment was not intended.
        let same_key = !keys && standing.iter().all(|charge| charge.key.is_some());
        if several && !one_key {
            return ChargeRelation::NotKnown(
                "what each charge was for. This order may be paid several times, and our \
                 database does not have all the charges",
            );
        }
        return if apart >= MIN_SUBSCRIPTION_PERIOD
            && !same_key
            && case_facts.case.order_paid != Some(PaymentsAllowedPerOrder::Once)
        {
            ChargeRelation::NotKnown(
                "the order's invoices. The charges are days apart, and our database does not \
                 have both",
            )
        } else {
            ChargeRelation::Same(SamePurchaseCertainty::Sure)
        };
    }
    if has_distinct_value_for_each_charge(standing, requested_amount_and_currency) {
        return ChargeRelation::NotKnown(
            "the order's total. The amounts differ, and our database shows each charge as \
             paid under its own key",
        );
    }
    match case_facts.case.order_paid {
        Some(PaymentsAllowedPerOrder::Once) => {
            return ChargeRelation::Same(SamePurchaseCertainty::Sure);
        }
        Some(PaymentsAllowedPerOrder::Several) => {
            return ChargeRelation::Separate("This order may be paid several times");
        }
        None => {}
    }
    if all_keys_name_order_and_purpose(purchase, standing) {
        return ChargeRelation::NotKnown(
            "the order's total. The idempotency keys suggest instalments or billing periods",
        );
    }
    if apart >= MIN_SUBSCRIPTION_PERIOD {
        return ChargeRelation::Separate(
            "The charges are days apart, like the periods of a subscription",
        );
    }
    if apart >= MAX_GAP_BETWEEN_PURCHASE_ATTEMPTS {
        return ChargeRelation::NotKnown(
            "the order's invoices. The charges are more than a day apart",
        );
    }
    ChargeRelation::Same(SamePurchaseCertainty::Likely)
}

/// Whether a charge is a small verification of the card beside the charge that paid.
pub(super) fn is_card_verification(charge: &LinkedCharge<'_>, paying: &LinkedCharge<'_>) -> bool {
    let whole = |charge: &LinkedCharge<'_>| {
        let taken = charge.seen.kept?.saturating_add(charge.seen.returned);
        money_if_known(Some(taken), charge.seen.currency)
    };
    let Some((small, price)) = whole(charge).zip(whole(paying)) else {
        return false;
    };
    // About two dollars. Most currencies without a minor unit have a much smaller main one.
    let limit = match (small.currency.code(), small.currency.exponent()) {
        ("VND" | "IDR", _) => 50_000,
        ("KRW" | "CLP", _) | (_, Some(3)) => 2_000,
        _ => 200,
    };
    small.currency == price.currency
        && (1..=limit).contains(&small.minor)
        && small.minor.saturating_mul(5) <= price.minor
}

fn has_distinct_value_for_each_charge<T: Ord>(
    standing: &[&LinkedCharge<'_>],
    of: impl Fn(&LinkedCharge<'_>) -> Option<T>,
) -> bool {
    let all: Option<BTreeSet<T>> = standing.iter().map(|charge| of(charge)).collect();
    all.is_some_and(|all| all.len() == standing.len())
}

fn requested_amount_and_currency(charge: &LinkedCharge<'_>) -> Option<(i64, String)> {
    let row = charge.seen.charge?;
    Some((row.amount.or(row.captured)?, row.currency.clone()?))
}

/// Returns the payment that is marked as paid with this charge and its amount.
pub(super) fn payment_paid_by_charge(charge: &LinkedCharge<'_>) -> Option<PaymentId> {
    let payment = charge
        .payment
        .filter(|row| row.status == Some(PaymentStatus::Succeeded))?;
    let theirs = charge
        .seen
        .charge
        .and_then(|row| row.amount.or(row.captured))
        .or(charge.seen.kept);
    payment.id.clone().filter(|_| payment.amount == theirs)
}

/// Returns the purchase's price if its charges together do not exceed that price.
fn price_if_paid_in_parts(
    purchase: &Purchase<'_>,
    standing: &[&LinkedCharge<'_>],
) -> Option<Money> {
    let price = purchase_price_if_consistent(purchase)?;
    let mut sum = Money {
        minor: 0,
        currency: price.currency.clone(),
    };
    for charge in standing {
        let kept =
            money_if_known(charge.seen.kept, charge.seen.currency).filter(|kept| kept.minor > 0)?;
        sum = sum.checked_add(&kept).ok()?;
    }
    (sum.minor <= price.minor).then_some(price)
}

/// Returns the price if all payments and requests that have an amount agree on it.
fn purchase_price_if_consistent(purchase: &Purchase<'_>) -> Option<Money> {
    let paid = purchase
        .payments
        .iter()
        .map(|row| (row.amount, row.currency.as_ref()));
    let asked = purchase
        .requests
        .iter()
        .map(|row| (row.amount, row.currency.as_ref()));
    let mut prices = paid
        .chain(asked)
        .filter_map(|(amount, currency)| money_if_known(amount, currency));
    let first = prices.next().filter(|price| price.minor > 0)?;
    prices.all(|other| other == first).then_some(first)
}

/// Whether each idempotency key combines the order id with a purpose, as in `sub-77:2026-04` or `SP-2-card1`. A client
/// that builds such keys reuses them for retries. A bare number does not count, because it may be an attempt counter.
fn all_keys_name_order_and_purpose(
    purchase: &Purchase<'_>,
    standing: &[&LinkedCharge<'_>],
) -> bool {
    let Some(order) = purchase
        .order
        .as_deref()
        .map(split_into_lowercase_words)
        .filter(|order| !order.is_empty())
    else {
        return false;
    };
    let rest = |key: &RecordId| -> Option<Vec<String>> {
        let key = split_into_lowercase_words(key.key.as_str());
        let at = key.windows(order.len()).position(|part| part == order)?;
        Some(
            key.iter()
                .enumerate()
                .filter(|(nth, _)| *nth < at || *nth >= at.saturating_add(order.len()))
                .map(|(_, word)| word.clone())
                .collect(),
        )
    };
    standing.iter().all(|charge| {
        charge
            .key
            .as_ref()
            .and_then(rest)
            .is_some_and(|rest| rest.iter().any(|word| is_payment_purpose_word(word)))
    })
}

/// The words of an id, in lower case.
pub(super) fn split_into_lowercase_words(text: &str) -> Vec<String> {
    text.split(|sign: char| !sign.is_alphanumeric())
        .filter(|word| !word.is_empty())
        .map(str::to_lowercase)
        .collect()
}

/// Whether a word in an idempotency key describes what the payment is for. It does if it is a year, or a lowercase word
/// that does not refer to a retry or a request.
fn is_payment_purpose_word(word: &str) -> bool {
    const RETRY_WORDS: [&str; 6] = ["retry", "attempt", "try", "again", "request", "req"];
    let letters = word.trim_end_matches(|c: char| c.is_ascii_digit());
    let name = letters.len() >= 3 && letters.bytes().all(|byte| byte.is_ascii_lowercase());
    let year =
        word.len() == 4 && word.starts_with("20") && word.bytes().all(|byte| byte.is_ascii_digit());
    (name && !RETRY_WORDS.contains(&letters)) || year
}
