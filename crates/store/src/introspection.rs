//! Gives a mapping the connection on which it reads the catalogue and checks its queries.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::postgres::PgStore;
use crate::reading::{Given, Reading, only};
use mapping::database::{Columns, Database};
use mapping::own_rules::Replacement;
use mapping::readiness::{self, Problem};
use mapping::statement::Checked;
use monitor::store_error::StoreError;

impl PgStore {
    /// Returns the columns of those of these tables that the login's search path has. No mapping is needed.
    pub async fn columns_of(
        &self,
        tables: &[&str],
    ) -> Result<BTreeMap<String, BTreeSet<String>>, StoreError> {
        self.read_interactive(
            self.options.read_within,
            "reading the catalogue",
            async |reading| mapping::columns_of(tables, reading).await,
        )
        .await
    }

    /// Returns the problems of the mapping that make a resume unsafe or incomplete.
    pub async fn mapping_problems(&self) -> Result<Vec<Problem>, StoreError> {
        let bound = self.bound().await?;
        let work =
            async |reading: &mut Reading| readiness::all_problems(&bound.schema, reading).await;
        self.read_interactive(self.options.read_within, "checking the mapping", work)
            .await
    }

    /// Returns the ending that `install` gives the names of this database's roles.
    pub async fn role_suffix(&self) -> Result<String, StoreError> {
        crate::install::roles(&self.options).await
    }

    /// Returns the name of the role that owns the database.
    pub async fn database_owner(&self) -> Result<String, StoreError> {
        const OWNER: &str = "SELECT pg_catalog.pg_get_userbyid(d.datdba)::text FROM pg_catalog.pg_database d \
            WHERE d.datname = pg_catalog.current_database()";
        self.read_interactive(
            self.options.read_within,
            "reading the catalogue",
            async |reading| only(reading.own(OWNER, &[]).await?),
        )
        .await
    }

    /// Connects, and returns what became of each file of `--queries`.
    pub async fn replacements(&self) -> Result<Vec<Replacement>, StoreError> {
        Ok(self.bound().await?.profile.replacements.clone())
    }
}

impl Database for Reading {
    async fn fetch_texts(
        &mut self,
        sql: &'static str,
        arrays: &[Vec<String>],
    ) -> Result<Vec<String>, StoreError> {
        self.own(sql, &parameters(arrays)).await
    }

    async fn fetch_positions(
        &mut self,
        sql: &'static str,
        arrays: &[Vec<String>],
    ) -> Result<Vec<usize>, StoreError> {
        self.own(sql, &parameters(arrays)).await
    }

    async fn fetch_document(
        &mut self,
        sql: &'static str,
        arrays: &[Vec<String>],
    ) -> Result<Value, StoreError> {
        only(self.own(sql, &parameters(arrays)).await?)
    }

    async fn fetch_generated(&mut self, checked: &Checked) -> Result<Value, StoreError> {
        only(self.ask(checked, &[]).await?)
    }

    async fn describe(&mut self, checked: &Checked) -> Result<Columns, StoreError> {
        Reading::describe(self, checked).await
    }

    async fn plan(&mut self, checked: &Checked) -> Result<Vec<String>, StoreError> {
        Reading::plan(self, checked).await
    }
}

fn parameters(arrays: &[Vec<String>]) -> Vec<Given> {
    arrays.iter().cloned().map(Given::Texts).collect()
}
