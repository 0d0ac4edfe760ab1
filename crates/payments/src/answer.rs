//! The result of a database query: known, not known (with the reason), or off.
//!
//! "Not known" is never treated as zero or as healthy. "Off" means that the schema lacks a table or
//! column that the query needs, so no result is expected.

use serde::{Deserialize, Serialize};

use super::time::Instant;

/// The result of one database query.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "answer")]
pub enum Answer<T> {
    /// The query succeeded. `at` is by the database's clock.
    Known { value: T, at: Instant },
    /// The query failed or has not run yet. The reason is shown in place of the value.
    NotKnown { why: String },
    /// The query is not run, because the schema lacks what it needs.
    Off {
        /// The reason, such as a column that is not mapped.
        why: String,
    },
}

impl<T> Default for Answer<T> {
    fn default() -> Self {
        Self::not_known("not queried yet")
    }
}

impl<T> Answer<T> {
    pub fn known(value: T, at: Instant) -> Self {
        Self::Known { value, at }
    }

    pub fn not_known(why: impl Into<String>) -> Self {
        Self::NotKnown { why: why.into() }
    }

    pub fn off(why: impl Into<String>) -> Self {
        Self::Off { why: why.into() }
    }

    /// Converts the query's value if it is known, and otherwise keeps the reason why there is no value.
    pub fn map<U>(self, convert: impl FnOnce(T) -> U) -> Answer<U> {
        match self {
            Self::Known { value, at } => Answer::known(convert(value), at),
            Self::NotKnown { why } => Answer::NotKnown { why },
            Self::Off { why } => Answer::Off { why },
        }
    }

    pub fn value(&self) -> Option<&T> {
        match self {
            Self::Known { value, .. } => Some(value),
            Self::NotKnown { .. } | Self::Off { .. } => None,
        }
    }

    /// Returns the reason why the query has no value, or `None` if it has one.
    pub fn missing_value_reason(&self) -> Option<&str> {
        match self {
            Self::Known { .. } => None,
            Self::NotKnown { why } | Self::Off { why } => Some(why),
        }
    }

    /// Returns the reason why the query's value is not known. A query that is off, because the schema lacks what it
    /// needs, returns `None`.
    pub fn not_known_reason(&self) -> Option<&str> {
        match self {
            Self::Known { .. } | Self::Off { .. } => None,
            Self::NotKnown { why } => Some(why),
        }
    }
}
