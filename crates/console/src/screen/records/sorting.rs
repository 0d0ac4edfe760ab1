//! The sort order of records.

use std::cmp::Ordering;

use payments::record::Record;

/// The sort key for records.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum RecordSortKey {
    #[default]
    Age,
    /// Largest amount first, currency by currency: amounts of two currencies are not compared.
    Money,
    /// Sorts by the time left until the provider forgets the idempotency key, shortest first.
    KeyLeft,
    /// Sorts by scope, and then by idempotency key.
    Key,
}

impl RecordSortKey {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Age => "AGE",
            Self::Money => "MONEY",
            Self::KeyLeft => "KEY EXPIRES",
            Self::Key => "KEY",
        }
    }

    pub(super) fn next(self) -> Self {
        match self {
            Self::Age => Self::Money,
            Self::Money => Self::KeyLeft,
            Self::KeyLeft => Self::Key,
            Self::Key => Self::Age,
        }
    }
}

/// The sort direction.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum SortDirection {
    #[default]
    Pressing,
    /// The sort order is reversed, so the least urgent records come first.
    Reversed,
}

impl SortDirection {
    /// Returns the opposite sort direction.
    #[must_use]
    pub fn reversed(self) -> Self {
        match self {
            Self::Pressing => Self::Reversed,
            Self::Reversed => Self::Pressing,
        }
    }
}

/// Compares two records so that the most urgent comes first.
pub(super) fn compare_records_by_urgency(sort: RecordSortKey, a: &Record, b: &Record) -> Ordering {
    let by_age = || {
        a.created_at
            .cmp(&b.created_at)
            .then_with(|| a.id.cmp(&b.id))
    };
    match sort {
        RecordSortKey::Age => by_age(),
        RecordSortKey::Money => match (&a.money, &b.money) {
            (Some(x), Some(y)) => x
                .currency
                .cmp(&y.currency)
                .then(y.minor.cmp(&x.minor))
                .then_with(by_age),
            (Some(_), None) => Ordering::Less,
            (None, Some(_)) => Ordering::Greater,
            (None, None) => by_age(),
        },
        // An unknown first use is the most urgent, because the key may already have expired.
        RecordSortKey::KeyLeft => a.first_key_use.cmp(&b.first_key_use).then_with(by_age),
        RecordSortKey::Key => a.id.cmp(&b.id),
    }
}
