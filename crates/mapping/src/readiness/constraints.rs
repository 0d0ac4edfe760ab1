//! Tests the CHECK constraints of a table on the rows that a resume would leave, without writing them.

use serde::Deserialize;
use serde_json::{Map, Value};

use crate::Schema;
use crate::gate::{self, UserSqlKind};
use crate::statement::Checked;

#[derive(Debug, Clone, Deserialize)]
pub struct CheckConstraint {
    /// The table as the mapping names it.
    pub table: String,
    pub name: String,
    condition: String,
    columns: Vec<String>,
}

impl CheckConstraint {
    /// Whether a row has every value that the constraint reads.
    pub fn can_judge(&self, row: &Map<String, Value>) -> bool {
        self.columns.iter().all(|column| row.contains_key(column))
    }

    /// Returns what is known of a new row before `[finish]` fills it: the columns without a default are NULL.
    pub fn empty_row(&self, schema: &Schema) -> Map<String, Value> {
        let columns = schema
            .catalog
            .get(&self.table)
            .into_iter()
            .flat_map(|table| &table.columns);
        columns
            .filter(|column| !column.has_default)
            .map(|column| (column.name.clone(), Value::Null))
            .collect()
    }

    /// Returns the query for whether the constraint rejects all rows of the list `$1`, or `None` if its condition does
    /// not pass the gate.
    pub fn rejects_all_query(&self, schema: &Schema) -> Option<Checked> {
        let table = schema.catalog.get(&self.table)?.qualified_name();
        let condition = gate::validate_sql(UserSqlKind::Condition, &self.condition)
            .ok()?
            .text;
        let select = format!(
            "SELECT to_jsonb(coalesce(bool_and(({condition}) IS FALSE), false)) AS rejects \
             FROM jsonb_populate_recordset(NULL::{table}, $1::jsonb) AS t"
        );
        Some(Checked::from_generated_sql(
            "the check of a constraint",
            select,
            "$1",
        ))
    }
}
