//! Builds stores and providers from the settings, for the commands and the console.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use super::rehearse::last_result::LastRehearsalResult;
use crate::shell::open::ConsoleSetupAndConnections;
use config::settings::{Settings, SettingsError};
use console::data::lesson::PracticeDrillCatalogue;
use console::data::{ApproverConsoleAvailability, ConsoleSettings};
use controls::team::TeamSettings;
use engine::account::ProviderAccountContext;
use engine::account::ReconciliationPersistence;
use engine::item_storage::LocalState;
use engine::live::{Reconciler, ReconciliationRunMode};
use engine::readiness::ReadinessCheck;
use engine::service_store::ServiceStore;
use engine::watch::changes::DeployChangeFeed;
use engine::watch::observer::Observer;
use engine::watch::open_violations::ViolationMemory;
use engine::watch::responses::HttpResponseCountFeed;
use engine::watch::sources::ExternalDataSources;
use monitor::rates::ResponseCountsPerMinute;
use payments::ids::ProviderName;
use payments::time::Seconds;
use pgconnect::{ConnectionPoolingMode, EnvVarReader};
use provider::{HttpProvider, ProviderRequestLimits, ProviderSetupError};
use reconcile::{LiveReconciliationStatus, LiveReconciliationSummary};
use store::options::{AccessCheck, QueryCheck, StoreClientKind, StoreOptions};

/// Returns a PostgreSQL store for these settings. The store has not connected yet.
pub(crate) fn build_store(settings: &Settings) -> Result<ServiceStore, SettingsError> {
    Ok(ServiceStore::new(store_options(settings)?))
}

pub(crate) fn pooling_mode(settings: &Settings) -> ConnectionPoolingMode {
    match settings.pooling {
        config::Pooling::Session => ConnectionPoolingMode::Session,
        config::Pooling::Transaction => ConnectionPoolingMode::Transaction,
    }
}

fn store_options(settings: &Settings) -> Result<StoreOptions, SettingsError> {
    let address = settings.database.clone()?;
    let mut options = StoreOptions::from_address(address);
    options.pooling = pooling_mode(settings);
    options.policy = settings.policy.clone();
    options.environment.clone_from(&settings.environment);
    options.mapping = settings.mapping.clone().map(Arc::new);
    options.rules = settings.rules.clone();
    // A poll may take three quarters of the poll interval, so that polls never overlap.
    options.poll_within =
        Duration::from_millis(settings.poll.0.saturating_mul(750)).min(Duration::from_secs(10));
    Ok(options)
}

/// Returns a PostgreSQL store for a one-off command, whose queries may take longer than the console's.
pub(crate) fn build_store_for_command(settings: &Settings) -> Result<ServiceStore, SettingsError> {
    Ok(ServiceStore::new(command_options(settings)?))
}

/// Returns the store with which a plan is made or carried out. It does not poll.
pub(crate) fn build_store_for_plan(settings: &Settings) -> Result<ServiceStore, SettingsError> {
    let mut options = command_options(settings)?;
    options.query_check = QueryCheck::OnUse;
    Ok(ServiceStore::new(options))
}

/// Returns the store of a command that usually only reads payments.
pub(crate) fn build_store_for_reader(settings: &Settings) -> Result<ServiceStore, SettingsError> {
    let mut options = command_options(settings)?;
    options.query_check = QueryCheck::OnUse;
    options.access_check = AccessCheck::OnUse;
    Ok(ServiceStore::new(options))
}

/// Returns a command's store that also finds the faults of queries that the command does not run.
pub(crate) fn build_store_for_doctor(settings: &Settings) -> Result<ServiceStore, SettingsError> {
    let mut options = command_options(settings)?;
    options.query_check = QueryCheck::OnConnecting;
    Ok(ServiceStore::new(options))
}

fn command_options(settings: &Settings) -> Result<StoreOptions, SettingsError> {
    let mut patient = settings.clone();
    patient.poll = patient.poll.max(Seconds(5));
    let mut options = store_options(&patient)?;
    // There is no later poll to fill in the five minutes that `check` reports on.
    options.rates_back = ResponseCountsPerMinute::RECENT_WINDOW;
    options.lifetime = StoreClientKind::Command;
    options.query_check = QueryCheck::RulesOnConnecting;
    Ok(options)
}

/// Opens every configured provider, and returns each result with the provider's name.
pub(crate) fn open_configured_providers(
    settings: &Settings,
    variable: EnvVarReader<'_>,
) -> Vec<(ProviderName, Result<HttpProvider, ProviderSetupError>)> {
    settings
        .providers
        .iter()
        .map(|adapter| (adapter.name.clone(), open_provider(adapter, variable)))
        .collect()
}

pub(crate) fn open_provider(
    adapter: &provider::Adapter,
    variable: EnvVarReader<'_>,
) -> Result<HttpProvider, ProviderSetupError> {
    let provider = HttpProvider::open(adapter.clone(), variable, ProviderRequestLimits::default())?;
    Ok(provider.with_state_directory(state_directory(variable)))
}

/// Returns the usable provider accounts of one database, and an error message for each of the others.
pub(crate) fn open_provider_accounts(
    settings: &Settings,
    store: &Arc<ServiceStore>,
    variable: EnvVarReader<'_>,
) -> (Vec<Arc<ProviderAccountContext>>, Vec<String>) {
    let (mut usable, mut unusable) = (Vec::new(), Vec::new());
    for (_, opened) in open_configured_providers(settings, variable) {
        match opened {
            Ok(provider) => usable.push(Arc::new(provider)),
            Err(why) => unusable.push(why.to_string()),
        }
    }
    let accounts = usable.iter().map(|provider| {
        let databases = vec![(settings.environment_name().to_owned(), Arc::clone(store))];
        let kept = ReconciliationPersistence::Stored(local_state(settings, variable));
        build_provider_account(settings, Arc::clone(provider), &usable, databases, kept)
    });
    (accounts.collect(), unusable)
}

/// Returns a console for each database, and the errors of unusable providers. Nothing has connected
/// yet.
///
/// Databases share a provider, its rate limit and its live reconciliation, because a charge that
/// one shard does not know may belong to another.
pub(crate) fn build_consoles(
    all: &[Settings],
    store: fn(&Settings) -> Result<ServiceStore, SettingsError>,
    cadence: ReconciliationRunMode,
    variable: EnvVarReader<'_>,
) -> (
    Vec<Result<ConsoleSetupAndConnections, SettingsError>>,
    Vec<String>,
) {
    let stored =
        |settings: &Settings| ReconciliationPersistence::Stored(local_state(settings, variable));
    build_consoles_with(all, store, cadence, &stored, variable)
}

/// Like [`build_consoles`], where `persistence` says whether what they find is kept.
pub(crate) fn build_consoles_with(
    all: &[Settings],
    store: fn(&Settings) -> Result<ServiceStore, SettingsError>,
    cadence: ReconciliationRunMode,
    persistence: &dyn Fn(&Settings) -> ReconciliationPersistence,
    variable: EnvVarReader<'_>,
) -> (
    Vec<Result<ConsoleSetupAndConnections, SettingsError>>,
    Vec<String>,
) {
    let stores: Vec<_> = all
        .iter()
        .map(|settings| (settings, store(settings).map(Arc::new)))
        .collect();
    let store_of = |name: &String| {
        stores
            .iter()
            .find(|(other, _)| other.environment_name() == name)?
            .1
            .clone()
            .ok()
    };
    let named_store = |name: &String| Some((name.clone(), store_of(name)?));
    let mut opened = BTreeMap::new();
    let mut accounts = BTreeMap::new();
    let mut compared = BTreeMap::new();
    let consoles = stores.iter().map(|(settings, store)| {
        let mut providers = Vec::new();
        let mut sources = ExternalDataSources {
            changes: settings.changes.clone().map(DeployChangeFeed::new),
            responses: settings
                .responses
                .as_ref()
                .map(|config| HttpResponseCountFeed::start(config, variable)),
            violations: match (persistence(settings), store) {
                (ReconciliationPersistence::Stored(local), Ok(store)) => Some(
                    ViolationMemory::new(&local, settings.environment_name(), Arc::clone(store)),
                ),
                (ReconciliationPersistence::Memory, _) | (_, Err(_)) => None,
            },
            ..ExternalDataSources::default()
        };
        let mut usable = Vec::new();
        for adapter in &settings.providers {
            let open = || open_provider(adapter, variable).map(Arc::new);
            usable.extend(
                opened
                    .entry(adapter.name.clone())
                    .or_insert_with(open)
                    .iter()
                    .cloned(),
            );
        }
        for adapter in &settings.providers {
            let open = || open_provider(adapter, variable).map(Arc::new);
            let left_out = |status| {
                LiveReconciliationSummary::without_reconciliation(adapter.name.clone(), status)
            };
            let provider = match opened.entry(adapter.name.clone()).or_insert_with(open) {
                Ok(provider) => provider,
                Err(error) => {
                    let why = error.to_string();
                    sources
                        .live
                        .left_out
                        .push(left_out(LiveReconciliationStatus::NotKnown { why }));
                    continue;
                }
            };
            let sharing = settings.environments_sharing_provider(&adapter.name);
            let selected: Vec<_> = sharing.iter().filter_map(named_store).collect();
            let index = selected
                .iter()
                .position(|(name, _)| name == settings.environment_name());
            let can_compare = provider.can_list_charges_by_time()
                || selected
                    .iter()
                    .all(|(_, store)| store.has_paid_status_mapping());
            let is_complete = selected.len() == sharing.len();
            let key = (adapter.name.clone(), sharing.clone());
            let shared = accounts.entry(key.clone()).or_insert_with(|| {
                let kept = persistence(settings);
                build_provider_account(settings, Arc::clone(provider), &usable, selected, kept)
            });
            providers.push(Arc::clone(shared));
            let why = match index.filter(|_| is_complete) {
                Some(_) if !can_compare => format!(
                    "{} cannot list its charges by time, and `succeeded` of payments is not mapped",
                    adapter.name
                ),
                Some(index) => {
                    let subscriptions = compared
                        .entry(key)
                        .or_insert_with(|| Reconciler::new(Arc::clone(shared), cadence).start());
                    sources
                        .live
                        .subscriptions
                        .extend(subscriptions.get(index).cloned());
                    continue;
                }
                None => format!(
                    "to reconcile the charges of {}, select all its databases with -e {}",
                    adapter.name,
                    sharing.join(",")
                ),
            };
            sources
                .live
                .left_out
                .push(left_out(LiveReconciliationStatus::Partial { why }));
        }
        let Settings {
            acting,
            look,
            poll: poll_every,
            normals,
            team,
            ..
        } = (*settings).clone();
        let team = TeamSettings {
            rehearsal: LastRehearsalResult::load_for_settings(settings, variable)
                .map(|last| last.text_with_date()),
            ..team
        };
        let (second, practice) = (
            ApproverConsoleAvailability::None,
            PracticeDrillCatalogue::default(),
        );
        let setup = ConsoleSettings {
            context: settings.safety_check_context(),
            acting,
            look,
            poll_every,
            normals,
            second,
            practice,
            team,
        };
        Ok(ConsoleSetupAndConnections {
            setup,
            observer: Observer::new(store.clone()?, sources),
            providers,
        })
    });
    (
        consoles.collect(),
        opened
            .into_values()
            .filter_map(|opened| Some(opened.err()?.to_string()))
            .collect(),
    )
}

fn build_provider_account(
    settings: &Settings,
    provider: Arc<HttpProvider>,
    usable: &[Arc<HttpProvider>],
    databases: Vec<(String, Arc<ServiceStore>)>,
    persistence: ReconciliationPersistence,
) -> Arc<ProviderAccountContext> {
    let names = settings.providers.iter().map(|other| other.name.clone());
    let mut unselected_databases = settings.environments_sharing_provider(provider.name());
    unselected_databases.retain(|name| databases.iter().all(|(selected, _)| selected != name));
    ProviderAccountContext::new(engine::account::ProviderAccountSetup {
        peers: usable
            .iter()
            .filter(|other| other.name() != provider.name())
            .cloned()
            .collect(),
        other_providers: names.filter(|name| name != provider.name()).collect(),
        provider,
        policy: settings.policy.clone(),
        databases,
        unselected_databases,
        persistence,
    })
}

pub(crate) fn readiness_check(
    settings: &Settings,
    store: &Arc<ServiceStore>,
    variable: EnvVarReader<'_>,
) -> ReadinessCheck {
    ReadinessCheck::new(
        &local_state(settings, variable),
        settings.environment_name(),
        Arc::clone(store),
        settings.safety_check_context(),
    )
}

fn local_state(settings: &Settings, variable: EnvVarReader<'_>) -> LocalState {
    LocalState {
        directory: state_directory(variable).map(|state| state.join("live")),
        configuration: settings
            .file
            .as_ref()
            .and_then(|file| file.canonicalize().ok()),
    }
}

/// The directory `$XDG_STATE_HOME/unstuck`, by default under `~/.local/state`.
pub(crate) fn state_directory(variable: EnvVarReader<'_>) -> Option<PathBuf> {
    let absolute = |name| {
        variable(name)
            .map(PathBuf::from)
            .filter(|path| path.is_absolute())
    };
    let state = absolute("XDG_STATE_HOME")
        .or_else(|| absolute("HOME").map(|home| home.join(".local/state")))?;
    Some(state.join("unstuck"))
}
