//! Gives a mapping the connection on which it reads the catalogue and checks its queries.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::postgres::PgStore;
use crate::sql::reading::{
    PrefetchRequests, ReadOnlyConnection, SqlParameter, StatementRequest, TransactionAfterPrefetch,
    expect_single_row,
};
use mapping::database::{Database, ResultColumnTypes};
use mapping::readiness::{self, MappingProblem};
use mapping::statement::Checked;
use monitor::store_error::StoreError;

impl PgStore {
    /// Returns the column names of each of these tables that is on the login's search path. No table mapping is needed.
    pub async fn table_column_names(
        &self,
        tables: &[&str],
    ) -> Result<BTreeMap<String, BTreeSet<String>>, StoreError> {
        self.run_interactive_read(
            self.options.read_within,
            "reading the catalogue",
            async |reading| mapping::read_table_columns(tables, reading).await,
        )
        .await
    }

    /// Returns the problems of the table mapping that make resuming a payment unsafe or incomplete.
    pub async fn table_mapping_problems(&self) -> Result<Vec<MappingProblem>, StoreError> {
        let bound = self.get_or_inspect_database().await?;
        let work = async |reading: &mut ReadOnlyConnection| {
            readiness::find_all_mapping_problems(&bound.schema, reading).await
        };
        self.run_interactive_read(self.options.read_within, "checking the mapping", work)
            .await
    }

    /// Whether `[finish]` uses a value that saved lists of charges do not keep. It may, if the database cannot be asked.
    pub async fn finish_needs_whole_charge(&self) -> bool {
        let bound = self.get_or_inspect_database().await;
        bound.map_or(true, |bound| bound.schema.finish_needs_whole_charge())
    }
}

impl Database for ReadOnlyConnection {
    async fn fetch_texts(
        &mut self,
        sql: &'static str,
        arrays: &[Vec<String>],
    ) -> Result<Vec<String>, StoreError> {
        self.query_catalogue(sql, &text_array_parameters(arrays))
            .await
    }

    async fn fetch_positions(
        &mut self,
        sql: &'static str,
        arrays: &[Vec<String>],
    ) -> Result<Vec<usize>, StoreError> {
        self.query_catalogue(sql, &text_array_parameters(arrays))
            .await
    }

    async fn fetch_document(
        &mut self,
        sql: &'static str,
        arrays: &[Vec<String>],
    ) -> Result<Value, StoreError> {
        expect_single_row(
            self.query_catalogue(sql, &text_array_parameters(arrays))
                .await?,
        )
    }

    async fn fetch_generated(&mut self, checked: &Checked) -> Result<Value, StoreError> {
        expect_single_row(self.run_query(checked, &[]).await?)
    }

    async fn describe(&mut self, checked: &Checked) -> Result<ResultColumnTypes, StoreError> {
        ReadOnlyConnection::describe_columns(self, checked).await
    }

    async fn plan(&mut self, checked: &Checked) -> Result<Vec<String>, StoreError> {
        // A reader's inspection ends with a plan, and would need a round trip only to commit.
        let request = StatementRequest::for_query_plan_only(checked, &[]);
        let ahead = PrefetchRequests::new([request.clone()], TransactionAfterPrefetch::Commit);
        self.prefetch(ahead).await;
        self.fetch(&request).await
    }
}

fn text_array_parameters(arrays: &[Vec<String>]) -> Vec<SqlParameter> {
    arrays.iter().cloned().map(SqlParameter::Texts).collect()
}
