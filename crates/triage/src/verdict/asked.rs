//! Selects the purchases that a support question is about.

use super::case_facts::{CaseFacts, Purchase};
use crate::search_term::ids_in;
use payments::spelling::{Spelling, same_order};

pub(super) enum About<'a, 'b> {
    Purchases(Vec<&'b Purchase<'a>>),
    /// An order that is not in the evidence.
    Absent(String),
}

/// Selects the purchases that a support question names. It tries the records that the search found,
/// then exact order, key, payment, charge and customer ids, then other spellings of an order. A
/// question that names nothing covers all purchases.
pub(super) fn about<'a, 'b>(case_facts: &'b CaseFacts<'a>) -> About<'a, 'b> {
    let real = |purchase: &&Purchase<'_>| {
        !purchase.charges.is_empty()
            || !purchase.payments.is_empty()
            || !purchase.other_methods.is_empty()
            || !purchase.records.is_empty()
            || purchase.may_be_lost()
    };
    let all = || case_facts.purchases.iter().filter(real);
    let found: Vec<&Purchase<'_>> = all()
        .filter(|purchase| {
            case_facts
                .case
                .found
                .iter()
                .any(|id| purchase.keys.contains(id))
        })
        .collect();
    if !case_facts.case.found.is_empty() {
        // All rows were read for the found records, so use them all if none has one of their keys.
        return About::Purchases(if found.is_empty() {
            all().collect()
        } else {
            found
        });
    }
    let asked = case_facts.case.asked.as_deref().unwrap_or_default();
    let mut ids = ids_in(asked);
    // "An order 12 hours ago" names no order.
    let order = order_in(asked).filter(|word| {
        let number = word.trim_start_matches('#');
        !number.bytes().all(|byte| byte.is_ascii_digit())
            || ids.iter().any(|id| id == number || id == word)
    });
    ids.extend(order.map(str::to_owned));
    let exact: Vec<&Purchase<'_>> = case_facts
        .purchases
        .iter()
        .filter(|purchase| ids.iter().any(|id| names(case_facts, purchase, id)))
        .collect();
    if !exact.is_empty() {
        return About::Purchases(exact.into_iter().filter(real).collect());
    }
    let Some(order) = order.filter(|order| order.bytes().any(|byte| byte.is_ascii_digit())) else {
        return About::Purchases(all().collect());
    };
    let similar = |purchase: &&Purchase<'_>| {
        purchase
            .order
            .as_deref()
            .is_some_and(|of| same_order(of, order) == Spelling::Similar)
    };
    let spelled: Vec<&Purchase<'_>> = all().filter(similar).collect();
    if !spelled.is_empty() {
        About::Purchases(spelled)
    } else if all().count() > 1 || all().any(|purchase| purchase.order.is_some()) {
        About::Absent(order.to_owned())
    } else {
        About::Purchases(all().collect())
    }
}

/// Returns the order that a question names: its only word, or the word after "order".
fn order_in(asked: &str) -> Option<&str> {
    const ORDER: [&str; 4] = ["order", "invoice", "đơn", "hàng"];
    let mut words = asked
        .split(|c: char| c.is_whitespace() || "\"',;()?!".contains(c))
        .filter(|word| !word.is_empty());
    let first = words.next()?;
    let Some(mut word) = words.next() else {
        return Some(first).filter(|word| !word.contains('<'));
    };
    let mut before = first;
    loop {
        let led = ORDER.contains(&before.to_lowercase().as_str()) || word.starts_with('#');
        if led {
            return Some(word.trim_end_matches(['.', ':']));
        }
        before = word;
        word = words.next()?;
    }
}

fn names(case_facts: &CaseFacts<'_>, purchase: &Purchase<'_>, id: &str) -> bool {
    purchase.order.as_deref() == Some(id)
        || purchase.order_code.is_some_and(|code| code.as_str() == id)
        || purchase.keys.iter().any(|key| key.key.as_str() == id)
        || purchase.charge(case_facts.names.main(id)).is_some()
        || purchase.payments.iter().any(|payment| {
            payment
                .id
                .as_ref()
                .is_some_and(|known| known.as_str() == id)
                || payment.customer.as_deref() == Some(id)
        })
}
