//! The result of a database query: known, not known (with the reason), or off.
//!
//! "Not known" is never treated as zero or as healthy. "Off" means that the schema lacks a table or
//! column that the query needs, so no result is expected.

use serde::{Deserialize, Serialize};

use super::time::Instant;

/// The outcome of one database query: its value, the reason why the value is not known, or the reason why the query is
/// turned off.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "answer")]
pub enum DatabaseQueryOutcome<T> {
    /// The query succeeded and returned `value`. `at` is the time of the result according to the database's clock.
    Known { value: T, at: Instant },
    /// The query failed or has not run yet. The reason is shown in place of the value.
    NotKnown { why: String },
    /// The query is not run, because the database schema lacks a table or column that the query needs.
    Off {
        /// The reason why the query is turned off, such as a column that is not mapped.
        why: String,
    },
}

impl<T> Default for DatabaseQueryOutcome<T> {
    fn default() -> Self {
        Self::not_known("not queried yet")
    }
}

impl<T> DatabaseQueryOutcome<T> {
    pub fn known(value: T, at: Instant) -> Self {
        Self::Known { value, at }
    }

    pub fn not_known(why: impl Into<String>) -> Self {
        Self::NotKnown { why: why.into() }
    }

    pub fn disabled_for_schema(why: impl Into<String>) -> Self {
        Self::Off { why: why.into() }
    }

    /// Applies `convert` to the query's result if it is known, and otherwise keeps the reason why there is no result.
    pub fn map<U>(self, convert: impl FnOnce(T) -> U) -> DatabaseQueryOutcome<U> {
        match self {
            Self::Known { value, at } => DatabaseQueryOutcome::known(convert(value), at),
            Self::NotKnown { why } => DatabaseQueryOutcome::NotKnown { why },
            Self::Off { why } => DatabaseQueryOutcome::Off { why },
        }
    }

    pub fn value_mut(&mut self) -> Option<&mut T> {
        match self {
            Self::Known { value, .. } => Some(value),
            Self::NotKnown { .. } | Self::Off { .. } => None,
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
