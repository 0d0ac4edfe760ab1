//! The Rust types that a column can be read as.

use std::collections::BTreeMap;

use serde_json::Value;

use super::Reader;
use guard::approval::{ApprovalState, DecisionKind, ResumeState, StoredPlan};
use monitor::store_error::StoreError;
use payments::environment::EnvironmentKind;
use payments::ids::{
    ApprovalId, Attempt, EvidenceId, Holder, Key, LogId, Operator, OrderId, PaymentId, PlanHash,
    ProviderAccount, ProviderKey, ProviderName, ProviderRef, RecordId, ResumeId, Scope, Version,
};
use payments::live::{Placement, RowState, Tie};
use payments::money::{Money, Totals};
use payments::payment::PaymentStatus;
use payments::record::{RecordStatus, RecoveryPoint};
use payments::settlement::BreakKind;
use payments::time::Instant;
use triage::candidates::Matched;

pub(crate) trait Column: Sized {
    /// What is expected, in PostgreSQL's words or ours.
    const EXPECTED: &'static str;

    /// Reads it; `None` is NULL.
    fn read(reader: &Reader<'_>, column: &str) -> Result<Option<Self>, StoreError>;
}

/// What is read from a row: a column that must hold a value, an `Option` of one, or several columns.
pub trait Field: Sized {
    fn field(reader: &Reader<'_>, column: &str) -> Result<Self, StoreError>;
}

impl<T: Column> Field for T {
    fn field(reader: &Reader<'_>, column: &str) -> Result<Self, StoreError> {
        T::read(reader, column)?.ok_or_else(|| reader.wrong(column, T::EXPECTED, "NULL"))
    }
}

impl<T: Column> Field for Option<T> {
    fn field(reader: &Reader<'_>, column: &str) -> Result<Self, StoreError> {
        T::read(reader, column)
    }
}

/// The first two columns, whatever they are called.
impl<A: Field, B: Field> Field for (A, B) {
    fn field(reader: &Reader<'_>, _: &str) -> Result<Self, StoreError> {
        Ok((reader.nth(0)?, reader.nth(1)?))
    }
}

/// Types that the driver reads, and those made of them.
macro_rules! columns {
    ($kind:literal: $($column:ty),* ; $($made:ty = $make:expr),* $(,)?) => {
        $(impl Column for $column {
            const EXPECTED: &'static str = $kind;
            fn read(reader: &Reader<'_>, column: &str) -> Result<Option<Self>, StoreError> {
                reader.decoded(column, $kind)
            }
        })*
        $(impl Column for $made {
            const EXPECTED: &'static str = $kind;
            fn read(reader: &Reader<'_>, column: &str) -> Result<Option<Self>, StoreError> {
                Ok(reader.decoded(column, $kind)?.map($make))
            }
        })*
    };
}

columns!("bool": bool; );
columns!("text[]": Vec<String>; );
columns!("int4": i32; );
columns!("int8": i64; LogId = LogId, EvidenceId = EvidenceId, ApprovalId = ApprovalId, ResumeId = ResumeId, Attempt = Attempt);
columns!("jsonb": Value; );
columns!("text": String;
    PaymentStatus = |word: String| Self::from(word.as_str()), RecordStatus = |word: String| Self::from(word.as_str()),
    RecoveryPoint = |word: String| Self::from(word.as_str()),
);

macro_rules! ids {
    ($($id:ident),*) => { columns!("text": ; $($id = |text: String| Self::new(text)),*); };
}

ids!(
    Scope,
    Key,
    OrderId,
    PaymentId,
    ProviderRef,
    ProviderAccount,
    ProviderKey,
    ProviderName,
    Holder,
    Operator,
    Version,
    PlanHash
);

/// Columns that not every value fits.
macro_rules! checked {
    ($($made:ty: $raw:ty, $expected:literal = $make:expr;)*) => {$(
        impl Column for $made {
            const EXPECTED: &'static str = $expected;
            fn read(reader: &Reader<'_>, column: &str) -> Result<Option<Self>, StoreError> {
                let Some(raw) = <$raw>::read(reader, column)? else { return Ok(None) };
                let made: Option<Self> = $make(&raw);
                made.map(Some).ok_or_else(|| reader.wrong(column, $expected, raw.to_string()))
            }
        }
    )*};
}

checked! {
    u64: i64, "a count" = |number: &i64| Self::try_from(*number).ok();
    usize: i64, "a position" = |number: &i64| Self::try_from(*number).ok();
    EnvironmentKind: String, "production, staging, development or demo" = |word: &String| word.parse().ok();
    Matched: String, "a kind of match" = |why: &String| Some(match why.as_str() {
        "amount and day" => Self::Amount,
        "id in another letter case" => Self::Word,
        "e-mail" | "last four digits" => Self::Hint,
        _ => Self::Id,
    });
    ApprovalState: String, "an approval state" = |word: &String| word.parse().ok();
    DecisionKind: String, "a kind of decision" = |word: &String| word.parse().ok();
    ResumeState: String, "a state of a retry request" = |word: &String| word.parse().ok();
    RowState: String, "a payment state" = |word: &String| word.parse().ok();
    Tie: String, "a kind of link between a row and a charge" = |word: &String| word.parse().ok();
    Placement: String, "a state of an order" = |word: &String| word.parse().ok();
    BreakKind: String, "a kind of break" = |word: &String| Self::ALL.into_iter().find(|kind| kind.as_str() == word);
}

impl Column for Instant {
    const EXPECTED: &'static str = "timestamptz";

    fn read(reader: &Reader<'_>, column: &str) -> Result<Option<Self>, StoreError> {
        reader.instant(column)
    }
}

/// Scope and key, whatever the column is called.
impl Column for RecordId {
    const EXPECTED: &'static str = "text";

    fn read(reader: &Reader<'_>, _: &str) -> Result<Option<Self>, StoreError> {
        let (scope, key): (Option<String>, Option<String>) =
            (reader.get("scope")?, reader.get("key")?);
        Ok(scope.zip(key).map(|(scope, key)| Self::new(scope, key)))
    }
}

/// An amount with the currency beside it. Without one it is no money.
impl Column for Money {
    const EXPECTED: &'static str = "int8 or numeric";

    fn read(reader: &Reader<'_>, column: &str) -> Result<Option<Self>, StoreError> {
        reader.money(column, &column.replace("amount", "currency"))
    }
}

impl Column for Totals {
    const EXPECTED: &'static str = "sums by currency";

    fn read(reader: &Reader<'_>, column: &str) -> Result<Option<Self>, StoreError> {
        let Some(sums) = reader.document::<Option<BTreeMap<String, i64>>>(column)? else {
            return Ok(None);
        };
        Ok(Some(
            sums.into_iter()
                .map(|(currency, minor)| Money::new(minor, currency))
                .collect(),
        ))
    }
}

/// Any operator can store a plan: one that cannot be read must not hide the others.
impl Column for StoredPlan {
    const EXPECTED: &'static str = "jsonb";

    fn read(reader: &Reader<'_>, column: &str) -> Result<Option<Self>, StoreError> {
        Ok(reader
            .get::<Option<Value>>(column)?
            .and_then(|plan| serde_json::from_value(plan).ok()))
    }
}
