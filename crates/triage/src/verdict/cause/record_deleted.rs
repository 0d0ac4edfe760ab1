//! The record was deleted, so the service did not know that the provider had been called, and the
//! retry charged again.

use super::{
    DoubleChargedPurchase, MAX_INTERNAL_CLOCK_SKEW, format_delay_suffix, format_optional_time,
};
use payments::balance::MAX_PROVIDER_CLOCK_SKEW;
use payments::time::{age, format_duration};

pub(super) fn detect_deleted_idempotency_record(
    twice: &DoubleChargedPurchase<'_, '_>,
) -> Option<String> {
    let (key, [first, second]) = twice.idempotency_key_charged_twice()?;
    twice.case.records.as_ref()?;
    let Some(record) = twice.purchase.records.get(key) else {
        // A record that is older than the retention may simply have expired.
        let began = twice.first_use_time_of_key(key).or(first.at())?;
        let seen = twice.case.now.or(second.at())?;
        if age(began, seen) >= twice.case.key_retention() {
            return None;
        }
        return Some(format!(
            "The record of key {key} is missing, although keys are kept for {}. The first \
             charge was at {}, and the retry at {}{} found no record of it.",
            format_duration(twice.case.key_retention()),
            format_optional_time(first.at()),
            format_optional_time(second.at()),
            format_delay_suffix(first.at(), second.at()),
        ));
    };
    let stored = record.created_at?;
    let used = twice
        .first_use_time_of_key(key)
        .filter(|used| age(*used, stored) > MAX_INTERNAL_CLOCK_SKEW);
    // Without a request or payment of ours, use the provider's time with a margin for clock skew.
    let charged = first
        .at()
        .filter(|charged| age(*charged, stored) > MAX_PROVIDER_CLOCK_SKEW);
    let Some(used) = used else {
        return Some(format!(
            "Key {key} was charged at {}, but its record was created at {}{}. The first record was rolled back with its \
             transaction or deleted, and the retry charged again.",
            format_optional_time(Some(charged?)),
            format_optional_time(Some(stored)),
            format_delay_suffix(charged, Some(stored)),
        ));
    };
    Some(format!(
        "Key {key} was used at {}, but its record was created at {}{}. The first record was \
         deleted in between, and the retry charged again.",
        format_optional_time(Some(used)),
        format_optional_time(Some(stored)),
        format_delay_suffix(Some(used), Some(stored)),
    ))
}
