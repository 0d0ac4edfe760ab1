//! Distinguishes our charges from those of other applications on the same provider account.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::join_length_prefixed;
use crate::links::ChargeMetadataFields;

/// Patterns by field name, such as `metadata.app`. A pattern is a value, or the beginning of one followed by `*`.
type PatternsByField = BTreeMap<String, Vec<String>>;

/// `compare_only` and `compare_except` of the policy.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChargeFilter {
    /// A charge is ours only if each of these fields matches.
    pub only: PatternsByField,
    /// A charge is not ours if any of these fields matches.
    pub except: PatternsByField,
}

impl ChargeFilter {
    /// Returns a text that changes only when the charge filter does.
    pub fn fingerprint_text(&self) -> String {
        join_length_prefixed([&self.only, &self.except].map(|patterns| {
            let fields = patterns.iter();
            join_length_prefixed(
                fields.flat_map(|(field, values)| [field.clone(), join_length_prefixed(values)]),
            )
        }))
    }

    pub fn accepts(&self, fields: &ChargeMetadataFields) -> bool {
        let matches = |(field, patterns): (&String, &Vec<String>)| {
            fields.get(field).is_some_and(|value| {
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
