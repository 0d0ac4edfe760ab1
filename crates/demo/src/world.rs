//! Starts a whole demo in one call: server, database, provider, service, traffic and an incident.
//!
//! `unstuck demo` and the end-to-end tests use it. [`World::shutdown`] or dropping it removes
//! everything.

mod join;
mod login;
mod options;

use std::sync::Arc;

use secrecy::SecretString;
use sqlx::postgres::PgConnectOptions;
use sqlx::{ConnectOptions, Connection};
use tokio::sync::{Mutex, watch};

use super::carrier::CarrierControl;
use super::client::Clients;
use super::cluster::{Cluster, LabDatabase, ServerSource};
use super::incident::Incident;
use super::incident::{Ended, Ending, Setting, Stage, Story};
use super::provider::{Keys, LabProvider, ProviderControl};
use super::service::{Service, ServiceBehaviour, ServiceOptions};
use super::system::{OptionalSystems, System};
use super::task::Task;
use super::traffic::{Baskets, Traffic};
use super::{LabError, policy, sql};
use payments::policy::ProviderTerms;

use login::Role;

pub use join::{JoinError, JoinInfo, SecondOperator};
pub use login::ConsoleLogin;
pub use options::{ENVIRONMENT, ENVIRONMENT_KIND, WorldOptions};

/// The result of staging the incident, or `None` while that is in progress.
type StagingResult = Option<Result<Story, Arc<LabError>>>;

#[derive(Debug)]
pub struct World {
    // Fields are dropped in this order, so that each part stops before the parts that it uses.
    telling: Task,
    traffic: Traffic,
    reported: watch::Receiver<StagingResult>,
    stage: Stage,
    surroundings: OptionalSystems,
    provider: LabProvider,
    login: ConsoleLogin,
    approver: ConsoleLogin,
    options: WorldOptions,
    database: LabDatabase,
    source: ServerSource,
    cluster: Option<Cluster>,
}

impl World {
    /// Starts a temporary server and a demo on it.
    ///
    /// # Errors
    /// [`LabError::Cluster`] if no server is available. Its message is meant for the user.
    pub async fn start(options: WorldOptions) -> Result<Self, LabError> {
        let cluster = Cluster::start(options.cluster.clone()).await?;
        let mut world = Self::start_in(&cluster, options).await?;
        if cluster.directory().is_some() {
            world.database.skip_removal();
        }
        world.cluster = Some(cluster);
        Ok(world)
    }

    /// Starts a demo on a server that the caller owns.
    pub async fn start_in(cluster: &Cluster, options: WorldOptions) -> Result<Self, LabError> {
        let mut database = cluster.create_database("a world").await?;
        let owner = database.admin_options();
        let behaves = service_options(&options);
        Service::create_schema(&owner, behaves.conduct).await?;
        install(&database).await?;
        let login = ConsoleLogin::create(&mut database, cluster, Role::Operator).await?;
        let approver = ConsoleLogin::create(&mut database, cluster, Role::Approver).await?;
        let surroundings = OptionalSystems::start(&owner, systems(&options)).await?;
        let provider =
            LabProvider::start_as(surroundings.habits(options.provider), options.seed).await?;
        let recoverer = Service::recoverer_login(&mut database).await?;
        let asked = surroundings.served_by(ServiceOptions {
            recoverer_as: Some(recoverer),
            ..behaves
        });
        let service = Service::start(&owner, &provider.url(), &asked).await?;
        if surroundings.has(System::Webhooks) {
            provider.desk().subscribe(service.webhook_urls());
        }
        let clients = Clients::new(service.urls(), asked.conduct)?;
        let baskets = if surroundings.has(System::Checkouts) {
            Baskets::Some
        } else {
            Baskets::None
        };
        let traffic = Traffic::start(
            clients.clone(),
            provider.desk(),
            options.seed,
            options.traffic,
            baskets,
        );
        let stage = Stage {
            seed: options.seed,
            service: Arc::new(Mutex::new(service)),
            provider: provider.desk(),
            carrier: surroundings.carrier(),
            clients,
            database: owner.application_name("unstuck-lab-story"),
        };
        let (tell, reported) = watch::channel(None);
        let telling = Task::spawn(tell_incident(stage.clone(), options.clone(), tell));
        let source = cluster.source().clone();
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
    pub async fn story(&self) -> Result<Story, LabError> {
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

    /// Stages another incident in this demo. The service keeps the flaws that it was started with.
    pub async fn stage_another_incident(
        &self,
        incident: &Incident,
        seed: u64,
    ) -> Result<Story, LabError> {
        (incident.tell)(&Stage {
            seed,
            ..self.stage.clone()
        })
        .await
    }

    pub fn service(&self) -> &Mutex<Service> {
        &self.stage.service
    }

    /// Returns the incident's records if it has been staged, without waiting.
    pub fn reported(&self) -> Option<Story> {
        match &*self.reported.borrow() {
            Some(Ok(story)) => Some(story.clone()),
            Some(Err(_)) | None => None,
        }
    }

    /// Checks each condition that must hold once the incident is handled. The list is empty without
    /// an incident.
    pub async fn endings(&self) -> Result<Vec<(Ending, Ended)>, LabError> {
        let (story, provider) = (self.story().await?, self.provider());
        let mut connection = self.admin_options().connect().await?;
        let mut found = Vec::new();
        for ending in self
            .options
            .incident
            .map_or(&[][..], |incident| incident.ends_well)
        {
            found.push((
                *ending,
                ending.look(&story, &provider, &mut connection).await?,
            ));
        }
        connection.close().await?;
        Ok(found)
    }

    /// The connection options of the operator's console. Its database user is only an operator.
    pub fn console_options(&self) -> PgConnectOptions {
        self.login.options()
    }

    /// The operator's database URL, for a console in a separate process. It contains the password.
    pub fn console_url(&self) -> String {
        self.login.url()
    }

    /// The connection options of the approver's console. Its database user is only an approver.
    pub fn approver_options(&self) -> PgConnectOptions {
        self.approver.options()
    }

    /// The approver's database URL, for a console in a separate process. It contains the password.
    pub fn approver_url(&self) -> String {
        self.approver.url()
    }

    /// Writes the file through which a second console joins as the approver. `first` is the first
    /// operator's name.
    pub fn invite_approver(&self, first: &str) -> Result<SecondOperator, LabError> {
        let seat = JoinInfo {
            database: SecretString::from(self.approver_url()),
            provider: self.provider_url(),
            keys: self.options.provider.keys,
            first: first.to_owned(),
        };
        SecondOperator::open(
            self.cluster
                .as_ref()
                .and_then(Cluster::directory)
                .as_deref(),
            &seat,
        )
    }

    /// The connection options of the tables' owner, for tests that inspect the database directly.
    pub fn admin_options(&self) -> PgConnectOptions {
        self.database.admin_options()
    }

    /// Where the provider listens.
    pub fn provider_url(&self) -> String {
        self.provider.url()
    }

    /// The provider's handle for tests and scripts.
    pub fn provider(&self) -> ProviderControl {
        self.provider.desk()
    }

    /// The carrier's handle, if checkouts are enabled.
    pub fn carrier(&self) -> Option<CarrierControl> {
        self.surroundings.carrier()
    }

    /// The options that the demo was started with, including its incident, seed and timeouts.
    pub fn options(&self) -> &WorldOptions {
        &self.options
    }

    /// Where the server comes from; prints as "PostgreSQL 15.18 (system)".
    pub fn source(&self) -> &ServerSource {
        &self.source
    }

    /// The server, if this demo owns it.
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
        telling.end().await;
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

async fn tell_incident(stage: Stage, options: WorldOptions, tell: watch::Sender<StagingResult>) {
    let reported = match options.incident {
        None => Ok(Story {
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
    tell.send(Some(reported)).ok();
}

fn setting(options: &WorldOptions) -> Setting {
    options
        .incident
        .map_or(Setting::SOUND, |incident| incident.setting)
}

/// Lists the systems that the incident needs or the options enable.
fn systems(options: &WorldOptions) -> Vec<System> {
    let asked = |system: &System| {
        options.systems.contains(system) || setting(options).systems.contains(system)
    };
    System::ALL.into_iter().filter(asked).collect()
}

fn service_options(options: &WorldOptions) -> ServiceOptions {
    let defaults = ServiceOptions::default();
    let terms = match options.provider.keys {
        Keys::Honoured => defaults.terms,
        Keys::Ignored => ProviderTerms {
            key_retention: None,
            ..defaults.terms
        },
    };
    ServiceOptions {
        pods: options.pods,
        terms,
        lease: options.lease,
        provider_timeout: options.provider_timeout,
        recoverer: setting(options).recoverer,
        conduct: ServiceBehaviour(setting(options).flaws),
        ..defaults
    }
}

/// Installs schema `unstuck` with its audit log, functions and roles, and sets the environment and
/// the limits.
async fn install(database: &LabDatabase) -> Result<(), LabError> {
    let mut connection = database.admin_options().connect().await?;
    database.verify(&mut connection).await?;
    let script = store::install::script_of(&mapping::built_in::schema());
    sql::run(&mut connection, script.text()).await?;
    sqlx::query("SELECT unstuck.set_environment($1, $2)")
        .bind(ENVIRONMENT)
        .bind(ENVIRONMENT_KIND)
        .execute(&mut connection)
        .await?;
    for (limit, seconds) in policy::DATABASE_LIMITS {
        sqlx::query("SELECT unstuck.set_limit($1, $2)")
            .bind(limit)
            .bind(seconds)
            .execute(&mut connection)
            .await?;
    }
    Ok(connection.close().await?)
}
