//! Recognises replaced queries that have the right columns, but return the JSON documents of an earlier release.
//!
//! Such documents would be read without their payments or acknowledgements. A file may only call a function of the
//! team's, so its text shows nothing, and it is run once for one operation.

use monitor::store_error::StoreError;
use serde_json::{Value, json};

use crate::Schema;
use crate::database::Database;
use crate::named_query::NamedQuery;
use crate::statement::Checked;

/// The row limit for each source of the case that is tried.
const CASE_ROWS: u8 = 10;

#[derive(Debug, thiserror::Error)]
pub(super) enum DocumentError {
    #[error(
        "its result lacks `purchases`, as that of a release before 0.5.0 does. Write it again from the current query"
    )]
    Outdated,
    #[error("the tables have no payment with which to check its result")]
    NothingToTry,
    #[error("its result could not be checked: {0}")]
    Store(#[from] StoreError),
}

pub(super) async fn check(
    query: NamedQuery,
    replaced: &Checked,
    schema: &Schema,
    reading: &mut impl Database,
) -> Result<(), DocumentError> {
    let (is_current, third_parameter) = if query == NamedQuery::Record {
        ("r.row_facts -> 'purchases' IS NOT NULL", Value::Null)
    } else if query == NamedQuery::Case {
        ("r.source = 'purchases'", json!(CASE_ROWS))
    } else {
        return Ok(());
    };
    let any_operation = schema
        .render_dry_run_query("any_operation")
        .map_err(|why| StoreError::CannotAnswer { why })?;
    let Value::Array(mut parameters) = reading.fetch_generated(&any_operation).await? else {
        return Err(DocumentError::NothingToTry);
    };
    parameters.push(third_parameter);
    parameters.resize(replaced.parameter_count().into(), Value::Null);
    let sql = format!(
        "SELECT pg_catalog.to_jsonb(pg_catalog.bool_or({is_current}) IS FALSE) AS document FROM (\n{}\n) AS r",
        replaced.sql().trim_end_matches(';')
    );
    let is_outdated = replaced.with_other_file_and_sql(replaced.source_file_name(), &sql);
    if reading
        .fetch_generated_with(&is_outdated, &parameters)
        .await?
        == Value::Bool(true)
    {
        return Err(DocumentError::Outdated);
    }
    Ok(())
}
