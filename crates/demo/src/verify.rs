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
use super::cluster::{Cluster, TemporaryDatabase};
use super::service::{DemoPaymentService, ServiceFlawSet};

pub use client_response::ClientResponse;
pub use test_run::ScenarioFixture;

/// Every row of the table that compares the naive service with the correct one, in order.
pub const ALL_SCENARIOS: &[&ComparisonScenario] = &[
    &no_key::SCENARIO,
    &twenty_at_once::SCENARIO,
    &other_payload::SCENARIO,
    &slow_provider::SCENARIO,
    &deleted_record::SCENARIO,
    &two_pods::SCENARIO,
    &killed_pod::SCENARIO,
];

/// The timeout of every wait in a comparison scenario. It is long enough for a slow machine.
const SCENARIO_WAIT_TIMEOUT: Duration = Duration::from_mins(2);

/// One scenario, which is a row of the table that compares the naive service with the correct one.
#[derive(Debug)]
pub struct ComparisonScenario {
    /// The scenario's name in the table that compares the naive service with the correct one.
    pub name: &'static str,
    /// One sentence that describes what the simulated clients do in this scenario.
    pub what: &'static str,
    /// How long a pod waits for the provider.
    pub provider_timeout: Duration,
    /// The expected results for the naive service, or `None` if this scenario is not run against it.
    pub naive: Option<ScenarioExpectation>,
    pub correct: Option<ScenarioExpectation>,
    /// The function that runs the scenario: it sends the clients' requests and returns the observed results.
    pub script: for<'a> fn(
        &'a mut ScenarioFixture,
    ) -> BoxFuture<'a, Result<ScenarioObservations, LabError>>,
}

impl ComparisonScenario {
    /// Returns the expected results of this scenario for the naive or the correct service.
    pub fn expected_results_for_service(
        &self,
        which: NaiveOrCorrectService,
    ) -> Option<&ScenarioExpectation> {
        match which {
            NaiveOrCorrectService::Naive => self.naive.as_ref(),
            NaiveOrCorrectService::Correct => self.correct.as_ref(),
        }
    }
}

/// The deliberate bugs of one payment service, and the results that a scenario is expected to give against it. It is
/// one cell of the table that compares the naive and the correct service.
#[derive(Debug)]
pub struct ScenarioExpectation {
    /// The deliberate bugs of the service that the scenario is run against.
    pub conduct: ServiceFlawSet,
    /// The results that the scenario should observe for this service, in the format of [`ScenarioObservations`].
    pub expected: &'static [&'static str],
}

/// The service that a scenario runs against, which is a column of the comparison table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NaiveOrCorrectService {
    /// The payment service with the flawed idempotency handling that most teams write first.
    Naive,
    /// The payment service that has none of the demo's deliberate bugs.
    Correct,
}

/// What a comparison scenario observed: the responses, database rows and charges, each described in a few words.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ScenarioObservations(pub Vec<String>);

/// The result of running one scenario against one service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ScenarioResult {
    /// The scenario was not run, because it defines no expected result for this service.
    NotInTable,
    AsExpected(ScenarioObservations),
    Differs(ScenarioObservations),
    /// The scenario could not be run to its end.
    NotRun(String),
}

/// The two databases, on one temporary server, on which all comparison scenarios run.
#[derive(Debug)]
pub struct CorrectAndFlawedDatabases {
    /// The database that has the unique index on succeeded payments.
    correct: TemporaryDatabase,
    flawed: TemporaryDatabase,
    runs: AtomicU32,
}

impl CorrectAndFlawedDatabases {
    /// Creates the two databases, one for the correct service and one for the naive service.
    pub async fn create_databases(cluster: &Cluster) -> Result<Self, LabError> {
        let correct = cluster
            .create_database("lab verify, the correct service")
            .await?;
        let flawed = cluster
            .create_database("lab verify, the naive service")
            .await?;
        DemoPaymentService::create_schema(&correct.admin_options(), ServiceFlawSet::CORRECT)
            .await?;
        DemoPaymentService::create_schema(
            &flawed.admin_options(),
            ServiceFlawSet::NAIVE_IDEMPOTENCY,
        )
        .await?;
        Ok(Self {
            correct,
            flawed,
            runs: AtomicU32::new(1),
        })
    }

    pub async fn run_scenario(
        &self,
        row: &ComparisonScenario,
        which: NaiveOrCorrectService,
    ) -> ScenarioResult {
        let Some(side) = row.expected_results_for_service(which) else {
            return ScenarioResult::NotInTable;
        };
        match self
            .run_scenario_without_assertions(row, side.conduct)
            .await
        {
            Ok(seen) if seen.0.iter().eq(side.expected) => ScenarioResult::AsExpected(seen),
            Ok(seen) => ScenarioResult::Differs(seen),
            Err(error) => ScenarioResult::NotRun(error.to_string()),
        }
    }

    /// Runs a scenario against a service with the given flaws, without checking the results.
    pub async fn run_scenario_without_assertions(
        &self,
        row: &ComparisonScenario,
        conduct: ServiceFlawSet,
    ) -> Result<ScenarioObservations, LabError> {
        let database = if conduct == ServiceFlawSet::CORRECT {
            &self.correct
        } else {
            &self.flawed
        };
        let run = self.runs.fetch_add(1, Ordering::Relaxed);
        let mut stand =
            ScenarioFixture::start_service(&database.admin_options(), row, conduct, run).await?;
        (row.script)(&mut stand).await
    }

    /// Checks that the PostgreSQL server still accepts connections.
    pub async fn check_connection(&self) -> Result<(), LabError> {
        Ok(self
            .correct
            .admin_options()
            .connect()
            .await?
            .close()
            .await?)
    }

    /// Removes the databases.
    pub async fn remove_databases(self) -> Result<(), LabError> {
        self.correct.remove().await?;
        Ok(self.flawed.remove().await?)
    }
}
