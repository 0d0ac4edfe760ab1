//! The record was deleted, so the service did not know that the provider had been called, and the
//! retry charged again.

use super::{OWN_SKEW, Twice, at, later};
use crate::verdict::names::PROVIDER_SKEW;
use payments::time::{age, format_duration};

pub(super) fn shows(twice: &Twice<'_, '_>) -> Option<String> {
    let (key, [first, second]) = twice.same_key()?;
    twice.case_facts.case.records.as_ref()?;
    let Some(record) = twice.purchase.record(key) else {
        // A record that is older than the retention may simply have expired.
        let began = twice.purchase.first_use(key).or(first.seen.at)?;
        let seen = twice.case_facts.case.now.or(second.seen.at)?;
        if age(began, seen) >= twice.case_facts.case.retention() {
            return None;
        }
        return Some(format!(
            "The record of key {key} is missing, although keys are kept for {}. The first \
             charge was at {}, and the retry at {}{} found no record of it.",
            format_duration(twice.case_facts.case.retention()),
            at(first.seen.at),
            at(second.seen.at),
            later(first.seen.at, second.seen.at),
        ));
    };
    let stored = record.created_at?;
    let used = twice
        .purchase
        .first_use(key)
        .filter(|used| age(*used, stored) > OWN_SKEW);
    // Without a request or payment of ours, use the provider's time with a margin for clock skew.
    let charged = first
        .seen
        .at
        .filter(|charged| age(*charged, stored) > PROVIDER_SKEW);
    let used = used.or(charged)?;
    Some(format!(
        "Key {key} was used at {}, but its record was created at {}{}. The first record was \
         deleted in between, and the retry charged again.",
        at(Some(used)),
        at(Some(stored)),
        later(Some(used), Some(stored)),
    ))
}
