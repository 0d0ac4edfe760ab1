//! The provider was called without a key, so it treated the retry as a new charge.

use super::{DoubleChargedPurchase, format_delay_suffix, format_optional_time};

pub(super) fn detect_missing_provider_key(twice: &DoubleChargedPurchase<'_, '_>) -> Option<String> {
    // If each charge had its own idempotency key, a provider key would not have prevented the
    // second one.
    let (key, [first, second]) = twice.idempotency_key_charged_twice()?;
    (first.sent_key() == Some("") || second.sent_key() == Some("")).then(|| {
        format!(
            "Key {key} was charged at {} and again at {}{}. The provider was called without \
             a key, so it could not recognise the retry.",
            format_optional_time(first.at()),
            format_optional_time(second.at()),
            format_delay_suffix(first.at(), second.at()),
        )
    })
}
