//! A provider account with its one body of evidence. Live reconciliation and every look-up read
//! from it and add to it, so they cannot disagree.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use payments::calibration::CalibrationReport;
use payments::ids::ProviderName;
use payments::live::{ChargeEvidence, ReconciliationState, Scope};
use payments::policy::Policy;
use payments::time::Instant;
use provider::HttpProvider;
use store::postgres::PgStore;

use crate::clock;
use crate::live::{Databases, Persistence, Storage};

/// The settings and connections that an [`Account`] needs.
pub struct Setup {
    pub provider: Arc<HttpProvider>,
    pub other_providers: Vec<ProviderName>,
    pub policy: Policy,
    /// The selected databases that may hold payments of this provider, with their names.
    pub databases: Vec<(String, Arc<PgStore>)>,
    /// The databases that use the provider too, and were not selected.
    pub unselected_databases: Vec<String>,
    pub persistence: Persistence,
}

impl Setup {
    /// Returns the setup of a provider that serves one database, and whose evidence is not saved.
    pub fn in_memory(provider: Arc<HttpProvider>, name: &str, store: Arc<PgStore>) -> Self {
        Self {
            provider,
            other_providers: Vec::new(),
            policy: store.policy().clone(),
            databases: vec![(name.to_owned(), store)],
            unselected_databases: Vec::new(),
            persistence: Persistence::Memory,
        }
    }
}

struct Shared {
    state: ReconciliationState,
    /// What look-ups have learned since live reconciliation took its copy of the state.
    added: Option<ChargeEvidence>,
    is_loaded: bool,
}

pub struct Account {
    provider: Arc<HttpProvider>,
    pub(crate) scope: Scope,
    databases: Vec<(String, Arc<PgStore>)>,
    pub(crate) unselected_databases: Vec<String>,
    storage: Storage,
    shared: Mutex<Shared>,
}

impl Account {
    pub fn new(setup: Setup) -> Arc<Self> {
        let policy = setup.policy;
        let settings = guard::plan::hash_of(&[
            &setup.provider.settings_identity(),
            &policy.compare_filter.identity(),
            &policy.mode.map(|mode| mode.to_string()).unwrap_or_default(),
        ]);
        let scope = Scope {
            provider: setup.provider.name().clone(),
            others: setup.other_providers,
            back: policy.compare_back,
            every: policy.compare_every,
            filter: policy.compare_filter,
            settings: settings.to_string(),
            capabilities: setup.provider.capabilities(),
        };
        let databases = Databases::new(setup.databases.clone());
        Arc::new(Self {
            storage: Storage::new(setup.persistence, &setup.provider, &databases),
            provider: setup.provider,
            databases: setup.databases,
            unselected_databases: setup.unselected_databases,
            shared: Mutex::new(Shared {
                state: ReconciliationState::new(&scope),
                added: None,
                is_loaded: false,
            }),
            scope,
        })
    }

    pub fn provider(&self) -> &HttpProvider {
        &self.provider
    }

    pub fn name(&self) -> &ProviderName {
        self.provider.name()
    }

    pub(crate) fn databases(&self) -> Databases {
        Databases::new(self.databases.clone())
    }

    /// Returns the position of a database among those that share the provider.
    pub(crate) fn position_of(&self, store: &PgStore) -> usize {
        let mut stores = self.databases.iter();
        let position = stores.position(|(_, one)| std::ptr::eq(Arc::as_ptr(one), store));
        position.unwrap_or_default()
    }

    fn shared(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Continues from the saved state, if another process has saved a newer one.
    pub(crate) async fn load(&self, databases: &mut Databases, now: Instant) {
        let copies = self.storage.load(databases).await;
        let mut shared = self.shared();
        for stored in copies {
            shared.state.adopt(stored, &self.scope, now);
        }
        shared.is_loaded = true;
    }

    pub(crate) async fn load_once(&self) {
        if !self.shared().is_loaded {
            self.load(&mut self.databases(), clock::now().0).await;
        }
    }

    /// Gives the provider the saved calibration, unless it has made its own.
    pub(crate) fn reuse_calibration(&self) {
        let saved = self.shared().state.calibration().cloned();
        if let Some(report) = saved.filter(|one| self.provider.calibration(&one.database).is_none())
        {
            self.provider.adopt_calibration(report);
        }
    }

    /// Returns the state as it holds under a look-up's calibration.
    pub(crate) fn state_under(&self, report: &CalibrationReport) -> ReconciliationState {
        let state = &mut self.shared().state;
        // Databases that share a provider would otherwise replace each other's calibration.
        if state
            .calibration()
            .is_none_or(|known| known.database == report.database)
        {
            state.take_calibration(report.clone());
        }
        state.clone()
    }

    /// Returns a copy of the state for live reconciliation, which hands it back to [`Self::publish`].
    pub(crate) fn state_for_update(&self) -> ReconciliationState {
        let mut shared = self.shared();
        shared.added = None;
        shared.state.clone()
    }

    /// Takes the state of live reconciliation, and keeps what look-ups have added meanwhile.
    pub(crate) fn publish(&self, state: &ReconciliationState) {
        let mut state = state.clone();
        let mut shared = self.shared();
        if let Some(added) = &shared.added {
            state.add_evidence(added, &self.scope, clock::now().0);
        }
        shared.state = state;
    }

    /// Adds what a look-up has learned, and saves it if that spares later ones some requests.
    pub(crate) async fn add(&self, learned: &ChargeEvidence) {
        let now = clock::now().0;
        let is_worth_saving = {
            let Shared { state, added, .. } = &mut *self.shared();
            let is_worth_saving = state.evidence().would_learn_from(learned);
            state.add_evidence(learned, &self.scope, now);
            let added = added.get_or_insert_default();
            added.add_settled(learned, self.scope.capabilities.list, now);
            is_worth_saving
        };
        if is_worth_saving {
            self.save(&self.databases()).await;
        }
    }

    pub(crate) async fn save(&self, databases: &Databases) {
        let state = self.shared().state.clone();
        self.storage.save(databases, &state).await;
    }

    /// Returns a warning, without a full stop, if the state could not be saved last time.
    pub(crate) fn warning(&self) -> Option<String> {
        self.storage.warning()
    }
}
