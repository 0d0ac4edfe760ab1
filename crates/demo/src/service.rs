//! The demo's payment service: several pods with one database and one provider. It is correct
//! unless flaws are turned on.
//!
//! It owns the rows of the reference schema, and stays idempotent through the unique constraint,
//! the lease and the attempt counter. A pod can be killed in the middle of a request, which leaves
//! a stuck record for the console.

mod answer;
mod api;
mod checkout;
mod columns;
mod flaw;
mod flow;
mod gateway;
mod job;
mod meeting;
mod naive;
mod options;
mod pod;
mod records;
mod recover;
mod recoverer;
mod repair;
mod request;
mod schema;
mod stall;
mod webhook;

use std::sync::Arc;

use sqlx::postgres::{PgConnectOptions, PgPoolOptions};
use sqlx::{ConnectOptions, Connection};

use super::cluster::TemporaryDatabase;
use super::task::AbortOnDropTask;
use super::{LabError, sql};
use options::ServiceWorkerConfig;
use payments::ids::RecordId;
use recoverer::RecoveryWorker;

pub use flaw::{ServiceFlaw, ServiceFlawSet};
pub use job::{BackgroundJobRunner, JobRunSummary};
pub use meeting::RaceBarriers;
pub use options::{BackgroundJob, DEMO_PROVIDER_NAME, RecoveryWorkerMode, ServiceOptions};
pub use pod::Pod;
pub use recoverer::RecoveryAttemptResult;
pub use stall::{HangInjector, InjectedHangPoint};

/// The privileges that the recovery worker's database login gets on the service's tables.
const RECOVERY_WORKER_GRANTS_SQL: [&str; 3] = [
    "GRANT SELECT ON idempotency_keys, payments, payment_attempts, provider_calls, api_requests, sweep_turns",
    "GRANT UPDATE ON idempotency_keys, payments, payment_attempts, provider_calls, sweep_turns",
    "GRANT INSERT ON payment_attempts, provider_calls, payment_transitions, outbox, service_events, sweep_turns",
];

#[derive(Debug)]
pub struct DemoPaymentService {
    pods: Vec<Pod>,
    recoverer: RecoveryWorker,
    recovering: Vec<AbortOnDropTask>,
    jobs: BackgroundJobRunner,
    running: Vec<(BackgroundJob, AbortOnDropTask)>,
    stalls: HangInjector,
}

impl DemoPaymentService {
    /// Creates the tables and indexes of the reference schema. Only the correct service gets the
    /// unique index that refuses a second succeeded payment for an order.
    ///
    /// # Errors
    /// Returns the server's error, for instance if the tables already exist.
    pub async fn create_schema(
        database: &PgConnectOptions,
        conduct: ServiceFlawSet,
    ) -> Result<(), LabError> {
        let mut connection = database.connect().await?;
        schema::create_tables_and_indexes(&mut connection, conduct).await?;
        Ok(connection.close().await?)
    }

    /// Creates the recoverer's login, with the role `unstuck_recoverer` and the privileges that it
    /// needs on the service's tables. Schema `unstuck` must be installed.
    pub async fn create_recovery_worker_login(
        database: &mut TemporaryDatabase,
    ) -> Result<PgConnectOptions, LabError> {
        let login = database
            .create_login("recoverer", &["unstuck_recoverer"])
            .await?;
        let mut connection = database.admin_options().connect().await?;
        let role = sql::quote_identifier(&login.name);
        let rights = RECOVERY_WORKER_GRANTS_SQL.map(|right| format!("{right} TO {role};"));
        sql::execute_script(&mut connection, &rights.concat()).await?;
        connection.close().await?;
        Ok(database.login_options(&login))
    }

    /// Starts the demo service's pods, its recovery worker and its background jobs. `provider` is the base URL of the
    /// payment provider.
    pub async fn start(
        database: &PgConnectOptions,
        provider: &str,
        options: &ServiceOptions,
    ) -> Result<Self, LabError> {
        let stalls = options.stalls.clone();
        let options = Arc::new(options.clone().disable_recovery_if_unsupported());
        let setup = ServiceWorkerConfig {
            database: database.clone(),
            provider: provider.to_owned(),
            options,
        };
        let mut pods = Vec::new();
        for letter in ('a'..='z').take(setup.options.pods) {
            // Boxed: it is large, and part of every caller's future.
            pods.push(Box::pin(Pod::start(format!("pod-{letter}"), setup.clone())).await?);
        }
        let recoverer = Box::pin(RecoveryWorker::start(&setup)).await?;
        let recovering = recoverer.spawn_tasks();
        let jobs = BackgroundJobRunner::new(
            setup
                .connect_worker("payment-jobs", PgPoolOptions::new().max_connections(8))
                .await?,
        );
        let running = jobs.start();
        Ok(Self {
            pods,
            recoverer,
            recovering,
            jobs,
            running,
            stalls,
        })
    }

    /// Base URLs of the pods, in order of their names.
    pub(crate) fn pod_urls(&self) -> Vec<String> {
        self.pods.iter().map(Pod::url).collect()
    }

    /// Returns the webhook URL of each pod.
    pub fn webhook_urls(&self) -> Vec<String> {
        self.pods
            .iter()
            .map(|pod| format!("{}/webhooks/{DEMO_PROVIDER_NAME}", pod.url()))
            .collect()
    }

    /// Returns the pod at index `nth`.
    pub fn pod(&self, nth: usize) -> Option<&Pod> {
        self.pods.get(nth)
    }

    /// Kills a pod without a shutdown, like an out-of-memory kill. Its requests in progress are
    /// lost.
    pub fn kill_pod(&mut self, nth: usize) {
        if let Some(pod) = self.pods.get_mut(nth) {
            pod.kill();
        }
    }

    /// Starts a killed pod again at its old address.
    pub async fn restart_pod(&mut self, nth: usize) -> Result<(), LabError> {
        match self.pods.get_mut(nth) {
            Some(pod) => pod.start_or_restart().await,
            None => Ok(()),
        }
    }

    /// Gives one pod after the other a release that has no flaws.
    pub(crate) async fn roll_back(&mut self) -> Result<(), LabError> {
        for pod in &mut self.pods {
            pod.restart_without_flaws().await?;
        }
        Ok(())
    }

    /// Kills the recovery worker without a shutdown. Its leases stay in place until they expire.
    pub fn kill_recovery_worker(&mut self) {
        self.recovering.clear();
    }

    /// Restarts the recovery worker with empty in-memory state.
    pub fn restart_recovery_worker(&mut self) {
        self.recovering = self.recoverer.spawn_tasks();
    }

    /// Restarts the recovery worker for operators' retry requests only, even if it was configured to be down.
    pub(crate) fn serve_retry_requests(&mut self) {
        let serving = self.recoverer.clone().serve_retry_requests();
        self.recovering = vec![AbortOnDropTask::spawn(serving)];
    }

    /// Stops the job that deletes idempotency records.
    pub(crate) fn stop_cron_job(&mut self) {
        self.running
            .retain(|(job, _)| !matches!(job, BackgroundJob::Cron));
    }

    /// Runs the recovery worker on one idempotency record now, even if its periodic pass is turned off.
    pub async fn recover_idempotency_record(
        &self,
        id: &RecordId,
    ) -> Result<RecoveryAttemptResult, LabError> {
        Ok(self.recoverer.recover(id).await?)
    }

    /// Returns the handle that makes pods, jobs and the recoverer hang at chosen points.
    pub fn hang_injection_handle(&self) -> HangInjector {
        self.stalls.clone()
    }

    /// Returns the handle that runs single passes of the background jobs.
    pub fn background_jobs(&self) -> BackgroundJobRunner {
        self.jobs.clone()
    }

    /// Records a service event. `kind` is `deploy`, `sweeper`, `recoverer` or `config`.
    pub async fn log_event(&self, kind: &str, what: &str, who: &str) -> Result<(), LabError> {
        Ok(self
            .jobs
            .idempotency_record_repository()
            .event(kind, what, who, None)
            .await?)
    }
}
