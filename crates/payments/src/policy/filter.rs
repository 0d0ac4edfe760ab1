//! Distinguishes our charges from those of other applications on the same provider account.
//!
//! A charge whose id one of our rows stores is always compared. If the filter would leave out every such charge, the
//! comparison is NOT KNOWN.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::fingerprint::join_length_prefixed;

/// Patterns by field name, such as `metadata.app`. A pattern is a value, or the beginning of one followed by `*`.
type PatternsByField = BTreeMap<String, Vec<String>>;

/// The filter that decides which of the provider's charges are ours, from the settings `compare_only` and
/// `compare_except` in `[policy]`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChargeFilter {
    /// The patterns that a charge's fields must all match for the charge to count as ours, rather than another
    /// application's.
    pub only: PatternsByField,
    /// The patterns of `compare_except`. A charge belongs to another application if any of these fields matches its
    /// pattern.
    pub except: PatternsByField,
}

impl ChargeFilter {
    /// The line of `[policy]` for a shop that keeps no rows for renewals.
    pub const WITHOUT_RENEWALS: &str = r#"compare_except = { renewal = "true" }"#;

    /// Returns a text that changes only when the charge filter does.
    pub fn fingerprint_text(&self) -> String {
        join_length_prefixed([&self.only, &self.except].map(|patterns| {
            let fields = patterns.iter();
            join_length_prefixed(
                fields.flat_map(|(field, values)| [field.clone(), join_length_prefixed(values)]),
            )
        }))
    }

    pub(crate) fn accepts<'v>(&self, value_of: impl Fn(&str) -> Option<&'v str>) -> bool {
        let matches = |(field, patterns): (&String, &Vec<String>)| {
            value_of(field).is_some_and(|value| {
                patterns
                    .iter()
                    .any(|pattern| match pattern.strip_suffix('*') {
                        Some(beginning) => value.starts_with(beginning),
                        None => value == pattern,
                    })
            })
        };
        self.only.iter().all(matches) && !self.except.iter().any(matches)
    }
}
