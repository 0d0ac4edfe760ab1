//! The service's name and behaviour settings.

use std::sync::Arc;
use std::time::Duration;

use sqlx::postgres::{PgConnectOptions, PgPoolOptions};

use super::flaw::{Flaw, ServiceBehaviour};
use super::flow::Flow;
use super::gateway::Gateway;
use super::meeting::Meetings;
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
    /// Its own sweep is switched off, and `service_events` says by whom and why. Hand backs are served.
    Off {
        /// Why, in the words of who did it.
        why: &'static str,
    },
    /// The recoverer is not running, so no retry request is served.
    Down {
        /// Why, in the words of who noticed.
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
    /// How many sweepers the recoverer has. They share the work.
    pub sweepers: usize,
    /// How the recoverer logs in; `None`: as the pods do.
    pub recoverer_as: Option<PgConnectOptions>,
    /// What the recoverer goes by.
    pub policy: Policy,
    /// What the provider promises.
    pub terms: ProviderTerms,
    /// Connections of each pod, all opened at the start.
    pub connections: u32,
    /// What runs by itself beside the pods.
    pub jobs: Vec<Job>,
    /// Base URL of the carrier; without one no checkout ever ships.
    pub carrier: Option<String>,
    /// Correct, or with flaws.
    pub conduct: ServiceBehaviour,
    /// Where a flawed service lets requests meet.
    pub meetings: Meetings,
    /// Where workers can be told to hang.
    pub stalls: Stalls,
}

impl Default for ServiceOptions {
    fn default() -> Self {
        Self {
            pods: 2,
            lease: Duration::from_secs(10),
            provider_timeout: Duration::from_secs(2),
            recoverer: Recoverer::On,
            sweepers: 1,
            recoverer_as: None,
            policy: policy::policy(),
            terms: policy::terms(),
            connections: 8,
            jobs: vec![Job::Relay, Job::Cron],
            carrier: None,
            conduct: ServiceBehaviour::CORRECT,
            meetings: Meetings::default(),
            stalls: Stalls::default(),
        }
    }
}

impl ServiceOptions {
    /// A conduct that takes nothing over has no recoverer either.
    pub(super) fn without_what_it_lacks(mut self) -> Self {
        if !self.conduct.recovers() {
            self.recoverer = Recoverer::Down {
                why: "this service has no recoverer",
            };
        }
        self
    }
}

/// What a service does beside answering requests.
#[derive(Debug, Clone, Copy)]
pub enum Job {
    /// Publishes the outbox.
    Relay,
    /// Applies the webhooks that could not be applied when they came.
    Inbox,
    /// Moves checkouts forward, and before their pivot back.
    Checkout,
    /// Imports the provider's settlement reports.
    Reconcile,
    /// Removes records, where a flaw says so. The correct service never does.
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
