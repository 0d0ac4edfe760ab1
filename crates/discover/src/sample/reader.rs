//! Fetches what a rule finds missing in the sample. All of `init`'s own reading goes through here, within its limits.

use std::time::Duration;

use mapping::statement::Checked;
use monitor::store_error::StoreError;
use provider::HttpProvider;
use serde_json::Value;
use store::postgres::PgStore;
use store::sql::reading::SqlParameter;

use super::read_catalogue::read_catalogue;
use super::row::Row;
use super::{Missing, Query, Request, Sample, Sampled};

/// A catalogue with 10,000 tables takes a few seconds.
const CATALOGUE_TIMEOUT: Duration = Duration::from_secs(30);

pub const QUERY_TIMEOUT: Duration = Duration::from_secs(8);

/// After this many timeouts the database is left alone, because it is struggling.
const MAX_TIMEOUTS: usize = 5;

pub(crate) struct Reader<'s> {
    pub store: &'s PgStore,
    pub sample: Sample,
    provider: Option<HttpProvider>,
    timeouts: Vec<StoreError>,
}

impl<'s> Reader<'s> {
    /// Reads the catalogue.
    pub async fn open(store: &'s PgStore) -> Result<Self, StoreError> {
        let read = store.run_interactive_read(
            CATALOGUE_TIMEOUT,
            "reading the catalogue",
            async |reading| read_catalogue(reading).await,
        );
        Ok(Self {
            store,
            sample: read.await?,
            provider: None,
            timeouts: Vec::new(),
        })
    }

    /// Lists some of the provider's charges, and lets rules ask it for others.
    pub async fn add_provider(&mut self, provider: HttpProvider) {
        self.sample.charges = super::Charges::list(&provider, self.sample.now).await;
        self.provider = Some(provider);
    }

    /// Runs a rule until the sample has all that it asks for.
    pub async fn infer<T>(&mut self, rule: impl Fn(&Sample) -> Sampled<T>) -> T {
        loop {
            match rule(&self.sample) {
                Ok(result) => return result,
                Err(Missing(requests)) => Box::pin(self.fetch(requests)).await,
            }
        }
    }

    async fn fetch(&mut self, requests: Vec<Request>) {
        for request in requests {
            match request {
                Request::Charge(wanted) => {
                    let provider = self.provider.as_ref();
                    self.sample.charges.fetch(provider, wanted).await;
                }
                Request::Rows(query) if self.sample.answers.contains_key(&query) => {}
                Request::Rows(query) => {
                    let rows = self.read(&query).await;
                    self.sample.answers.insert(query, rows);
                }
            }
        }
    }

    /// A query that the database rejects gives no rows, since it may rest on a wrong guess. After a timeout, its table
    /// is not read again.
    async fn read(&mut self, query: &Query) -> Vec<Row> {
        if self.sample.unread.contains_key(&query.table) {
            return Vec::new();
        }
        let result = match self.timeouts.get(MAX_TIMEOUTS - 1) {
            Some(last) => Err(last.clone()),
            None => run(self.store, query).await,
        };
        let error = match result {
            Ok(rows) => return rows,
            Err(error) => error,
        };
        tracing::info!(%error, table = query.table, "the rows could not be sampled");
        if let StoreError::TimedOut { .. } | StoreError::Unreachable { .. } = error {
            let table = query.table.clone();
            self.sample.unread.insert(table, error.clone());
            self.timeouts.push(error);
        }
        Vec::new()
    }
}

async fn run(store: &PgStore, query: &Query) -> Result<Vec<Row>, StoreError> {
    let parameters = query.parameters.iter().cloned().map(SqlParameter::Texts);
    let parameters: Vec<SqlParameter> = parameters.collect();
    #[expect(
        clippy::disallowed_methods,
        reason = "the statement is made of literals and quoted names, and only reads"
    )]
    let statement = Checked::sampling("a sample of rows", query.sql.clone(), parameters.len());
    let read = store.run_interactive_read(QUERY_TIMEOUT, "sampling rows", async |reading| {
        reading.run_query::<Value>(&statement, &parameters).await
    });
    let documents = read.await?.into_iter();
    Ok(documents
        .filter_map(|document| serde_json::from_value(document).ok())
        .collect())
}
