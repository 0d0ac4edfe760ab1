//! Runs the same clients against a naive service and a correct one, and reports the results as a
//! table.
//!
//! Each row is one script in its own file, and its two columns differ only in the service. Nothing
//! depends on timing: the script holds and releases charges, synchronises racing requests and
//! expires leases. Charges are counted at the provider.

mod client_response;
mod deleted_record;
mod killed_pod;
mod no_key;
mod other_payload;
mod slow_provider;
mod test_run;
mod twenty_at_once;
mod two_pods;

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use futures_util::future::BoxFuture;
use sqlx::{ConnectOptions, Connection};

use super::LabError;
use super::cluster::{Cluster, LabDatabase};
use super::service::{Service, ServiceBehaviour};

pub use client_response::ClientResponse;
pub use test_run::TestRun;

/// Every row, in the table's order.
pub const ALL: &[&Row] = &[
    &no_key::ROW,
    &twenty_at_once::ROW,
    &other_payload::ROW,
    &slow_provider::ROW,
    &deleted_record::ROW,
    &two_pods::ROW,
    &killed_pod::ROW,
];

/// The timeout of every wait in a script. It is long enough for a slow machine.
const LIMIT: Duration = Duration::from_mins(2);

/// One row of the table.
#[derive(Debug)]
pub struct Row {
    /// The name in the table.
    pub name: &'static str,
    /// What the clients do, in a sentence.
    pub what: &'static str,
    /// How long a pod waits for the provider.
    pub provider_timeout: Duration,
    /// The naive column; `None` where the table has none.
    pub naive: Option<Side>,
    pub correct: Option<Side>,
    /// Sends the clients' requests and returns the observed results.
    pub script: for<'a> fn(&'a mut TestRun) -> BoxFuture<'a, Result<Observations, LabError>>,
}

impl Row {
    /// Returns this row's cell in the given column.
    pub fn side(&self, which: Which) -> Option<&Side> {
        match which {
            Which::Naive => self.naive.as_ref(),
            Which::Correct => self.correct.as_ref(),
        }
    }
}

/// One cell of the table.
#[derive(Debug)]
pub struct Side {
    /// The service it is run against.
    pub conduct: ServiceBehaviour,
    /// The expected results, in the format of [`Observations`].
    pub expected: &'static [&'static str],
}

/// A column of the table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Which {
    /// The service most teams write first.
    Naive,
    /// The service without flaws.
    Correct,
}

/// The result of a script: answers, rows and charges, each in a few words.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Observations(pub Vec<String>);

/// The result of running one cell.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Ended {
    /// The table has no such cell.
    NotInTable,
    AsExpected(Observations),
    Differs(Observations),
    /// The script could not be run to its end.
    NotRun(String),
}

/// Two databases on one temporary server, on which all rows run.
#[derive(Debug)]
pub struct TestServer {
    /// The database that has the unique index on succeeded payments.
    correct: LabDatabase,
    flawed: LabDatabase,
    runs: AtomicU32,
}

impl TestServer {
    /// Makes the databases.
    pub async fn open(cluster: &Cluster) -> Result<Self, LabError> {
        let correct = cluster
            .create_database("lab verify, the correct service")
            .await?;
        let flawed = cluster
            .create_database("lab verify, the naive service")
            .await?;
        Service::create_schema(&correct.admin_options(), ServiceBehaviour::CORRECT).await?;
        Service::create_schema(&flawed.admin_options(), ServiceBehaviour::NAIVE).await?;
        Ok(Self {
            correct,
            flawed,
            runs: AtomicU32::new(1),
        })
    }

    pub async fn run(&self, row: &Row, which: Which) -> Ended {
        let Some(side) = row.side(which) else {
            return Ended::NotInTable;
        };
        match self.see(row, side.conduct).await {
            Ok(seen) if seen.0.iter().eq(side.expected) => Ended::AsExpected(seen),
            Ok(seen) => Ended::Differs(seen),
            Err(error) => Ended::NotRun(error.to_string()),
        }
    }

    /// Runs a row's script against a service with the given flaws, without checking the results.
    pub async fn see(
        &self,
        row: &Row,
        conduct: ServiceBehaviour,
    ) -> Result<Observations, LabError> {
        let database = if conduct == ServiceBehaviour::CORRECT {
            &self.correct
        } else {
            &self.flawed
        };
        let run = self.runs.fetch_add(1, Ordering::Relaxed);
        let mut stand = TestRun::open(&database.admin_options(), row, conduct, run).await?;
        (row.script)(&mut stand).await
    }

    /// Whether the server still answers.
    pub async fn reach(&self) -> Result<(), LabError> {
        Ok(self
            .correct
            .admin_options()
            .connect()
            .await?
            .close()
            .await?)
    }

    /// Removes the databases.
    pub async fn close(self) -> Result<(), LabError> {
        self.correct.remove().await?;
        Ok(self.flawed.remove().await?)
    }
}
