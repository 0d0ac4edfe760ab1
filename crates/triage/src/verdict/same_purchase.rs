//! Decides whether several charges of one order are a double charge, parts of one payment, or
//! separate purchases.
//!
//! Equal amounts are not proof: renewals, a deposit and a balance, or two cards at the till look
//! alike.

use std::collections::BTreeSet;

use super::case_facts::{CaseFacts, Placed, Purchase};
use crate::case::{OrderPaid, money};
use payments::ids::{PaymentId, RecordId};
use payments::money::Money;
use payments::payment::PaymentStatus;
use payments::time::{Seconds, age};

/// Attempts at one purchase follow each other within this time.
const ONE_VISIT: Seconds = Seconds(24 * 3_600);

/// Charges further apart than this are most likely two periods of one subscription.
const A_PERIOD: Seconds = Seconds(6 * 24 * 3_600);

/// The relation between several unrefunded charges of one order.
pub(super) enum Relation {
    /// Together they do not exceed the price, which was paid in parts.
    Parts(Money),
    /// One purchase, charged more than once.
    Same(Proof),
    /// They are separate purchases, for this reason.
    Separate(&'static str),
    /// The relation is not known. The text says what to check.
    NotKnown(&'static str),
}

/// The strength of the evidence that several charges are for one purchase.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Proof {
    /// One key was charged twice, our database has fewer payments than charges, or an order is only
    /// ever paid once.
    Sure,
    /// The same amount for the same order within a day: the order's total would prove it.
    Likely,
}

/// Returns the relation between the unrefunded charges of a purchase.
pub(super) fn relation(
    case_facts: &CaseFacts<'_>,
    purchase: &Purchase<'_>,
    standing: &[&Placed<'_>],
) -> Relation {
    let several = case_facts.case.order_paid == Some(OrderPaid::Several);
    let one_key = standing.iter().all(|charge| {
        charge.key.is_some() && charge.key == standing.first().and_then(|first| first.key.clone())
    });
    // After partial refunds, the charges for two billing periods may add up to less than one price.
    if let Some(price) = parts_of(purchase, standing).filter(|_| !several || one_key) {
        return Relation::Parts(price);
    }
    let times = standing.iter().filter_map(|charge| charge.seen.at);
    let apart = times
        .clone()
        .min()
        .zip(times.max())
        .map_or(Seconds(0), |(first, last)| age(first, last));
    let (ours, keys) = (
        all_different(standing, paid_for),
        all_different(standing, |charge| charge.key.clone()),
    );
    if !ours || !keys {
        // A charge that our database does not record as a separate payment was not intended.
        let same_key = !keys && standing.iter().all(|charge| charge.key.is_some());
        if several && !one_key {
            return Relation::NotKnown(
                "what each charge was for. This order may be paid several times, and our \
                 database does not have all the charges",
            );
        }
        return if apart >= A_PERIOD
            && !same_key
            && case_facts.case.order_paid != Some(OrderPaid::Once)
        {
            Relation::NotKnown(
                "the order's invoices. The charges are days apart, and our database does not \
                 have both",
            )
        } else {
            Relation::Same(Proof::Sure)
        };
    }
    if all_different(standing, asked_for) {
        return Relation::NotKnown(
            "the order's total. The amounts differ, and our database shows each charge as \
             paid under its own key",
        );
    }
    match case_facts.case.order_paid {
        Some(OrderPaid::Once) => return Relation::Same(Proof::Sure),
        Some(OrderPaid::Several) => {
            return Relation::Separate("This order may be paid several times");
        }
        None => {}
    }
    if keys_name_parts(purchase, standing) {
        return Relation::NotKnown(
            "the order's total. The idempotency keys suggest instalments or billing periods",
        );
    }
    if apart >= A_PERIOD {
        return Relation::Separate(
            "The charges are days apart, like the periods of a subscription",
        );
    }
    if apart >= ONE_VISIT {
        return Relation::NotKnown("the order's invoices. The charges are more than a day apart");
    }
    Relation::Same(Proof::Likely)
}

/// Whether a charge is a small verification of the card beside the charge that paid.
pub(super) fn is_verification(charge: &Placed<'_>, paying: &Placed<'_>) -> bool {
    let whole = |charge: &Placed<'_>| {
        let taken = charge.seen.kept?.saturating_add(charge.seen.returned);
        money(Some(taken), charge.seen.currency)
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

fn all_different<T: Ord>(standing: &[&Placed<'_>], of: impl Fn(&Placed<'_>) -> Option<T>) -> bool {
    let all: Option<BTreeSet<T>> = standing.iter().map(|charge| of(charge)).collect();
    all.is_some_and(|all| all.len() == standing.len())
}

fn asked_for(charge: &Placed<'_>) -> Option<(i64, String)> {
    let row = charge.seen.charge?;
    Some((row.amount.or(row.captured)?, row.currency.clone()?))
}

/// Returns the payment that is marked as paid with this charge and its amount.
pub(super) fn paid_for(charge: &Placed<'_>) -> Option<PaymentId> {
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

/// Returns the price if the charges together do not exceed it.
fn parts_of(purchase: &Purchase<'_>, standing: &[&Placed<'_>]) -> Option<Money> {
    let price = price(purchase)?;
    let mut sum = Money {
        minor: 0,
        currency: price.currency.clone(),
    };
    for charge in standing {
        let kept = money(charge.seen.kept, charge.seen.currency).filter(|kept| kept.minor > 0)?;
        sum = sum.checked_add(&kept).ok()?;
    }
    (sum.minor <= price.minor).then_some(price)
}

/// Returns the price if all payments and requests that have an amount agree on it.
fn price(purchase: &Purchase<'_>) -> Option<Money> {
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
        .filter_map(|(amount, currency)| money(amount, currency));
    let first = prices.next().filter(|price| price.minor > 0)?;
    prices.all(|other| other == first).then_some(first)
}

/// Whether each key combines the order with a purpose, as in `sub-77:2026-04` or `SP-2-card1`. A
/// client that builds such keys reuses them for retries. A bare number does not count, because it
/// may be an attempt counter.
fn keys_name_parts(purchase: &Purchase<'_>, standing: &[&Placed<'_>]) -> bool {
    let Some(order) = purchase
        .order
        .as_deref()
        .map(words_of)
        .filter(|order| !order.is_empty())
    else {
        return false;
    };
    let rest = |key: &RecordId| -> Option<Vec<String>> {
        let key = words_of(key.key.as_str());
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
            .is_some_and(|rest| rest.iter().any(|word| names_a_part(word)))
    })
}

/// The words of an id, in lower case.
pub(super) fn words_of(text: &str) -> Vec<String> {
    text.split(|sign: char| !sign.is_alphanumeric())
        .filter(|word| !word.is_empty())
        .map(str::to_lowercase)
        .collect()
}

/// Whether a word of a key names a purpose, which is a name or a year.
fn names_a_part(word: &str) -> bool {
    const ATTEMPTS: [&str; 6] = ["retry", "attempt", "try", "again", "request", "req"];
    let letters = word.trim_end_matches(|c: char| c.is_ascii_digit());
    let name = letters.len() >= 3 && letters.bytes().all(|byte| byte.is_ascii_lowercase());
    let year =
        word.len() == 4 && word.starts_with("20") && word.bytes().all(|byte| byte.is_ascii_digit());
    (name && !ATTEMPTS.contains(&letters)) || year
}
