//! The client sent a new key with each attempt, so the service and the provider saw two purchases.

use std::collections::BTreeSet;

use super::{DoubleChargedPurchase, format_delay_suffix, format_optional_time};
use crate::verdict::forming::CaseCharge;

pub(super) fn detect_new_key_per_attempt(twice: &DoubleChargedPurchase<'_, '_>) -> Option<String> {
    let keys: BTreeSet<_> = twice
        .standing
        .iter()
        .filter_map(|charge| charge.idempotency_key())
        .collect();
    let (first, second) = (keys.first()?, keys.iter().nth(1)?);
    let when = |key| {
        twice
            .standing
            .iter()
            .find(|charge| charge.key.as_ref() == Some(key))
            .and_then(CaseCharge::at)
    };
    let asked = |key| twice.first_use_time_of_key(key).or_else(|| when(key));
    let mut both = [(asked(*first), *first), (asked(*second), *second)];
    both.sort();
    let [(began, first), (again, second)] = both;
    Some(format!(
        "The client sent {} with key {first} at {} and with key {second} at {}{}, so it used \
         a new key for the same purchase.",
        twice.purchase.name,
        format_optional_time(began),
        format_optional_time(again),
        format_delay_suffix(began, again),
    ))
}
