//! The service's name and behaviour settings.

use std::sync::Arc;
use std::time::Duration;

use sqlx::postgres::{PgConnectOptions, PgPoolOptions};

use super::flaw::{ServiceFlaw, ServiceFlawSet};
use super::flow::PaymentFlow;
use super::gateway::ProviderGateway;
use super::meeting::RaceBarriers;
use super::records::RecordRepository;
use super::stall::HangInjector;
use crate::{LabError, policy};
use payments::policy::{Policy, ProviderGuarantees};
use payments::time::Seconds;

/// The name of the demo's provider in every table.
pub const DEMO_PROVIDER_NAME: &str = "labpay";

/// Whether the service recovers stuck payments automatically.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecoveryWorkerMode {
    /// The recovery worker checks expired leases every five seconds, and serves operators' retry requests.
    On,
    /// The recovery worker's periodic pass is turned off, and `service_events` records by whom and why. Operators'
    /// retry requests are still served.
    Off {
        /// The reason that is recorded in `service_events`.
        why: &'static str,
    },
    /// The recovery worker is not running, so no retry request is served.
    Down {
        /// The reason why the recovery worker is not running, as it is recorded in the `service_events` table.
        why: &'static str,
    },
}

/// The configuration of the demo's payment service.
#[derive(Debug, Clone)]
pub struct ServiceOptions {
    /// The number of pods, which are named `pod-a`, `pod-b` and so on.
    pub pods: usize,
    /// The duration of a worker's lease on an idempotency record. It is always longer than the provider timeout.
    pub lease: Duration,
    /// How long a pod waits for the provider.
    pub provider_timeout: Duration,
    /// Whether the service recovers stuck payments automatically.
    pub recoverer: RecoveryWorkerMode,
    /// The number of recoverer tasks that share the periodic pass over expired leases.
    pub recovery_workers: usize,
    /// The database connection options of the recovery worker, or `None` to use those of the service's pods.
    pub recoverer_as: Option<PgConnectOptions>,
    /// The recovery policy that the service's recovery worker follows.
    pub policy: Policy,
    /// The provider's guarantees, such as how long it keeps idempotency keys.
    pub terms: ProviderGuarantees,
    /// The number of database connections of each pod, which are all opened at startup.
    pub connections: u32,
    /// The background jobs that run periodically.
    pub jobs: Vec<BackgroundJob>,
    /// The base URL of the shipping carrier. Without one, no checkout ever ships.
    pub carrier: Option<String>,
    /// The service's deliberate bugs, if any.
    pub conduct: ServiceFlawSet,
    /// The barriers that make concurrent requests race in a flawed service.
    pub meetings: RaceBarriers,
    /// The points at which workers can be made to hang.
    pub stalls: HangInjector,
}

impl Default for ServiceOptions {
    fn default() -> Self {
        Self {
            pods: 2,
            lease: Duration::from_secs(10),
            provider_timeout: Duration::from_secs(2),
            recoverer: RecoveryWorkerMode::On,
            recovery_workers: 1,
            recoverer_as: None,
            policy: policy::demo_recovery_policy(),
            terms: policy::demo_provider_guarantees(),
            connections: 8,
            jobs: vec![BackgroundJob::Relay, BackgroundJob::Cron],
            carrier: None,
            conduct: ServiceFlawSet::CORRECT,
            meetings: RaceBarriers::default(),
            stalls: HangInjector::default(),
        }
    }
}

impl ServiceOptions {
    /// Turns the recovery worker off if the service's deliberate bugs rule out taking over idempotency records.
    pub(super) fn disable_recovery_if_unsupported(mut self) -> Self {
        if !self.conduct.can_recover_stuck_records() {
            self.recoverer = RecoveryWorkerMode::Down {
                why: "this service has no recoverer",
            };
        }
        self
    }
}

/// A background job of the service.
#[derive(Debug, Clone, Copy)]
pub enum BackgroundJob {
    /// The job that publishes the events in the outbox table.
    Relay,
    /// Applies the webhooks that could not be applied when they came.
    Inbox,
    /// The job that advances checkout sagas, and rolls back those that fail before the payment is captured.
    Checkout,
    /// Imports the provider's settlement reports.
    Reconcile,
    /// The cleanup job, which deletes idempotency records only when one of the demo's deliberate bugs calls for that.
    /// The correct service deletes none.
    Cron,
}

/// The configuration with which every worker of the service is started: each pod, the background jobs and the recovery
/// worker.
#[derive(Debug, Clone)]
pub(super) struct ServiceWorkerConfig {
    pub(super) database: PgConnectOptions,
    /// The provider's base URL.
    pub(super) provider: String,
    pub(super) options: Arc<ServiceOptions>,
}

impl ServiceWorkerConfig {
    /// Connects the worker `who` to the database and the provider.
    pub(super) async fn connect_worker(
        &self,
        who: &str,
        pool: PgPoolOptions,
    ) -> Result<PaymentFlow, LabError> {
        let options = &self.options;
        let (timeout, margin) = (options.provider_timeout, options.policy.key_margin.0);
        let lease = if options.conduct.has_flaw(ServiceFlaw::ShortLease) {
            timeout / 2
        } else {
            options.lease
        };
        let records = RecordRepository {
            pool: pool
                .connect_with(self.database.clone().application_name(who))
                .await?,
            who: who.to_owned(),
            lease_seconds: lease.as_secs_f64(),
            timeout_ms: i32::try_from(timeout.as_millis()).unwrap_or(i32::MAX),
            conduct: options.conduct,
            key_life: options
                .terms
                .key_retention
                .map(|kept| Seconds(kept.0.saturating_sub(margin))),
        };
        Ok(PaymentFlow {
            records,
            gateway: ProviderGateway::new(&self.provider, who, timeout)?,
            options: Arc::clone(options),
        })
    }
}
