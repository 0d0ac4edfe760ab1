//! The first stage: everything that was read from the database and from the provider.
//!
//! A [`Sample`] does no IO. A rule that needs rows or charges which it lacks gets [`Missing`], and hands that on with
//! `?`. The [`reader`] then fetches them, and runs the rule again. So nothing is read twice, and the rules are pure.

pub(crate) mod catalogue;
pub(crate) mod charges;
pub(crate) mod place;
pub(crate) mod queries;
pub(crate) mod read_catalogue;
pub(crate) mod reader;
pub(crate) mod row;

use std::collections::{BTreeMap, HashMap};

use catalogue::Table;
use charges::{ChargeRequest, Charges};
use monitor::store_error::StoreError;
use payments::time::Instant;
use row::Row;

#[derive(Debug, Default)]
pub(crate) struct Sample {
    pub database: String,
    /// The database user that read it.
    pub user: String,
    /// The database's time at the first reading.
    pub now: Instant,
    /// The number of tables and views that the user may read.
    pub table_count: usize,
    /// The tables that were inspected in detail.
    pub tables: Vec<Table>,
    pub charges: Charges,
    /// The tables that the database did not read in time. Their missing rows prove nothing.
    pub unread: BTreeMap<String, StoreError>,
    answers: HashMap<Query, Vec<Row>>,
}

/// A statement that reads one table, and gives a JSON object for each row of its result.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub(crate) struct Query {
    table: String,
    sql: String,
    /// Every parameter is an array of texts.
    parameters: Vec<Vec<String>>,
}

#[derive(Debug)]
enum Request {
    Rows(Query),
    Charge(ChargeRequest),
}

/// What has to be read before a rule can give its result.
#[derive(Debug)]
pub(crate) struct Missing(Vec<Request>);

pub(crate) type Sampled<T> = Result<T, Missing>;

impl Missing {
    /// Collects results like `collect`, but asks for everything that is missing at once.
    pub fn gather<T>(results: impl IntoIterator<Item = Sampled<T>>) -> Sampled<Vec<T>> {
        let mut values = Vec::new();
        let mut requests = Vec::new();
        for result in results {
            match result {
                Ok(value) => values.push(value),
                Err(Self(more)) => requests.extend(more),
            }
        }
        if requests.is_empty() {
            return Ok(values);
        }
        Err(Self(requests))
    }
}

impl Sample {
    /// `name` is the table's name with its schema, as SQL needs it.
    pub fn table(&self, name: &str) -> Option<&Table> {
        self.tables.iter().find(|table| table.written == name)
    }

    pub fn is_unread(&self, table: &Table) -> bool {
        self.unread.contains_key(&table.written)
    }

    /// A query that has failed has no rows.
    fn rows_of(&self, query: Query) -> Sampled<&[Row]> {
        match self.answers.get(&query) {
            Some(rows) => Ok(rows),
            None => Err(Missing(vec![Request::Rows(query)])),
        }
    }
}
