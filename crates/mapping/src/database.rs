//! What a mapping needs from a connection to be checked. The store implements it.

use std::collections::BTreeMap;

use monitor::store_error::StoreError;
use serde_json::Value;

use crate::statement::Checked;

/// The columns of a result, by name, each with the name of its PostgreSQL type.
pub type ResultColumnTypes = BTreeMap<String, String>;

/// The read-only database transaction in which a table mapping is checked. Where a method takes `arrays`, each array is
/// bound as one `text[]` parameter.
pub trait Database {
    /// Runs a statement that returns one column of text.
    fn fetch_texts(
        &mut self,
        sql: &'static str,
        arrays: &[Vec<String>],
    ) -> impl Future<Output = Result<Vec<String>, StoreError>> + Send;

    /// Runs a statement that returns one column of integers, which are indexes into the `arrays` that were passed to
    /// it.
    fn fetch_positions(
        &mut self,
        sql: &'static str,
        arrays: &[Vec<String>],
    ) -> impl Future<Output = Result<Vec<usize>, StoreError>> + Send;

    /// Runs an SQL statement that always yields exactly one JSON document, and returns that document.
    fn fetch_document(
        &mut self,
        sql: &'static str,
        arrays: &[Vec<String>],
    ) -> impl Future<Output = Result<Value, StoreError>> + Send;

    /// Runs a generated SQL statement that has no parameters, and returns its result, which is always one JSON
    /// document.
    fn fetch_generated(
        &mut self,
        checked: &Checked,
    ) -> impl Future<Output = Result<Value, StoreError>> + Send;

    /// Prepares a query without running it, and returns its columns.
    fn describe(
        &mut self,
        checked: &Checked,
    ) -> impl Future<Output = Result<ResultColumnTypes, StoreError>> + Send;

    /// Plans a query without running it, and returns the lines of the plan.
    fn plan(
        &mut self,
        checked: &Checked,
    ) -> impl Future<Output = Result<Vec<String>, StoreError>> + Send;
}
