//! The keys by which statements read the rows that no index finds.
//!
//! A statement keeps its own conditions, so a key too many does no harm. Where the keys may be incomplete, it reads the
//! whole table. No write relies on any of this: its checks run in its own transaction.
//!
//! Views, tables without a unique key, Citus and a team's own rules do not use these keys. A finished
//! row that changes without getting a new time is found only by an audit.

pub(crate) mod table;

use std::collections::BTreeMap;

use mapping::Relation;
use mapping::statement::Checked;
use mapping::working_set::{Rows, Subset};
use monitor::store_error::StoreError;
use payments::query::TimeWindow;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::value::RawValue;

use crate::rows::{Field, ResultRowReader};
use crate::sql::reading::{ReadOnlyConnection, SqlParameter, expect_single_row};
use table::ScannedTable;

/// A row's unique key, as the server wrote it.
type Key = Box<RawValue>;

#[derive(Debug)]
pub(crate) enum WorkingSet {
    Scanned(BTreeMap<Relation, ScannedTable>),
    Operation(OperationKeys),
    Related(RelatedKeys),
}

/// The rows of one operation, which stand for every subset while the rules are checked for it alone.
#[derive(Debug, Deserialize)]
pub(crate) struct OperationKeys {
    payments: Vec<Key>,
    records: Vec<Key>,
}

/// The payments that matter to a batch of operations. A list is `None` if it was too long.
#[derive(Debug, Deserialize)]
pub(crate) struct RelatedKeys {
    same_charge: Option<Vec<Key>>,
    later: Option<Vec<Key>>,
}

impl RelatedKeys {
    pub const EMPTY: Self = Self {
        same_charge: Some(Vec::new()),
        later: Some(Vec::new()),
    };
}

impl WorkingSet {
    /// Returns the keys of a subset for a statement with these values, or `None` if some may be missing.
    pub fn keys(&self, subset: Subset, given: &[SqlParameter]) -> Option<SqlParameter> {
        let keys = match self {
            Self::Scanned(tables) => {
                let keys = tables
                    .get(&subset.relation)?
                    .keys(subset.rows, period(given))?;
                return Some(SqlParameter::json(&keys));
            }
            Self::Operation(keys) if subset.relation == Relation::Payments => &keys.payments,
            Self::Operation(keys) => &keys.records,
            Self::Related(keys) if subset.rows == Rows::SameCharge => keys.same_charge.as_ref()?,
            Self::Related(keys) if subset.rows == Rows::Later => keys.later.as_ref()?,
            Self::Related(_) => return None,
        };
        Some(SqlParameter::json(keys))
    }
}

fn period(given: &[SqlParameter]) -> Option<TimeWindow> {
    let [SqlParameter::At(from), SqlParameter::At(to), ..] = *given else {
        return None;
    };
    Some(TimeWindow { from, to })
}

struct Found<T>(T);

impl<T: DeserializeOwned> Field for Found<T> {
    fn field(reader: &ResultRowReader<'_>, _: &str) -> Result<Self, StoreError> {
        reader.read_json_column("found").map(Self)
    }
}

/// Runs one of the statements of `queries/working_set`.
pub(crate) async fn find_keys<T: DeserializeOwned>(
    reading: &mut ReadOnlyConnection,
    statement: &Checked,
    given: &[SqlParameter],
) -> Result<T, StoreError> {
    let Found(keys) = expect_single_row(reading.run_query(statement, given).await?)?;
    Ok(keys)
}
