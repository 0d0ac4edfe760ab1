//! The service's name and behaviour settings.

use std::sync::Arc;
use std::time::Duration;

use sqlx::postgres::{PgConnectOptions, PgPoolOptions};

use super::flaw::{Flaw, ServiceBehaviour};
use super::flow::Flow;
use super::gateway::Gateway;
use super::meeting::RaceBarriers;
use super::records::Records;
use super::stall::Stalls;
use crate::{LabError, policy};
use payments::policy::{Policy, ProviderTerms};
use payments::time::Seconds;

/// The name of the demo's provider in every table.
pub const PROVIDER: &str = "labpay";

/// Whether stuck records are recovered without a person.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Recoverer {
    /// The recoverer checks expired leases every five seconds, and serves retry requests.
    On,
    /// The periodic pass is turned off, and `service_events` records by whom and why. Retry
    /// requests are still served.
    Off {
        /// The reason that is recorded in `service_events`.
        why: &'static str,
    },
    /// The recoverer is not running, so no retry request is served.
    Down {
        /// The reason that is recorded in `service_events`.
        why: &'static str,
    },
}

/// How a service behaves.
#[derive(Debug, Clone)]
pub struct ServiceOptions {
    /// How many pods, named `pod-a`, `pod-b` …
    pub pods: usize,
    /// The duration of a lease. It is always longer than the provider timeout.
    pub lease: Duration,
    /// How long a pod waits for the provider.
    pub provider_timeout: Duration,
    /// Whether stuck records are recovered without a person.
    pub recoverer: Recoverer,
    /// The number of recoverer tasks that share the periodic pass over expired leases.
    pub recovery_workers: usize,
    /// The recoverer's connection options, or `None` to use those of the pods.
    pub recoverer_as: Option<PgConnectOptions>,
    /// The policy that the recoverer follows.
    pub policy: Policy,
    /// The provider's guarantees.
    pub terms: ProviderTerms,
    /// Connections of each pod, all opened at the start.
    pub connections: u32,
    /// The background jobs that run periodically.
    pub jobs: Vec<Job>,
    /// Base URL of the carrier; without one no checkout ever ships.
    pub carrier: Option<String>,
    /// The service's flaws, if any.
    pub conduct: ServiceBehaviour,
    /// The barriers that make concurrent requests race in a flawed service.
    pub meetings: RaceBarriers,
    /// The points at which workers can be made to hang.
    pub stalls: Stalls,
}

impl Default for ServiceOptions {
    fn default() -> Self {
        Self {
            pods: 2,
            lease: Duration::from_secs(10),
            provider_timeout: Duration::from_secs(2),
            recoverer: Recoverer::On,
            recovery_workers: 1,
            recoverer_as: None,
            policy: policy::policy(),
            terms: policy::terms(),
            connections: 8,
            jobs: vec![Job::Relay, Job::Cron],
            carrier: None,
            conduct: ServiceBehaviour::CORRECT,
            meetings: RaceBarriers::default(),
            stalls: Stalls::default(),
        }
    }
}

impl ServiceOptions {
    /// Turns the recoverer off if the service's flaws rule out taking over records.
    pub(super) fn disable_unsupported_recoverer(mut self) -> Self {
        if !self.conduct.recovers() {
            self.recoverer = Recoverer::Down {
                why: "this service has no recoverer",
            };
        }
        self
    }
}

/// A background job of the service.
#[derive(Debug, Clone, Copy)]
pub enum Job {
    /// Publishes the outbox.
    Relay,
    /// Applies the webhooks that could not be applied when they came.
    Inbox,
    /// Advances checkouts, and rolls back those that fail before their pivot.
    Checkout,
    /// Imports the provider's settlement reports.
    Reconcile,
    /// Deletes records if a flaw requires it. The correct service deletes none.
    Cron,
}

/// What every worker of a service is started with: a pod, the jobs, the recoverer.
#[derive(Debug, Clone)]
pub(super) struct Setup {
    pub(super) database: PgConnectOptions,
    /// The provider's base URL.
    pub(super) provider: String,
    pub(super) options: Arc<ServiceOptions>,
}

impl Setup {
    /// Connects the worker `who` to the database and the provider.
    pub(super) async fn worker(&self, who: &str, pool: PgPoolOptions) -> Result<Flow, LabError> {
        let options = &self.options;
        let (timeout, margin) = (options.provider_timeout, options.policy.key_margin.0);
        let lease = if options.conduct.has(Flaw::ShortLease) {
            timeout / 2
        } else {
            options.lease
        };
        let records = Records {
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
        Ok(Flow {
            records,
            gateway: Gateway::new(&self.provider, who, timeout)?,
            options: Arc::clone(options),
        })
    }
}
