//! Reads from a bundle's idempotency keys whether its order may be paid in instalments.

use super::by_purchase::Purchase;
use payments::ids::RecordId;

/// Whether each idempotency key combines the order id with a purpose, as in `sub-77:2026-04` or `SP-2-card1`. A client
/// that builds such keys reuses them for retries. A bare number does not count, because it may be an attempt counter.
pub(crate) fn all_keys_name_order_and_purpose(purchase: &Purchase<'_>) -> bool {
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
    purchase.unrefunded_charges().all(|charge| {
        charge
            .key
            .as_ref()
            .and_then(rest)
            .is_some_and(|rest| rest.iter().any(|word| is_payment_purpose_word(word)))
    })
}

/// The words of an id, in lower case.
pub(crate) fn split_into_lowercase_words(text: &str) -> Vec<String> {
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
