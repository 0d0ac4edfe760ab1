//! The optional systems of a demo besides payments, and the services that each needs.

use sqlx::postgres::PgConnectOptions;
use sqlx::{ConnectOptions, Connection};

use super::LabError;
use super::carrier::{CarrierControl, ShippingCarrier};
use super::provider::{ProviderFeatures, SettlementSchedule};
use super::service::{BackgroundJob, ServiceOptions};

/// The only product in the demo's warehouse.
pub(super) const DEMO_PRODUCT_SKU: &str = "tea";
const INITIAL_STOCK: i32 = 1_000_000;
/// The interval at which the demo's provider closes a settlement report.
const SETTLEMENT_INTERVAL: std::time::Duration = std::time::Duration::from_secs(20);

/// An optional subsystem of the demo, such as webhooks or checkouts. Each uses the real database and real HTTP
/// requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum OptionalDemoFeature {
    /// The demo's provider sends signed webhooks, and the service's webhook inbox applies each event once.
    Webhooks,
    /// Checkout sagas that reserve, capture and ship. Part of the background traffic uses them.
    Checkouts,
    /// The provider issues settlement reports, and the service reconciles against them.
    Settlement,
}

impl OptionalDemoFeature {
    pub const ALL: [OptionalDemoFeature; 3] = [
        OptionalDemoFeature::Webhooks,
        OptionalDemoFeature::Checkouts,
        OptionalDemoFeature::Settlement,
    ];

    /// Returns the background job that does the work of this optional demo feature.
    fn background_job(self) -> BackgroundJob {
        match self {
            Self::Webhooks => BackgroundJob::Inbox,
            Self::Checkouts => BackgroundJob::Checkout,
            Self::Settlement => BackgroundJob::Reconcile,
        }
    }
}

/// The enabled optional features of the demo, and the external services that they need. Dropping it stops those
/// services.
#[derive(Debug)]
pub(super) struct EnabledDemoFeatures {
    systems: Vec<OptionalDemoFeature>,
    carrier: Option<ShippingCarrier>,
}

impl EnabledDemoFeatures {
    pub(super) async fn start(
        database: &PgConnectOptions,
        systems: Vec<OptionalDemoFeature>,
    ) -> Result<Self, LabError> {
        let mut carrier = None;
        if systems.contains(&OptionalDemoFeature::Checkouts) {
            carrier = Some(ShippingCarrier::start().await?);
            let mut connection = database.connect().await?;
            let stock = sqlx::query("INSERT INTO stock (sku, free) VALUES ($1, $2)");
            stock
                .bind(DEMO_PRODUCT_SKU)
                .bind(INITIAL_STOCK)
                .execute(&mut connection)
                .await?;
            connection.close().await?;
        }
        Ok(Self { systems, carrier })
    }

    pub(super) fn is_enabled(&self, system: OptionalDemoFeature) -> bool {
        self.systems.contains(&system)
    }

    /// Adjusts the provider's features to what the demo's enabled subsystems, such as settlement, need.
    pub(super) fn add_required_provider_features(
        &self,
        kind: ProviderFeatures,
    ) -> ProviderFeatures {
        let settles = if self.is_enabled(OptionalDemoFeature::Settlement) {
            SettlementSchedule::Every(SETTLEMENT_INTERVAL)
        } else {
            kind.settles
        };
        ProviderFeatures { settles, ..kind }
    }

    /// Adds the background jobs of the demo's enabled subsystems, and the shipping carrier's URL, to the service's
    /// options.
    pub(super) fn extend_service_options(&self, mut options: ServiceOptions) -> ServiceOptions {
        options
            .jobs
            .extend(self.systems.iter().map(|system| system.background_job()));
        options.carrier = self.carrier.as_ref().map(ShippingCarrier::url);
        options
    }

    pub(super) fn shipping_carrier_control(&self) -> Option<CarrierControl> {
        self.carrier
            .as_ref()
            .map(ShippingCarrier::test_control_handle)
    }
}
