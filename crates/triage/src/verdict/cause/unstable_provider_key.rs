//! One idempotency key was sent as two provider keys, so the provider could not recognise the
//! retry.

use std::collections::HashMap;

use super::DoubleChargedPurchase;
use crate::verdict::cause::{format_delay_suffix, format_optional_time};
use crate::verdict::forming::CaseCharge;
use payments::ids::RecordId;

pub(super) fn explain_unstable_provider_key(
    twice: &DoubleChargedPurchase<'_, '_>,
) -> Option<String> {
    let mut known: HashMap<&RecordId, &CaseCharge<'_>> = HashMap::new();
    twice.standing.iter().find_map(|other| {
        let key = other.idempotency_key()?;
        let theirs = other.sent_key().filter(|sent| !sent.is_empty())?;
        let first = *known.entry(key).or_insert(other);
        let mine = first.sent_key().filter(|mine| *mine != theirs)?;
        Some(format!(
            "Key {key} was sent to the provider as {mine} at {} and as {} at {}{}. The \
             provider saw two different keys and charged twice.",
            format_optional_time(first.at()),
            theirs,
            format_optional_time(other.at()),
            format_delay_suffix(first.at(), other.at()),
        ))
    })
}
