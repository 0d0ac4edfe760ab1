//! Finds tables that look like stores of idempotency keys and are not mapped.

use super::DatabaseInspection;
use crate::sql::reading::{ReadOnlyConnection, SqlParameter, StatementRequest};
use rehearsal::footprint::table::names_table;

const FIND_IDEMPOTENCY_TABLES_SQL: &str = include_str!("key_stores.sql");

impl DatabaseInspection {
    /// Returns the query that finds unmapped tables of idempotency keys. There is none if the application finishes
    /// payments itself, because it then also finishes its idempotency records.
    pub(crate) fn idempotency_table_search_query(&self) -> Option<StatementRequest> {
        let tables = self.schema.mapping().tables.keys();
        let mapped = tables.map(|relation| self.schema.qualified_table_name(*relation));
        let known = mapped.chain(self.profile.tables.iter().cloned());
        let given = [SqlParameter::Texts(
            known.filter(|name| !name.is_empty()).collect(),
        )];
        self.profile
            .application
            .is_none()
            .then(|| StatementRequest::catalogue_query(FIND_IDEMPOTENCY_TABLES_SQL, &given))
    }

    /// Returns the tables that seem to hold idempotency keys, and are neither mapped nor listed in `ignored_tables`.
    /// The list is only advice, so it is empty after an error.
    pub(crate) async fn unmapped_idempotency_tables(
        &self,
        reading: &mut ReadOnlyConnection,
    ) -> Vec<String> {
        let Some(request) = self.idempotency_table_search_query() else {
            return Vec::new();
        };
        let mut found: Vec<String> = reading.fetch(&request).await.unwrap_or_default();
        let ignored = &self.schema.mapping().ignored_tables;
        found.retain(|table| !ignored.iter().any(|name| names_table(name, table)));
        found
    }
}
