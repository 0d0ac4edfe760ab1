//! A provider account with its one body of evidence. Live reconciliation and every lookup read
//! from it and add to it, so they cannot disagree.
//!
//! The evidence is the charges that no paid row records, and the periods that were listed completely. A period remembers
//! whether this process listed it, so a lookup for a change can ignore the saved ones.

pub(crate) mod busy_times;
pub mod calibration;
pub mod databases;
pub(crate) mod missed_event;
pub(crate) mod repeats;
pub(crate) mod request_keys;
pub mod storage;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use crate::service_store::ServiceStore;
use monitor::snapshot::StorageFaults;
use payments::calibration::ProviderCalibrationReport;
use payments::evidence::ObservedCharge;
use payments::ids::{PaymentId, ProviderAccount, ProviderName, ProviderRef};
use payments::policy::Policy;
use payments::query::TimeWindow;
use payments::time::Instant;
use provider::HttpProvider;
use reconcile::{
    AccountCharge, ChargeItems, EndedFinding, LiveReconciliationSettings, ProviderChargeCache,
    ReconciliationFinding, ReconciliationState,
};

use crate::clock;
use crate::item_storage::LocalState;
use busy_times::RecentBusyTimes;
use databases::SharedDatabases;
use repeats::RecentPurchases;
use request_keys::RecentTies;
use storage::ReconciliationStorage;

/// From this number of payments on, a further list for all of them costs less than a request for each.
pub(crate) const MIN_PAYMENTS_TO_SHARE: usize = 10;

pub(crate) const CONCURRENT_READS: usize = 8;

/// Selects whether a lookup may rely on saved charge evidence, which any operator can overwrite.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EvidenceFreshness {
    /// Charges that were fetched and saved earlier may be used. This is enough for screens, tickets and planning.
    Saved,
    /// Every charge is read from the provider now, and the absence of a charge is proven only by lists that this
    /// process has fetched. This is required for changing a payment or approving a change.
    Fresh,
}

/// Selects whether the state of reconciliation is kept after the program ends.
#[derive(Debug, Clone)]
pub enum ReconciliationPersistence {
    Memory,
    /// The reconciliation state is stored in the database schema `unstuck`, or locally if the database user
    /// lacks the privileges for that.
    Stored(LocalState),
}

/// The settings and connections that a [`ProviderAccountContext`] needs.
pub struct ProviderAccountSetup {
    pub provider: Arc<HttpProvider>,
    pub other_providers: Vec<ProviderName>,
    /// Those of the other providers that can be asked. An order may have been paid at several.
    pub peers: Vec<Arc<HttpProvider>>,
    pub policy: Policy,
    /// The selected databases that may hold payments of this provider, with their names.
    pub databases: Vec<(String, Arc<ServiceStore>)>,
    /// The names of the configured databases that also use this provider, but were not selected for this run.
    pub unselected_databases: Vec<String>,
    pub persistence: ReconciliationPersistence,
}

impl ProviderAccountSetup {
    /// Returns the setup of a provider account that serves one database. The charges fetched from the provider are kept
    /// only in memory.
    pub fn in_memory(provider: Arc<HttpProvider>, name: &str, store: Arc<ServiceStore>) -> Self {
        Self {
            provider,
            other_providers: Vec::new(),
            peers: Vec::new(),
            policy: store.policy().clone(),
            databases: vec![(name.to_owned(), store)],
            unselected_databases: Vec::new(),
            persistence: ReconciliationPersistence::Memory,
        }
    }
}

struct SharedState {
    state: ReconciliationState,
    /// The charges that provider lookups have fetched since live reconciliation took its own copy of the account's
    /// state.
    added: Option<ProviderChargeCache>,
    is_loaded: bool,
    /// The connected accounts on which this process has found charges that it was asked about, by each of their ids.
    found_on: BTreeMap<ProviderRef, ProviderAccount>,
    /// The ids for which this process has asked the connected accounts in vain.
    not_found: BTreeSet<ProviderRef>,
}

pub struct ProviderAccountContext {
    pub(crate) provider: Arc<HttpProvider>,
    pub(crate) peers: Vec<Arc<HttpProvider>>,
    pub(crate) scope: LiveReconciliationSettings,
    databases: Vec<(String, Arc<ServiceStore>)>,
    pub(crate) unselected_databases: Vec<String>,
    /// `None` if the state is kept only in memory.
    storage: Option<ReconciliationStorage>,
    shared: Mutex<SharedState>,
    key_ties: RecentTies,
    purchases: RecentPurchases,
    pub(crate) busy_times: RecentBusyTimes,
}

impl ProviderAccountContext {
    pub(crate) fn is_stored(&self) -> bool {
        self.storage.is_some()
    }

    pub fn new(setup: ProviderAccountSetup) -> Arc<Self> {
        if let ReconciliationPersistence::Stored(local) = &setup.persistence
            && let Some(directory) = &local.directory
        {
            for (_, store) in &setup.databases {
                store.keep_own_choices_in(directory);
            }
        }
        let policy = setup.policy;
        let settings = guard::plan::hash_plan_parts(&[
            &setup.provider.canonical_settings_text(),
            &policy.compare_filter().fingerprint_text(),
            &policy.mode.map_or_default(|mode| mode.to_string()),
        ]);
        let scope = LiveReconciliationSettings {
            provider: setup.provider.name().clone(),
            others: setup.other_providers,
            back: policy.compare_back,
            every: policy.compare_every,
            filter: policy.compare_filter(),
            settings: settings.to_string(),
            capabilities: setup.provider.listing_capabilities(),
            change_lists: setup.provider.change_list_names(),
            failure_list: setup.provider.failure_list_name(),
            mode: setup.provider.mode_of_key(),
            accounts: setup.provider.account_source(),
            audited_to: None,
            escalate_after: setup.provider.key_retention_and_delays().escalate_after,
        };
        Arc::new(Self {
            storage: match &setup.persistence {
                ReconciliationPersistence::Memory => None,
                ReconciliationPersistence::Stored(local) => Some(ReconciliationStorage::new(
                    local,
                    &setup.provider,
                    &setup.databases,
                )),
            },
            provider: setup.provider,
            peers: setup.peers,
            databases: setup.databases,
            unselected_databases: setup.unselected_databases,
            shared: Mutex::new(SharedState {
                state: ReconciliationState::new(&scope),
                added: None,
                is_loaded: false,
                found_on: BTreeMap::new(),
                not_found: BTreeSet::new(),
            }),
            key_ties: RecentTies::default(),
            purchases: RecentPurchases::default(),
            busy_times: RecentBusyTimes::default(),
            scope,
        })
    }

    pub fn provider(&self) -> &HttpProvider {
        &self.provider
    }

    pub fn name(&self) -> &ProviderName {
        self.provider.name()
    }

    /// Whether every database that uses this provider is selected, so that a charge without a row really has none.
    pub fn has_all_databases(&self) -> bool {
        self.unselected_databases.is_empty()
    }

    /// Whether one database has all the rows of this account's charges.
    pub(crate) fn has_one_database(&self) -> bool {
        self.has_all_databases() && self.databases.len() <= 1
    }

    pub(crate) fn databases(&self) -> SharedDatabases {
        SharedDatabases::new(self.databases.clone())
    }

    /// Returns the index of a database in the list of databases that share this provider account.
    pub(crate) fn index_of_database(&self, store: &ServiceStore) -> usize {
        let mut stores = self.databases.iter();
        let position = stores.position(|(_, known)| known.is_same_database(store));
        position.unwrap_or_default()
    }

    /// Returns the findings of live reconciliation that this database shows, acknowledged or not.
    pub(crate) fn findings_in(&self, store: &ServiceStore) -> Vec<ReconciliationFinding> {
        let database = self.index_of_database(store);
        let shared = self.lock();
        let own = shared
            .state
            .findings()
            .filter(|finding| finding.database.is_none_or(|home| home == database));
        own.cloned().collect()
    }

    pub(crate) fn ended_findings(&self, store: &ServiceStore) -> Vec<EndedFinding> {
        self.lock()
            .state
            .ended_findings(self.index_of_database(store))
    }

    pub(crate) fn last_compared_to(&self) -> Option<Instant> {
        self.lock().state.last_compared_to()
    }

    pub(crate) fn is_failed_call(&self, store: &ServiceStore, payment: &PaymentId) -> bool {
        let database = self.index_of_database(store);
        self.lock().state.failed_calls(database).contains(payment)
    }

    pub(crate) fn tracked_charge(&self, id: &ProviderRef) -> Option<AccountCharge> {
        self.lock().state.tracked_charge(id)
    }

    /// Returns the connected account on which a charge has been seen.
    pub(crate) fn account_of_charge(&self, id: &ProviderRef) -> Option<ProviderAccount> {
        let shared = self.lock();
        let found = shared.found_on.get(id).cloned();
        found.or_else(|| shared.state.account_of_charge(id))
    }

    pub(crate) fn remember_account_of(&self, charge: &ObservedCharge, account: &ProviderAccount) {
        let ids = charge.aliases.iter().chain([&charge.provider_ref]);
        let found = ids.map(|id| (id.clone(), account.clone()));
        self.lock().found_on.extend(found);
    }

    pub(crate) fn note_search_in_vain(&self, id: &ProviderRef) {
        self.lock().not_found.insert(id.clone());
    }

    pub(crate) fn was_searched_for(&self, id: &ProviderRef) -> bool {
        self.lock().not_found.contains(id)
    }

    /// Says which connected accounts the last comparison has left out.
    pub fn left_out_accounts(&self) -> Option<String> {
        self.lock().state.left_out_accounts(&self.scope)
    }

    pub(crate) fn read_state<T>(&self, read: impl FnOnce(&ReconciliationState) -> T) -> T {
        read(&self.lock().state)
    }

    pub(crate) fn adopt_account_list(&self, read: &ReconciliationState, now: Instant) {
        self.lock().state.adopt_account_list(read, now);
    }

    pub(crate) fn refunded_charges_without_paid_row(
        &self,
        period: TimeWindow,
    ) -> Vec<ObservedCharge> {
        self.lock()
            .state
            .cached_provider_charges()
            .refunded_charges(period)
    }

    /// Whether an earlier comparison may know that many of these open payments have no money.
    pub(crate) fn may_know_abandoned(&self, open_payments: usize, least: usize) -> bool {
        let state = &self.lock().state;
        state.has_position() && open_payments > state.findings().count() + least
    }

    fn lock(&self) -> MutexGuard<'_, SharedState> {
        self.shared.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Loads the saved reconciliation state, if another process has saved a newer one.
    pub(crate) async fn load_saved_state(&self, databases: &mut SharedDatabases, now: Instant) {
        let Some(storage) = &self.storage else {
            return;
        };
        let mut loaded = storage.load(databases).await;
        if !self.unselected_databases.is_empty() {
            // An item names its database by its place among all that share the provider.
            loaded.items = ChargeItems::default();
        }
        let mut shared = self.lock();
        shared
            .state
            .restore(loaded.progress, &loaded.items, &self.scope, now);
        shared.is_loaded = true;
    }

    /// Has the next round read the findings of earlier releases and of other configurations.
    pub(crate) async fn inherit_items(&self, databases: &mut SharedDatabases) {
        if let Some(storage) = &self.storage {
            let items = storage.load_items_of_others(databases).await;
            self.lock().state.inherit_items(&items, &self.scope);
        }
    }

    pub(crate) async fn ensure_state_loaded(&self) {
        if !self.lock().is_loaded {
            self.load_saved_state(&mut self.databases(), clock::now().0)
                .await;
        }
    }

    /// Passes the saved calibration result to the provider client, unless the client already has its own. Calibration
    /// is the test that the API key finds payments that are known to be paid.
    pub(crate) fn reuse_saved_calibration(&self) {
        let saved = self.lock().state.last_successful_calibration().cloned();
        if let Some(report) = saved.filter(|report| {
            self.provider
                .unexpired_calibration_report(&report.database)
                .is_none()
        }) {
            self.provider.apply_calibration(report);
        }
    }

    /// Stores the result of a lookup's API key test (calibration) in the reconciliation state, and returns a copy of
    /// that state. The result is not stored if the state already has one from another database.
    pub(crate) fn store_calibration_and_clone_state(
        &self,
        report: &ProviderCalibrationReport,
    ) -> ReconciliationState {
        let state = &mut self.lock().state;
        // Databases that share a provider would otherwise replace each other's calibration.
        if state
            .last_successful_calibration()
            .is_none_or(|known| known.database == report.database)
        {
            state.store_calibration_unless_failed(report.clone());
        }
        state.clone()
    }

    /// Returns a copy of the provider account's state for live reconciliation to work on. The updated copy is passed
    /// back to [`Self::share_state`].
    pub(crate) fn copy_state(&self) -> ReconciliationState {
        let mut shared = self.lock();
        shared.added = None;
        shared.state.clone()
    }

    /// Replaces the provider account's shared reconciliation state with `state`, but keeps the charges that provider
    /// lookups have added in the meantime.
    pub(crate) fn share_state(&self, state: &ReconciliationState) {
        let mut state = state.clone();
        let mut shared = self.lock();
        if let Some(added) = &shared.added {
            state.merge_charges_from_lookup(added, &self.scope, clock::now().0);
        }
        shared.state = state;
    }

    /// Merges the charges that a provider lookup has fetched into the account's shared cache. The cache is saved to
    /// the database if that would spare later lookups some requests.
    pub(crate) async fn add_evidence(&self, learned: &ProviderChargeCache) {
        let now = clock::now().0;
        let is_worth_saving = {
            let SharedState { state, added, .. } = &mut *self.lock();
            let is_worth_saving = state
                .cached_provider_charges()
                .is_update_worth_saving(learned);
            state.merge_charges_from_lookup(learned, &self.scope, now);
            let added = added.get_or_insert_default();
            added.merge_except_newest_period_ends(learned, self.scope.capabilities.list, now);
            is_worth_saving
        };
        if is_worth_saving {
            self.save_state(&self.databases()).await;
        }
    }

    pub(crate) async fn save_state(&self, databases: &SharedDatabases) {
        if let Some(storage) = &self.storage {
            let state = self.lock().state.clone();
            storage.save(databases, state).await;
        }
    }

    pub(crate) async fn save_items(&self, databases: &SharedDatabases, items: &ChargeItems) {
        if let Some(storage) = &self.storage {
            storage.save_items(databases, items).await;
        }
    }

    pub(crate) fn storage_faults(&self) -> StorageFaults {
        self.storage
            .as_ref()
            .map_or_default(ReconciliationStorage::faults)
    }

    /// Returns a warning if the last attempt to save the reconciliation state failed. The text has no final full stop.
    pub(crate) fn state_save_failure_warning(&self) -> Option<String> {
        self.storage.as_ref()?.save_failure_warning()
    }
}
