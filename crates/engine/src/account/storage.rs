//! Stores the progress and the open items of live reconciliation between runs.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::Deserialize;

use super::databases::SharedDatabases;
use crate::item_storage::{ItemStorage, LocalState, StorageError, json_files, read_json};
use crate::service_store::ServiceStore;
use guard::plan::hash_plan_parts;
use monitor::snapshot::StorageFaults;
use payments::ids::ProviderName;
use provider::HttpProvider;
use reconcile::shared::Shared;
use reconcile::{ChargeItems, ReconciliationState, TrackedCharge};

/// Returns the key under which a provider's progress is stored. It is a hash of the provider's name and account, and of
/// each database's address and mapping, because coverage counts only under the key and the mapping that made it.
pub fn storage_key<'s>(
    provider: &HttpProvider,
    stores: impl IntoIterator<Item = &'s Arc<ServiceStore>>,
) -> String {
    let stores = stores.into_iter();
    let databases: Vec<String> = stores
        .map(|store| store.database_and_mapping_identity())
        .collect();
    let mut parts = vec![provider.name().as_str(), provider.account_fingerprint()];
    parts.extend(databases.iter().map(String::as_str));
    hash_plan_parts(&parts).to_string()
}

/// Everything that is stored for one provider.
#[derive(Default)]
pub struct LoadedState {
    /// The copies of the progress, oldest first. Another user or machine may have stored a newer one than ours.
    pub progress: Vec<ReconciliationState>,
    pub items: ChargeItems,
}

/// The part of a saved state that says which release wrote it. Reading only that saves time and memory.
#[derive(Deserialize)]
struct SavedVersion {
    version: u32,
}

pub struct ReconciliationStorage {
    provider: ProviderName,
    key: String,
    items: ItemStorage<Shared<TrackedCharge>>,
    last_error: Mutex<Option<StorageError>>,
}

impl ReconciliationStorage {
    pub fn new(
        local: &LocalState,
        provider: &HttpProvider,
        databases: &[(String, Arc<ServiceStore>)],
    ) -> Self {
        Self {
            provider: provider.name().clone(),
            key: storage_key(provider, databases.iter().map(|(_, store)| store)),
            items: ItemStorage::new(format!("provider:{}", provider.name()), local, databases),
            last_error: Mutex::default(),
        }
    }

    /// Loads the progress and then the items, which are therefore at least as new. A database whose shared items exist
    /// and cannot be read counts as failed.
    pub async fn load(&self, databases: &mut SharedDatabases) -> LoadedState {
        let file = self
            .items
            .directory()
            .map(|directory| directory.join(format!("{}.json", self.key)));
        let mut progress: Vec<ReconciliationState> =
            file.and_then(|file| read_json(&file)).into_iter().collect();
        let stored = databases.run_query_on_each(|store| {
            let (key, subject) = (self.key.clone(), self.items.subject().to_owned());
            async move { store.load_progress_and_items(&key, &subject).await }
        });
        let mut shared = Vec::new();
        for (state, items) in stored.await.into_iter().map(Option::unwrap_or_default) {
            if items.is_some() {
                progress.extend(state);
            }
            shared.push(items);
        }
        progress.sort_by_key(ReconciliationState::revision);
        LoadedState {
            progress,
            items: self.items.merge_with_own(shared),
        }
    }

    /// Returns the items of this machine's other configurations, and the findings that earlier releases have stored
    /// under any key.
    pub async fn load_items_of_others(&self, databases: &mut SharedDatabases) -> ChargeItems {
        let mut items = self.items.of_other_configurations();
        let earlier = json_files(self.items.directory()).filter(|file| {
            read_json::<SavedVersion>(file)
                .is_some_and(|saved| saved.version < ReconciliationState::FORMAT_VERSION)
        });
        for state in earlier.filter_map(|file| read_json::<ReconciliationState>(&file)) {
            if (state.last_successful_calibration()).is_some_and(|one| {
                one.database.is_empty() || self.items.has_environment(&one.database)
            }) {
                items.merge(&state.findings_as_items(&self.provider));
            }
        }
        let stored = databases.run_query_on_each(|store| async move {
            Ok(store.load_earlier_states().await.unwrap_or_default())
        });
        for state in stored.await.into_iter().flatten().flatten() {
            items.merge(&state.findings_as_items(&self.provider));
        }
        items
    }

    pub async fn save(&self, databases: &SharedDatabases, state: ReconciliationState) {
        let (progress, items) = state.into_progress_and_items();
        let saved = self.items.save(
            databases.first_store_if_responding(),
            &items,
            Some((&self.key, &progress)),
        );
        let error = saved.await.err();
        *self.lock_last_error() = error;
    }

    pub async fn save_items(&self, databases: &SharedDatabases, items: &ChargeItems) {
        if let Err(error) = self
            .items
            .save(databases.first_store_if_responding(), items, None)
            .await
        {
            *self.lock_last_error() = Some(error);
        }
    }

    fn lock_last_error(&self) -> MutexGuard<'_, Option<StorageError>> {
        self.last_error
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    pub fn faults(&self) -> StorageFaults {
        StorageFaults {
            unreadable: self.items.unreadable(),
            is_unsaved: self.lock_last_error().is_some(),
        }
    }

    /// Returns a warning, without a full stop, if the state could not be saved last time.
    pub fn save_failure_warning(&self) -> Option<String> {
        let error = self.lock_last_error().as_ref()?.to_string();
        if !self.items.unreadable().is_empty() {
            // Another directory would only hide the items that cannot be read.
            return Some(format!("New findings cannot be stored ({error})"));
        }
        Some(format!(
            "Findings are forgotten and every run lists all charges again, because the progress of \
             live reconciliation cannot be stored ({error}). Set XDG_STATE_HOME to a \
             directory that you can write to"
        ))
    }
}
