//! Starts a whole demo in one call: server, database, provider, service, traffic and an incident.
//!
//! `unstuck demo` and the end-to-end tests use it. [`DemoEnvironment::shutdown`] or dropping it removes
//! everything.

mod join;
mod login;
mod options;
mod past;

use std::sync::Arc;

use secrecy::SecretString;
use sqlx::postgres::PgConnectOptions;
use sqlx::{ConnectOptions, Connection};
use tokio::sync::{Mutex, watch};

use super::carrier::CarrierControl;
use super::client::SimulatedClients;
use super::cluster::{Cluster, PostgresServerSource, TemporaryDatabase};
use super::incident::{
    Incident, IncidentHarness, IncidentResolvedCondition, IncidentServiceConfig,
    ResolutionCheckResult, SimulatedIncidentRecords,
};
use super::provider::{DemoPaymentProvider, IdempotencySupport, ProviderControl};
use super::service::{DemoPaymentService, ServiceFlawSet, ServiceOptions};
use super::system::{EnabledDemoFeatures, OptionalDemoFeature};
use super::task::AbortOnDropTask;
use super::traffic::{BackgroundTraffic, CheckoutTraffic};
use super::{LabError, policy, sql};
use payments::policy::ProviderGuarantees;

use login::ConsoleDatabaseRole;

pub use join::{ApproverConnectionDetails, ApproverInvitation, JoinDemoError};
pub use login::ConsoleDatabaseLogin;
pub use options::{
    Aftermath, DEMO_ENVIRONMENT_NAME, DemoEnvironmentOptions, ENVIRONMENT_KIND, Pace, Past,
};

/// The result of setting up the simulated incident, or `None` while that is in progress.
type IncidentSetUpResult = Option<Result<SimulatedIncidentRecords, Arc<LabError>>>;

#[derive(Debug)]
pub struct DemoEnvironment {
    // Fields are dropped in this order, so that each part stops before the parts that it uses.
    telling: AbortOnDropTask,
    traffic: BackgroundTraffic,
    reported: watch::Receiver<IncidentSetUpResult>,
    stage: IncidentHarness,
    surroundings: EnabledDemoFeatures,
    provider: DemoPaymentProvider,
    login: ConsoleDatabaseLogin,
    approver: ConsoleDatabaseLogin,
    options: DemoEnvironmentOptions,
    database: TemporaryDatabase,
    source: PostgresServerSource,
    cluster: Option<Cluster>,
}

impl DemoEnvironment {
    /// Starts a temporary server and a demo on it.
    ///
    /// # Errors
    /// [`LabError::Cluster`] if no server is available. Its message is meant for the user.
    pub async fn start(options: DemoEnvironmentOptions) -> Result<Self, LabError> {
        let cluster = Cluster::start(options.cluster.clone()).await?;
        let mut world = Self::start_on_cluster(&cluster, options).await?;
        if cluster.directory().is_some() {
            world.database.skip_removal_on_drop();
        }
        world.cluster = Some(cluster);
        Ok(world)
    }

    /// Starts a demo on a server that the caller owns.
    pub async fn start_on_cluster(
        cluster: &Cluster,
        options: DemoEnvironmentOptions,
    ) -> Result<Self, LabError> {
        let mut database = cluster.create_database("a world").await?;
        let owner = database.admin_options();
        let behaves = build_service_options(&options);
        DemoPaymentService::create_schema(&owner, behaves.conduct).await?;
        install_unstuck_schema(&database).await?;
        let login =
            ConsoleDatabaseLogin::create(&mut database, cluster, ConsoleDatabaseRole::Operator)
                .await?;
        let approver =
            ConsoleDatabaseLogin::create(&mut database, cluster, ConsoleDatabaseRole::Approver)
                .await?;
        let surroundings =
            EnabledDemoFeatures::start(&owner, enabled_demo_features(&options)).await?;
        let provider = DemoPaymentProvider::start_with_features(
            surroundings.add_required_provider_features(options.provider),
            options.seed,
        )
        .await?;
        if options.past == Past::QuietHour {
            past::add_last_hour(&owner, &provider.test_control_handle(), options.seed).await?;
        }
        let recoverer = DemoPaymentService::create_recovery_worker_login(&mut database).await?;
        let asked = surroundings.extend_service_options(ServiceOptions {
            recoverer_as: Some(recoverer),
            ..behaves
        });
        let service = DemoPaymentService::start(&owner, &provider.url(), &asked).await?;
        if surroundings.is_enabled(OptionalDemoFeature::Webhooks) {
            provider
                .test_control_handle()
                .set_webhook_urls(service.webhook_urls());
        }
        let clients = SimulatedClients::new(service.pod_urls(), asked.conduct)?;
        let baskets = if surroundings.is_enabled(OptionalDemoFeature::Checkouts) {
            CheckoutTraffic::Some
        } else {
            CheckoutTraffic::None
        };
        let traffic = BackgroundTraffic::start(
            clients.clone(),
            provider.test_control_handle(),
            options.seed,
            options.traffic,
            baskets,
        );
        let stage = IncidentHarness {
            seed: options.seed,
            pace: options.pace,
            service: Arc::new(Mutex::new(service)),
            provider: provider.test_control_handle(),
            carrier: surroundings.shipping_carrier_control(),
            clients,
            database: owner.application_name("unstuck-lab-story"),
        };
        let (tell, reported) = watch::channel(None);
        let telling = AbortOnDropTask::spawn(simulate_incident_after_delay(
            stage.clone(),
            options.clone(),
            tell,
        ));
        let source = cluster.server_source().clone();
        Ok(Self {
            telling,
            traffic,
            reported,
            stage,
            surroundings,
            provider,
            login,
            approver,
            options,
            database,
            source,
            cluster: None,
        })
    }

    /// Waits until the incident is staged, and returns its records. Without an incident, it returns
    /// no records at once.
    ///
    /// # Errors
    /// [`LabError::Story`] if the incident could not be staged.
    pub async fn wait_until_incident_set_up(&self) -> Result<SimulatedIncidentRecords, LabError> {
        let mut reported = self.reported.clone();
        let ended = || LabError::Story("the demo stopped before it was ready".to_owned());
        let telling = reported
            .wait_for(Option::is_some)
            .await
            .map_err(|_| ended())?;
        match &*telling {
            Some(Ok(story)) => Ok(story.clone()),
            Some(Err(error)) => Err(LabError::Story(error.to_string())),
            None => Err(ended()),
        }
    }

    /// Simulates another incident in this demo. The payment service keeps the deliberate bugs that it was started with.
    pub async fn simulate_another_incident(
        &self,
        incident: &Incident,
        seed: u64,
    ) -> Result<SimulatedIncidentRecords, LabError> {
        (incident.tell)(&IncidentHarness {
            seed,
            ..self.stage.clone()
        })
        .await
    }

    /// Refunds a charge in full, as a person would in the provider's dashboard, and has the service book the refund.
    ///
    /// # Errors
    /// [`LabError::Story`] if the provider has no such charge.
    pub async fn refund(&self, charge: &str) -> Result<(), LabError> {
        let refunded = self.stage.provider.refund(charge);
        let refunded = refunded
            .ok_or_else(|| LabError::Story(format!("the provider has no charge {charge}")))?;
        let jobs = self.stage.service.lock().await.background_jobs();
        jobs.book_refund(&refunded).await
    }

    pub fn service(&self) -> &Mutex<DemoPaymentService> {
        &self.stage.service
    }

    /// Returns the payment records of the simulated incident if it has been set up, without waiting.
    pub fn incident_records_if_ready(&self) -> Option<SimulatedIncidentRecords> {
        match &*self.reported.borrow() {
            Some(Ok(story)) => Some(story.clone()),
            Some(Err(_)) | None => None,
        }
    }

    /// Checks each condition that must hold once the incident is handled. The list is empty without
    /// an incident.
    pub async fn check_resolution_conditions(
        &self,
    ) -> Result<Vec<(IncidentResolvedCondition, ResolutionCheckResult)>, LabError> {
        let (story, provider) = (
            self.wait_until_incident_set_up().await?,
            self.provider_control(),
        );
        let mut connection = self.admin_connect_options().connect().await?;
        let mut found = Vec::new();
        for ending in self
            .options
            .incident
            .map_or(&[][..], |incident| incident.ends_well)
        {
            found.push((
                *ending,
                ending.check(&story, &provider, &mut connection).await?,
            ));
        }
        connection.close().await?;
        Ok(found)
    }

    /// The connection options of the operator's console. Its database user is only an operator.
    pub fn operator_connect_options(&self) -> PgConnectOptions {
        self.login.connect_options()
    }

    /// The operator's database URL, for a console in a separate process. It contains the password.
    pub fn operator_database_url(&self) -> String {
        self.login.url()
    }

    /// The connection options of the approver's console. Its database user is only an approver.
    pub fn approver_connect_options(&self) -> PgConnectOptions {
        self.approver.connect_options()
    }

    /// The approver's database URL, for a console in a separate process. It contains the password.
    pub fn approver_database_url(&self) -> String {
        self.approver.url()
    }

    /// Writes the file through which a second console joins as the approver. `first` is the first
    /// operator's name.
    pub fn invite_approver(&self, first: &str) -> Result<ApproverInvitation, LabError> {
        let seat = ApproverConnectionDetails {
            database: SecretString::from(self.approver_database_url()),
            provider: self.provider_url(),
            keys: self.options.provider.keys,
            first: first.to_owned(),
        };
        ApproverInvitation::write_join_file(
            self.cluster
                .as_ref()
                .and_then(Cluster::directory)
                .as_deref(),
            &seat,
        )
    }

    /// The connection options of the tables' owner, for tests that inspect the database directly.
    pub fn admin_connect_options(&self) -> PgConnectOptions {
        self.database.admin_options()
    }

    /// Returns the base URL of the demo's payment provider.
    pub fn provider_url(&self) -> String {
        self.provider.url()
    }

    /// Returns the handle with which tests and scripts control the demo's payment provider.
    pub fn provider_control(&self) -> ProviderControl {
        self.provider.test_control_handle()
    }

    /// Returns the handle that controls the demo's shipping carrier, if checkouts are enabled.
    pub fn carrier_control(&self) -> Option<CarrierControl> {
        self.surroundings.shipping_carrier_control()
    }

    /// The options that the demo was started with, including its incident, seed and timeouts.
    pub fn options(&self) -> &DemoEnvironmentOptions {
        &self.options
    }

    /// Returns where the PostgreSQL server comes from. It prints as, for example, "PostgreSQL 15.18 (system)".
    pub fn postgres_server_source(&self) -> &PostgresServerSource {
        &self.source
    }

    /// Returns the PostgreSQL server, if this demo owns it.
    pub fn cluster(&self) -> Option<&Cluster> {
        self.cluster.as_ref()
    }

    /// Ends everything in order and waits for it.
    ///
    /// # Errors
    /// When the database could not be removed from a server that is not ours.
    pub async fn shutdown(self) -> Result<(), LabError> {
        let Self {
            telling,
            traffic,
            stage,
            surroundings,
            provider,
            database,
            cluster,
            ..
        } = self;
        telling.abort_and_wait().await;
        drop(traffic);
        drop(stage);
        drop(surroundings);
        drop(provider);
        let removed = database.remove().await;
        // Stopping a server blocks, so keep it off the runtime's worker threads.
        tokio::task::spawn_blocking(move || drop(cluster))
            .await
            .ok();
        Ok(removed?)
    }
}

async fn simulate_incident_after_delay(
    stage: IncidentHarness,
    options: DemoEnvironmentOptions,
    tell: watch::Sender<IncidentSetUpResult>,
) {
    let reported = match options.incident {
        None => Ok(SimulatedIncidentRecords {
            records: Vec::new(),
        }),
        Some(incident) => {
            tokio::time::sleep(options.calm).await;
            (incident.tell)(&stage).await.map_err(Arc::new)
        }
    };
    if let Err(error) = &reported {
        tracing::error!(%error, "the incident could not be set up");
    }
    tell.send(Some(reported.clone())).ok();
    if options.aftermath == Aftermath::FaultIsFixed
        && let Some(fix) = options.incident.and_then(|incident| incident.fix)
        && let Ok(story) = &reported
        && let Err(error) = fix(&stage, story).await
    {
        tracing::error!(%error, "the incident's fault could not be fixed");
    }
}

fn service_config_for_incident(options: &DemoEnvironmentOptions) -> IncidentServiceConfig {
    options
        .incident
        .map_or(IncidentServiceConfig::BUG_FREE_SERVICE, |incident| {
            incident.setting
        })
}

/// Lists the optional demo features, such as webhooks and checkouts, that the incident needs or the options enable.
fn enabled_demo_features(options: &DemoEnvironmentOptions) -> Vec<OptionalDemoFeature> {
    let asked = |system: &OptionalDemoFeature| {
        options.systems.contains(system)
            || service_config_for_incident(options)
                .systems
                .contains(system)
    };
    OptionalDemoFeature::ALL.into_iter().filter(asked).collect()
}

fn build_service_options(options: &DemoEnvironmentOptions) -> ServiceOptions {
    let defaults = ServiceOptions::default();
    let terms = match options.provider.keys {
        IdempotencySupport::Honoured => defaults.terms,
        IdempotencySupport::Ignored => ProviderGuarantees {
            key_retention: None,
            ..defaults.terms
        },
    };
    ServiceOptions {
        pods: options.pods,
        terms,
        lease: options.lease,
        provider_timeout: options.provider_timeout,
        recoverer: service_config_for_incident(options).recoverer,
        conduct: ServiceFlawSet(service_config_for_incident(options).flaws),
        ..defaults
    }
}

/// Installs schema `unstuck` with its audit log, functions and roles, and sets the environment and
/// the limits.
async fn install_unstuck_schema(database: &TemporaryDatabase) -> Result<(), LabError> {
    let mut connection = database.admin_options().connect().await?;
    database.verify_ownership_marker(&mut connection).await?;
    let script =
        store::schema::install::install_script_for_schema(&mapping::built_in::reference_schema());
    sql::execute_script(&mut connection, script.text()).await?;
    sqlx::query("SELECT unstuck.set_environment($1, $2)")
        .bind(DEMO_ENVIRONMENT_NAME)
        .bind(ENVIRONMENT_KIND)
        .execute(&mut connection)
        .await?;
    for (limit, seconds) in policy::DATABASE_TIME_LIMITS {
        sqlx::query("SELECT unstuck.set_limit($1, $2)")
            .bind(limit)
            .bind(seconds)
            .execute(&mut connection)
            .await?;
    }
    Ok(connection.close().await?)
}
