//! The Rust types that a column can be read as.

use std::collections::BTreeMap;

use payments::resume::ResumeKind;
use serde_json::Value;
use serde_json::value::RawValue;

use super::ResultRowReader;
use guard::approval::{ApprovalState, ResumeRequestState, StoredPlan};
use monitor::store_error::StoreError;
use payments::environment::EnvironmentKind;
use payments::ids::{
    ApprovalId, Attempt, EvidenceId, Holder, Key, LogId, MAX_ID_CHARS, Operator, OrderId,
    PaymentId, PlanHash, ProviderAccount, ProviderKey, ProviderName, ProviderRef, RecordId,
    ResumeId, Scope, Tenant, Version,
};
use payments::money::{Money, Totals};
use payments::payment::PaymentStatus;
use payments::record::{PaymentRowState, RecordStatus, RecoveryPoint, ServiceError};
use payments::time::Instant;
use payments::timeline::TimelineEvent;
use reconcile::ChargelessStanding;
use reconcile::settlement::BreakKind;
use triage::candidates::MatchedField;

pub(crate) trait Column: Sized {
    /// The name of the expected column type, for use in error messages. It is PostgreSQL's type name or our own
    /// description.
    const EXPECTED: &'static str;

    /// Reads the value of the column. Returns `None` for NULL.
    fn read(reader: &ResultRowReader<'_>, column: &str) -> Result<Option<Self>, StoreError>;
}

/// A value that can be read from a result row: a column that must not be NULL, an `Option` of one, or several columns.
pub trait Field: Sized {
    fn field(reader: &ResultRowReader<'_>, column: &str) -> Result<Self, StoreError>;
}

impl<T: Column> Field for T {
    fn field(reader: &ResultRowReader<'_>, column: &str) -> Result<Self, StoreError> {
        T::read(reader, column)?
            .ok_or_else(|| reader.column_mismatch_error(column, T::EXPECTED, "NULL"))
    }
}

impl<T: Column> Field for Option<T> {
    fn field(reader: &ResultRowReader<'_>, column: &str) -> Result<Self, StoreError> {
        T::read(reader, column)
    }
}

impl Column for ServiceError {
    const EXPECTED: &'static str = "text";

    fn read(reader: &ResultRowReader<'_>, column: &str) -> Result<Option<Self>, StoreError> {
        let stored: Option<String> = reader.get(column)?;
        Ok(stored.as_deref().and_then(Self::parse))
    }
}

/// Reads a pair from the first two columns, whatever their names are.
impl<A: Field, B: Field> Field for (A, B) {
    fn field(reader: &ResultRowReader<'_>, _: &str) -> Result<Self, StoreError> {
        Ok((reader.get_by_position(0)?, reader.get_by_position(1)?))
    }
}

/// Implements column decoding for types that the driver reads directly, and for types that are built from those.
macro_rules! columns {
    ($kind:literal: $($column:ty),* ; $($made:ty = $make:expr),* $(,)?) => {
        $(impl Column for $column {
            const EXPECTED: &'static str = $kind;
            fn read(reader: &ResultRowReader<'_>, column: &str) -> Result<Option<Self>, StoreError> {
                reader.decode_column(column, $kind)
            }
        })*
        $(impl Column for $made {
            const EXPECTED: &'static str = $kind;
            fn read(reader: &ResultRowReader<'_>, column: &str) -> Result<Option<Self>, StoreError> {
                Ok(reader.decode_column(column, $kind)?.map($make))
            }
        })*
    };
}

columns!("bool": bool; );
columns!("text[]": Vec<String>; );
columns!("int4": i32; );
columns!("int8": i64; LogId = LogId, EvidenceId = EvidenceId, ApprovalId = ApprovalId, ResumeId = ResumeId, Attempt = Attempt);
columns!("jsonb": Value, Box<RawValue>; );
columns!("text": String;
    PaymentStatus = |word: String| Self::from(word.as_str()), RecordStatus = |word: String| Self::from(word.as_str()),
    RecoveryPoint = |word: String| Self::from(word.as_str()),
);

macro_rules! ids {
    ($($id:ident),*) => { columns!("text": ; $($id = |text: &str| Self::new(cut_id(text))),*); };
}

fn cut_id(text: &str) -> &str {
    let end = text.char_indices().nth(MAX_ID_CHARS);
    end.and_then(|(end, _)| text.get(..end)).unwrap_or(text)
}

ids!(
    Scope,
    Key,
    OrderId,
    PaymentId,
    ProviderRef,
    ProviderAccount,
    Tenant,
    ProviderKey,
    ProviderName,
    Holder,
    Operator,
    Version,
    PlanHash
);

/// Implements column decoding for types whose values must be validated, because not every value of the column is
/// allowed.
macro_rules! checked {
    ($($made:ty: $raw:ty, $expected:literal = $make:expr;)*) => {$(
        impl Column for $made {
            const EXPECTED: &'static str = $expected;
            fn read(reader: &ResultRowReader<'_>, column: &str) -> Result<Option<Self>, StoreError> {
                let Some(raw) = <$raw>::read(reader, column)? else { return Ok(None) };
                let made: Option<Self> = $make(&raw);
                made.map(Some).ok_or_else(|| reader.column_mismatch_error(column, $expected, raw.to_string()))
            }
        }
    )*};
}

checked! {
    u64: i64, "a count" = |number: &i64| Self::try_from(*number).ok();
    u32: i64, "a count" = |number: &i64| Self::try_from(*number).ok();
    usize: i64, "a position" = |number: &i64| Self::try_from(*number).ok();
    EnvironmentKind: String, "production, staging, development or demo" = |word: &String| word.parse().ok();
    MatchedField: String, "a kind of match" = |why: &String| why.parse().ok();
    ApprovalState: String, "an approval state" = |word: &String| word.parse().ok();
    ResumeKind: String, "a kind of decision" = |word: &String| word.parse().ok();
    ResumeRequestState: String, "a state of a retry request" = |word: &String| word.parse().ok();
    PaymentRowState: String, "a payment state" = |word: &String| word.parse().ok();
    ChargelessStanding: String, "a standing" = |word: &String| word.parse().ok();
    BreakKind: String, "a kind of break" = |word: &String| Self::ALL.into_iter().find(|kind| kind.as_str() == word);
}

impl Column for Instant {
    const EXPECTED: &'static str = "timestamptz";

    fn read(reader: &ResultRowReader<'_>, column: &str) -> Result<Option<Self>, StoreError> {
        reader.read_timestamp(column)
    }
}

/// Reads a record id from the columns `scope` and `key`, whichever column name is passed.
impl Column for RecordId {
    const EXPECTED: &'static str = "text";

    fn read(reader: &ResultRowReader<'_>, _: &str) -> Result<Option<Self>, StoreError> {
        let (scope, key): (Option<String>, Option<String>) =
            (reader.get("scope")?, reader.get("key")?);
        Ok(scope.zip(key).map(|(scope, key)| Self::new(scope, key)))
    }
}

/// Reads an amount together with its currency column. An amount without a currency is read as absent.
impl Column for Money {
    const EXPECTED: &'static str = "int8 or numeric";

    fn read(reader: &ResultRowReader<'_>, column: &str) -> Result<Option<Self>, StoreError> {
        reader.read_money(column, &column.replace("amount", "currency"))
    }
}

impl Column for Totals {
    const EXPECTED: &'static str = "sums by currency";

    fn read(reader: &ResultRowReader<'_>, column: &str) -> Result<Option<Self>, StoreError> {
        let Some(sums) = reader.read_json_column::<Option<BTreeMap<String, i64>>>(column)? else {
            return Ok(None);
        };
        Ok(Some(
            sums.into_iter()
                .map(|(currency, minor)| Money::new(minor, currency))
                .collect(),
        ))
    }
}

/// Reads a stored plan, and returns `None` if it is malformed. Any operator can store a plan, so an unreadable one must
/// not hide the others.
impl Column for StoredPlan {
    const EXPECTED: &'static str = "jsonb";

    fn read(reader: &ResultRowReader<'_>, column: &str) -> Result<Option<Self>, StoreError> {
        Ok(reader
            .get::<Option<Value>>(column)?
            .and_then(|plan| serde_json::from_value(plan).ok()))
    }
}

impl Column for TimelineEvent {
    const EXPECTED: &'static str = "jsonb";

    fn read(reader: &ResultRowReader<'_>, column: &str) -> Result<Option<Self>, StoreError> {
        reader.read_json_column(column)
    }
}
