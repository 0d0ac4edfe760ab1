//! Describes the errors that a service has stored, without their text. A cause is passed on to monitoring systems and chats.

use std::collections::BTreeMap;

use payments::record::{Record, ServiceError};

/// Says how many of the records have the most frequent text, if several do.
pub(super) fn describe_shared_text(records: &[&Record]) -> String {
    let mut counts: BTreeMap<&ServiceError, usize> = BTreeMap::new();
    for error in records.iter().flat_map(|record| &record.service_error) {
        *counts.entry(error).or_default() += 1;
    }
    match counts.into_values().max() {
        Some(shared) if shared > 1 => format!(", with the same text for {shared} payments"),
        Some(_) | None => String::new(),
    }
}
