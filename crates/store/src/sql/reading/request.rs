//! A statement with its values, and what is wanted from the server for it.

use std::borrow::Cow;
use std::sync::Arc;

use payments::ids::RecordId;
use serde::Serialize;
use serde_json::value::RawValue;

use super::QueryPlanCaching;
use crate::sql::working_set::WorkingSet;
use mapping::statement::Checked;

/// The value of one parameter of an SQL statement.
#[derive(Debug, Clone)]
pub enum SqlParameter {
    Int(i64),
    Text(String),
    Texts(Vec<String>),
    Null,
    At(payments::time::Instant),
    Json(Box<RawValue>),
}

impl SqlParameter {
    pub(crate) fn int(number: impl TryInto<i64>) -> Self {
        Self::Int(number.try_into().unwrap_or(i64::MAX))
    }

    /// Creates a JSON parameter. The value is serialised at once, because a JSON tree takes ten times the memory of its
    /// text.
    pub(crate) fn json(value: &impl Serialize) -> Self {
        serde_json::value::to_raw_value(value).map_or(Self::Null, Self::Json)
    }

    /// Returns the SQL parameters for an idempotency record's scope and key, and for a row limit.
    pub(crate) fn for_record_id_and_row_limit(id: &RecordId, most: i64) -> [Self; 3] {
        [
            Self::Text(id.scope.as_str().to_owned()),
            Self::Text(id.key.as_str().to_owned()),
            Self::Int(most),
        ]
    }
}

impl PartialEq for SqlParameter {
    fn eq(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Int(one), Self::Int(other)) => one == other,
            (Self::Text(one), Self::Text(other)) => one == other,
            (Self::Texts(one), Self::Texts(other)) => one == other,
            (Self::At(one), Self::At(other)) => one == other,
            (Self::Json(one), Self::Json(other)) => one.get() == other.get(),
            (Self::Null, Self::Null) => true,
            _ => false,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum StatementExecutionMode {
    /// The statement is executed, and remains prepared on the connection afterwards.
    Rows,
    /// The server computes the statement's query plan, but does not execute the statement.
    Plan,
    /// The statement is prepared but not run, which checks that the tables, columns and other names in it exist.
    Validity,
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct StatementRequest {
    pub(super) wanted: StatementExecutionMode,
    /// One value for each parameter of the statement.
    pub(super) given: Vec<SqlParameter>,
    pub(super) checked: Checked,
}

impl StatementRequest {
    fn new(wanted: StatementExecutionMode, checked: &Checked, given: &[SqlParameter]) -> Self {
        let values = given
            .iter()
            .cloned()
            .chain(std::iter::repeat(SqlParameter::Null));
        Self {
            wanted,
            given: values
                .take(usize::from(checked.parameter_count()))
                .collect(),
            checked: checked.clone(),
        }
    }

    pub(crate) fn fetch_rows(checked: &Checked, given: &[SqlParameter]) -> Self {
        Self::new(StatementExecutionMode::Rows, checked, given)
    }

    /// Builds a request for the rows of a static SQL statement that asks about the database server itself, such as its
    /// catalogue.
    pub(crate) fn catalogue_query(sql: &'static str, given: &[SqlParameter]) -> Self {
        let checked = Checked::from_static_sql("the catalogue", sql);
        Self::fetch_rows(&checked, given)
    }

    pub(crate) fn for_query_plan_only(checked: &Checked, given: &[SqlParameter]) -> Self {
        Self::new(StatementExecutionMode::Plan, checked, given)
    }

    /// Returns the request as it is sent: it reads by key whatever the working set has.
    pub(super) fn by_key(&self, working_set: Option<&WorkingSet>) -> Cow<'_, Self> {
        match working_set {
            Some(set) if self.checked.can_read_by_key() => {
                let mut given = self.given.clone();
                let checked = self
                    .checked
                    .by_key(|subset| set.keys(subset, &self.given), &mut given);
                Cow::Owned(Self {
                    wanted: self.wanted,
                    given,
                    checked,
                })
            }
            Some(_) | None => Cow::Borrowed(self),
        }
    }

    pub(crate) fn validate_only(checked: &Checked) -> Self {
        Self::new(StatementExecutionMode::Validity, checked, &[])
    }
}

/// Selects whether the transaction continues or is committed after a set of prefetched statements.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum TransactionAfterPrefetch {
    #[default]
    Continue,
    /// The transaction is committed in the same message. A later query starts a new transaction.
    Commit,
}

/// SQL statements that are sent in one round trip, before their results are needed.
#[derive(Debug, Clone, Default)]
pub(crate) struct PrefetchRequests {
    pub(super) requests: Vec<StatementRequest>,
    pub(super) then: TransactionAfterPrefetch,
    pub(super) working_set: Option<Arc<WorkingSet>>,
    /// Replaces the connection's own setting in the transaction that begins with these requests.
    pub(super) plans: Option<QueryPlanCaching>,
}

impl PrefetchRequests {
    pub(crate) fn new(
        requests: impl IntoIterator<Item = StatementRequest>,
        then: TransactionAfterPrefetch,
    ) -> Self {
        Self {
            requests: requests.into_iter().collect(),
            then,
            working_set: None,
            plans: None,
        }
    }

    pub(super) fn is_whole_transaction(&self) -> bool {
        self.then == TransactionAfterPrefetch::Commit
            && (self.requests.iter()).all(|request| request.checked.is_batchable())
    }

    pub(super) fn reads_same_rows_by_key(&self, other: &Self) -> bool {
        self.working_set.as_ref().map(Arc::as_ptr) == other.working_set.as_ref().map(Arc::as_ptr)
    }

    /// Has the whole transaction that begins with these requests reuse one plan for each statement.
    pub(crate) fn with_kept_plans(self) -> Self {
        Self {
            plans: Some(QueryPlanCaching::Kept),
            ..self
        }
    }

    /// Has the whole transaction that begins with these requests read by key.
    pub(crate) fn by_key(self, working_set: Option<Arc<WorkingSet>>) -> Self {
        Self {
            working_set,
            ..self
        }
    }
}
