//! The service's background jobs, one per file.
//!
//! A job runs in passes. A pass may be killed at any point, and its work is still done exactly
//! once. Workers of one job do not collide, because each row is locked with `FOR UPDATE SKIP
//! LOCKED`.

mod checkout;
mod cron;
mod inbox;
mod reconcile;
mod relay;

use std::time::Duration;

use futures_util::future::BoxFuture;

use super::flow::PaymentFlow;
use super::options::BackgroundJob;
use super::records::RecordRepository;
use crate::LabError;
use crate::task::AbortOnDropTask;

fn job_definition(job: BackgroundJob) -> JobDefinition {
    match job {
        BackgroundJob::Relay => relay::OUTBOX_RELAY_JOB,
        BackgroundJob::Inbox => inbox::JOB,
        BackgroundJob::Checkout => checkout::JOB,
        BackgroundJob::Reconcile => reconcile::JOB,
        BackgroundJob::Cron => cron::RECORD_DELETION_JOB,
    }
}

struct JobDefinition {
    /// The name under which the background job appears in the database tables.
    name: &'static str,
    /// The pause between two runs of the background job.
    every: Duration,
    pass: for<'a> fn(&'a PaymentFlow) -> BoxFuture<'a, Result<JobRunSummary, LabError>>,
}

/// The result of one run of a background job.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct JobRunSummary {
    /// The number of rows or events that this run of the job examined.
    pub seen: usize,
    /// The number of rows or events that this run of the job changed.
    pub changed: usize,
}

impl JobRunSummary {
    /// Builds the summary of a job run that changed every row that it examined.
    fn from_changed_row_count(rows: u64) -> Self {
        let rows = usize::try_from(rows).unwrap_or(usize::MAX);
        Self {
            seen: rows,
            changed: rows,
        }
    }
}

/// Runs a service's background jobs, either periodically or one pass at a time. Cheap to clone.
#[derive(Debug, Clone)]
pub struct BackgroundJobRunner {
    flow: PaymentFlow,
}

impl BackgroundJobRunner {
    pub(super) fn new(flow: PaymentFlow) -> Self {
        Self { flow }
    }

    pub(super) fn idempotency_record_repository(&self) -> &RecordRepository {
        &self.flow.records
    }

    /// Starts the configured jobs. Each runs until its task is dropped.
    pub(super) fn start(&self) -> Vec<(BackgroundJob, AbortOnDropTask)> {
        self.flow
            .options
            .jobs
            .iter()
            .map(|job| {
                (
                    *job,
                    AbortOnDropTask::spawn(self.clone().run_periodically(*job)),
                )
            })
            .collect()
    }

    /// Runs one pass of a job, whether or not the job also runs periodically.
    ///
    /// # Errors
    /// Returns database and HTTP errors. Work that the pass has completed is not rolled back.
    pub async fn run_once(&self, job: BackgroundJob) -> Result<JobRunSummary, LabError> {
        let (mut flow, job) = (self.flow.clone(), job_definition(job));
        job.name.clone_into(&mut flow.records.who);
        (job.pass)(&flow).await
    }

    async fn run_periodically(self, job: BackgroundJob) {
        loop {
            if let Err(error) = self.run_once(job).await {
                tracing::debug!(?job, %error, "a run of a background job failed");
            }
            tokio::time::sleep(job_definition(job).every).await;
        }
    }
}
