//! Selects the purchases that a support question is about.

use super::{CasePurchases, Purchase};
use crate::search_term::extract_possible_ids;
use payments::ids::ProviderRef;
use payments::spelling::{OrderIdSimilarity, compare_order_ids};

pub(crate) enum SelectedCasePurchases<'a, 'b> {
    Purchases(Vec<&'b Purchase<'a>>),
    /// The support case asks about this order, but the collected evidence does not contain it.
    Absent(String),
}

/// Selects the purchases that a support request is about, trying first the records that the search found, then exact
/// order, key, payment, charge and customer ids, and then other spellings of an order id. A request that names no id
/// covers all purchases.
pub(crate) fn select_purchases_named_in_case<'a, 'b>(
    evidence: &'b CasePurchases<'a>,
) -> SelectedCasePurchases<'a, 'b> {
    let real = |purchase: &&Purchase<'_>| {
        !purchase.charges.is_empty()
            || !purchase.payments.is_empty()
            || !purchase.other_methods.is_empty()
            || !purchase.records.is_empty()
            || purchase.may_have_unrecorded_charge()
    };
    let all = || evidence.purchases.iter().filter(real);
    let found: Vec<&Purchase<'_>> = all()
        .filter(|purchase| {
            evidence
                .case
                .found
                .iter()
                .any(|id| purchase.keys.contains(id))
        })
        .collect();
    if !evidence.case.found.is_empty() {
        // All rows were read for the found records, so use them all if none has one of their keys.
        return SelectedCasePurchases::Purchases(if found.is_empty() {
            all().collect()
        } else {
            found
        });
    }
    let asked = evidence.case.asked.as_deref().unwrap_or_default();
    let mut ids = extract_possible_ids(asked);
    // "An order 12 hours ago" names no order.
    let order = extract_order_from_support_question(asked).filter(|word| {
        let number = word.trim_start_matches('#');
        !number.bytes().all(|byte| byte.is_ascii_digit())
            || ids.iter().any(|id| id == number || id == word)
    });
    ids.extend(order.map(str::to_owned));
    let exact: Vec<&Purchase<'_>> = evidence
        .purchases
        .iter()
        .filter(|purchase| ids.iter().any(|id| id_refers_to_purchase(purchase, id)))
        .collect();
    if !exact.is_empty() {
        return SelectedCasePurchases::Purchases(exact.into_iter().filter(real).collect());
    }
    let Some(order) = order.filter(|order| order.bytes().any(|byte| byte.is_ascii_digit())) else {
        return SelectedCasePurchases::Purchases(all().collect());
    };
    let similar = |purchase: &&Purchase<'_>| {
        purchase
            .order
            .as_deref()
            .is_some_and(|of| compare_order_ids(of, order) == OrderIdSimilarity::Similar)
    };
    let spelled: Vec<&Purchase<'_>> = all().filter(similar).collect();
    if !spelled.is_empty() {
        SelectedCasePurchases::Purchases(spelled)
    } else if all().count() > 1 || all().any(|purchase| purchase.order.is_some()) {
        SelectedCasePurchases::Absent(order.to_owned())
    } else {
        SelectedCasePurchases::Purchases(all().collect())
    }
}

/// Returns the order id in the text of a support request, which is the text's only word or the word after a keyword
/// such as "order".
fn extract_order_from_support_question(asked: &str) -> Option<&str> {
    const ORDER_KEYWORDS: [&str; 4] = ["order", "invoice", "đơn", "hàng"];
    let mut words = asked
        .split(|c: char| c.is_whitespace() || "\"',;()?!".contains(c))
        .filter(|word| !word.is_empty());
    let first = words.next()?;
    let Some(mut word) = words.next() else {
        return Some(first).filter(|word| !word.contains('<'));
    };
    let mut before = first;
    loop {
        let led = ORDER_KEYWORDS.contains(&before.to_lowercase().as_str()) || word.starts_with('#');
        if led {
            return Some(word.trim_end_matches(['.', ':']));
        }
        before = word;
        word = words.next()?;
    }
}

fn id_refers_to_purchase(purchase: &Purchase<'_>, id: &str) -> bool {
    purchase.order.as_deref() == Some(id)
        || purchase.order_code.is_some_and(|code| code.as_str() == id)
        || purchase.keys.iter().any(|key| key.key.as_str() == id)
        || purchase.has_charge(&ProviderRef::new(id))
        || purchase.payments.iter().any(|payment| {
            payment.id().is_some_and(|known| known.as_str() == id)
                || payment.customer.as_deref() == Some(id)
        })
}
