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

use super::flow::Flow;
use super::options::Job;
use super::records::Records;
use crate::LabError;
use crate::task::Task;

fn routine(job: Job) -> Routine {
    match job {
        Job::Relay => relay::JOB,
        Job::Inbox => inbox::JOB,
        Job::Checkout => checkout::JOB,
        Job::Reconcile => reconcile::JOB,
        Job::Cron => cron::JOB,
    }
}

struct Routine {
    /// The name of the job in the tables.
    name: &'static str,
    /// The pause between two passes.
    every: Duration,
    pass: for<'a> fn(&'a Flow) -> BoxFuture<'a, Result<JobReport, LabError>>,
}

/// What one pass did.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct JobReport {
    /// The number of items that the pass examined.
    pub seen: usize,
    /// How many of them it changed.
    pub changed: usize,
}

impl JobReport {
    /// Builds the report of a pass that changed every row that it examined.
    fn changed(rows: u64) -> Self {
        let rows = usize::try_from(rows).unwrap_or(usize::MAX);
        Self {
            seen: rows,
            changed: rows,
        }
    }
}

/// Runs a service's background jobs, either periodically or one pass at a time. Cheap to clone.
#[derive(Debug, Clone)]
pub struct Jobs {
    flow: Flow,
}

impl Jobs {
    pub(super) fn new(flow: Flow) -> Self {
        Self { flow }
    }

    pub(super) fn records(&self) -> &Records {
        &self.flow.records
    }

    /// Starts the configured jobs. Each runs until its task is dropped.
    pub(super) fn start(&self) -> Vec<Task> {
        self.flow
            .options
            .jobs
            .iter()
            .map(|job| Task::spawn(self.clone().run_periodically(*job)))
            .collect()
    }

    /// Runs one pass of a job, whether or not the job also runs periodically.
    ///
    /// # Errors
    /// Returns database and HTTP errors. Work that the pass has completed is not rolled back.
    pub async fn run(&self, job: Job) -> Result<JobReport, LabError> {
        let (mut flow, job) = (self.flow.clone(), routine(job));
        job.name.clone_into(&mut flow.records.who);
        (job.pass)(&flow).await
    }

    async fn run_periodically(self, job: Job) {
        loop {
            if let Err(error) = self.run(job).await {
                tracing::debug!(?job, %error, "a run of a background job failed");
            }
            tokio::time::sleep(routine(job).every).await;
        }
    }
}
