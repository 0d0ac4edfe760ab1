//! The optional systems of a demo besides payments, and the services that each needs.

use sqlx::postgres::PgConnectOptions;
use sqlx::{ConnectOptions, Connection};

use super::LabError;
use super::carrier::{Carrier, CarrierControl};
use super::provider::{ProviderFeatures, Settles};
use super::service::{Job, ServiceOptions};

/// The only product in the demo's warehouse.
pub(super) const SKU: &str = "tea";
const STOCK: i32 = 1_000_000;
/// The interval at which the demo's provider closes a settlement report.
const SETTLES: std::time::Duration = std::time::Duration::from_secs(20);

/// An optional part of the demo. Each uses the real database and real HTTP requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum System {
    /// The provider sends signed webhooks, and an inbox applies each event once.
    Webhooks,
    /// Checkout sagas that reserve, capture and ship. Part of the background traffic uses them.
    Checkouts,
    /// The provider issues settlement reports, and the service reconciles against them.
    Settlement,
}

impl System {
    pub const ALL: [System; 3] = [System::Webhooks, System::Checkouts, System::Settlement];

    /// The job that does its work.
    fn job(self) -> Job {
        match self {
            Self::Webhooks => Job::Inbox,
            Self::Checkouts => Job::Checkout,
            Self::Settlement => Job::Reconcile,
        }
    }
}

/// The enabled systems and the external services that they need. Dropping it stops those services.
#[derive(Debug)]
pub(super) struct OptionalSystems {
    systems: Vec<System>,
    carrier: Option<Carrier>,
}

impl OptionalSystems {
    pub(super) async fn start(
        database: &PgConnectOptions,
        systems: Vec<System>,
    ) -> Result<Self, LabError> {
        let mut carrier = None;
        if systems.contains(&System::Checkouts) {
            carrier = Some(Carrier::start().await?);
            let mut connection = database.connect().await?;
            let stock = sqlx::query("INSERT INTO stock (sku, free) VALUES ($1, $2)");
            stock.bind(SKU).bind(STOCK).execute(&mut connection).await?;
            connection.close().await?;
        }
        Ok(Self { systems, carrier })
    }

    pub(super) fn has(&self, system: System) -> bool {
        self.systems.contains(&system)
    }

    /// Adjusts the provider's features to what the enabled systems need.
    pub(super) fn habits(&self, kind: ProviderFeatures) -> ProviderFeatures {
        let settles = if self.has(System::Settlement) {
            Settles::Every(SETTLES)
        } else {
            kind.settles
        };
        ProviderFeatures { settles, ..kind }
    }

    /// Adds the enabled systems' jobs and the carrier's URL to the service's options.
    pub(super) fn served_by(&self, mut options: ServiceOptions) -> ServiceOptions {
        options
            .jobs
            .extend(self.systems.iter().map(|system| system.job()));
        options.carrier = self.carrier.as_ref().map(Carrier::url);
        options
    }

    pub(super) fn carrier(&self) -> Option<CarrierControl> {
        self.carrier.as_ref().map(Carrier::desk)
    }
}
