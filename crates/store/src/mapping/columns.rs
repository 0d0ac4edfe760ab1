//! The columns of named tables, by which `init` recognises an application.

use std::collections::{BTreeMap, BTreeSet};

use super::catalog::{self, WriteSupport};
use super::sql::quoted;
use crate::postgres::PgStore;
use monitor::store_error::StoreError;

impl PgStore {
    /// Returns the columns of those of these tables that the login's search path has. No mapping is needed.
    pub async fn columns_of(
        &self,
        tables: &[&str],
    ) -> Result<BTreeMap<String, BTreeSet<String>>, StoreError> {
        let names: Vec<String> = tables.iter().map(|table| quoted(table)).collect();
        let found = self
            .at_desk(
                self.options.read_within,
                "reading the catalogue",
                async |reading| {
                    catalog::read(names.clone(), WriteSupport::OneServer, reading).await
                },
            )
            .await?;
        let with_columns = found.into_values().map(|table| {
            let columns = table.columns.into_iter().map(|column| column.name);
            (table.name, columns.collect())
        });
        Ok(with_columns.collect())
    }
}
