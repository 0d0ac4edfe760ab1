//! Maps a table that a person has named as the log of the service's responses.

use toml_edit::{Key, Value};

use crate::sample::catalogue::ColumnTypeKind::{Instant, LocalTime, Whole};
use crate::{CatalogueColumn, Table};

/// Returns the section `api_requests`, or the column that the table lacks for it.
pub fn response_table_section(schema: &str, table: &Table) -> Result<String, &'static str> {
    let id = table
        .primary_key_column()
        .filter(|id| id.kind() == Whole)
        .ok_or("primary key that is a number")?;
    let mut times = table.columns.iter();
    let at = times
        .find(|column| matches!(column.kind(), Instant | LocalTime))
        .ok_or("time")?;
    let status = table
        .column_named(vocabulary::HTTP_STATUS, CatalogueColumn::is_whole)
        .ok_or("number that is called status or status_code")?;
    let [id, at, status] = [id, at, status].map(|CatalogueColumn { name, .. }| Value::from(name));
    Ok(format!(
        "[schemas.{}.tables.api_requests]\nfrom = {}\nid = {id}\nat = {at}\nstatus = {status}\n",
        Key::new(schema).display_repr(),
        Value::from(&table.written)
    ))
}
