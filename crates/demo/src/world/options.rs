//! The options of a demo.

use std::time::Duration;

use crate::cluster::ClusterOptions;
use crate::incident::Incident;
use crate::provider::ProviderFeatures;
use crate::system::OptionalDemoFeature;
use crate::traffic::TrafficRate;

/// The environment name of the demo's databases. Confirmation phrases begin with it.
pub const DEMO_ENVIRONMENT_NAME: &str = "demo";
/// The environment kind of the demo's databases.
pub const ENVIRONMENT_KIND: &str = "demo";

/// What becomes of an incident's fault once the incident is set up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Aftermath {
    FaultStays,
    /// Other teams do their part, so that an operator can close the incident.
    FaultIsFixed,
}

/// What the shop has sold before the demo starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Past {
    Nothing,
    QuietHour,
}

/// Whether an incident is watched as it happens.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Pace {
    RealTime,
    /// The incident is played at once and moved into the past, so that nobody waits for its leases to expire.
    AlreadyHappened,
}

/// The options for starting a demo.
#[derive(Debug, Clone)]
pub struct DemoEnvironmentOptions {
    /// The incident to produce, or `None` for an ordinary day.
    pub incident: Option<&'static Incident>,
    pub aftermath: Aftermath,
    /// The random seed. The same seed produces the same incident.
    pub seed: u64,
    /// The number of pods. An incident needs two.
    pub pods: usize,
    pub traffic: TrafficRate,
    pub past: Past,
    pub pace: Pace,
    /// The provider's features. The service is configured to match them.
    pub provider: ProviderFeatures,
    /// The optional demo features to run, such as webhooks and checkouts. An incident adds those that it needs.
    pub systems: Vec<OptionalDemoFeature>,
    /// The delay before the simulated incident begins.
    pub calm: Duration,
    /// The duration of a worker's lease. An idempotency record can only count as stuck after its lease has expired.
    pub lease: Duration,
    /// How long a pod waits for the provider.
    pub provider_timeout: Duration,
    pub cluster: ClusterOptions,
}

impl DemoEnvironmentOptions {
    /// Returns the options that `unstuck demo` uses: environment variables choose the PostgreSQL server, and simulated
    /// traffic is on. The first two demos open on their incidents, and the others start after a short delay.
    pub fn for_demo_command(incident: &'static Incident) -> Self {
        let busy = Self {
            incident: Some(incident),
            cluster: ClusterOptions::from_env(),
            ..Self::default()
        };
        let quiet = Self {
            traffic: TrafficRate::Quiet,
            past: Past::QuietHour,
            ..busy.clone()
        };
        match incident.name {
            "pod-crash" | "oom-kill" => Self {
                pace: Pace::AlreadyHappened,
                calm: Duration::ZERO,
                ..quiet
            },
            "calm" => quiet,
            _ => busy,
        }
    }

    /// Returns the options of a drill. Its traffic is light, so that a fault adds few payments to the scripted ones.
    pub fn for_drill(incident: &'static Incident) -> Self {
        let demo = Self::for_demo_command(incident);
        Self {
            aftermath: Aftermath::FaultIsFixed,
            traffic: match demo.traffic {
                TrafficRate::PerSecond(_) => TrafficRate::PerSecond(2),
                lighter @ (TrafficRate::Off | TrafficRate::Quiet) => lighter,
            },
            // This service would delete the keys of the whole hour, and bury the lesson under them.
            past: if incident.name == "key-expired" {
                Past::Nothing
            } else {
                Past::QuietHour
            },
            ..demo
        }
    }

    /// The options for a test: the incident starts at once, without other traffic.
    pub fn without_traffic(incident: Option<&'static Incident>) -> Self {
        Self {
            incident,
            traffic: TrafficRate::Off,
            calm: Duration::ZERO,
            ..Self::default()
        }
    }
}

impl Default for DemoEnvironmentOptions {
    fn default() -> Self {
        Self {
            incident: None,
            aftermath: Aftermath::FaultStays,
            seed: 7,
            pods: 2,
            traffic: TrafficRate::PerSecond(6),
            past: Past::Nothing,
            pace: Pace::RealTime,
            provider: ProviderFeatures::default(),
            systems: Vec::new(),
            calm: Duration::from_secs(2),
            lease: Duration::from_secs(10),
            provider_timeout: Duration::from_secs(2),
            cluster: ClusterOptions::default(),
        }
    }
}
