//! Stores the state of live reconciliation between runs, in schema `unstuck` or else in the user's
//! state directory.

use std::fs::{self, DirBuilder};
use std::io::{self, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use super::ReconciliationPersistence;
use super::databases::DatabasesSharingProvider;
use guard::plan::hash_plan_parts;
use payments::live::{ReconciliationState, ReconciliationStateKeyFormat};
use provider::HttpProvider;
use store::postgres::PgStore;

#[derive(Debug, thiserror::Error)]
enum ReconciliationStorageError {
    #[error("neither XDG_STATE_HOME nor HOME is set")]
    NoDirectory,
    #[error("{0}: {1}")]
    Io(PathBuf, io::Error),
}

/// Returns the key under which a provider's reconciliation state is stored. It is a hash of the
/// provider's name and account, and of each database's address and mapping.
pub fn storage_key<'s>(
    format: ReconciliationStateKeyFormat,
    provider: &HttpProvider,
    stores: impl IntoIterator<Item = &'s Arc<PgStore>>,
) -> String {
    let stores = stores.into_iter();
    let databases: Vec<String> = stores
        .map(|store| store.database_and_mapping_identity(format))
        .collect();
    let mut parts = vec![
        provider.name().as_str(),
        provider.account_fingerprint(format),
    ];
    parts.extend(databases.iter().map(String::as_str));
    hash_plan_parts(&parts).to_string()
}

/// Saves and loads the state of live reconciliation.
pub struct ReconciliationStorage {
    persistence: ReconciliationPersistence,
    key: String,
    /// The storage key of release 0.2.0, which is read until a reconciliation state has been stored under `key`.
    earlier_key: String,
    last_error: Mutex<Option<ReconciliationStorageError>>,
}

impl ReconciliationStorage {
    pub fn new(
        persistence: ReconciliationPersistence,
        provider: &HttpProvider,
        databases: &DatabasesSharingProvider,
    ) -> Self {
        Self {
            persistence,
            key: storage_key(
                ReconciliationStateKeyFormat::V2,
                provider,
                databases.stores(),
            ),
            earlier_key: storage_key(
                ReconciliationStateKeyFormat::V1,
                provider,
                databases.stores(),
            ),
            last_error: Mutex::default(),
        }
    }

    /// Loads every readable copy of the reconciliation state from the databases and the local
    /// file, oldest first. Another user or machine may have stored a newer copy.
    pub async fn load(&self, databases: &mut DatabasesSharingProvider) -> Vec<ReconciliationState> {
        let mut copies = self.load_all_saved_states(&self.key, databases).await;
        if copies.is_empty() {
            copies = self
                .load_all_saved_states(&self.earlier_key, databases)
                .await;
        }
        copies.sort_by_key(ReconciliationState::revision);
        copies
    }

    async fn load_all_saved_states(
        &self,
        key: &str,
        databases: &mut DatabasesSharingProvider,
    ) -> Vec<ReconciliationState> {
        let ReconciliationPersistence::Stored { directory } = &self.persistence else {
            return Vec::new();
        };
        let in_file = directory
            .as_ref()
            .and_then(|directory| fs::read(directory.join(state_file_name(key))).ok())
            .and_then(|bytes| serde_json::from_slice(&bytes).ok());
        let in_databases = databases.run_query_on_each(|store| {
            let key = key.to_owned();
            async move { Ok(store.load_reconciliation_state(&key).await.ok().flatten()) }
        });
        let in_databases = in_databases.await.into_iter().flatten().flatten();
        in_databases.chain(in_file).collect()
    }

    pub async fn save(&self, databases: &DatabasesSharingProvider, state: &ReconciliationState) {
        let ReconciliationPersistence::Stored { directory } = &self.persistence else {
            return;
        };
        if let Some(store) = databases.responding_stores().next()
            && store
                .save_reconciliation_state(&self.key, state)
                .await
                .is_ok()
        {
            *self.lock_last_error() = None;
            return;
        }
        let written = directory
            .as_ref()
            .ok_or(ReconciliationStorageError::NoDirectory)
            .and_then(|directory| {
                write_state_file(directory, &state_file_name(&self.key), state)
                    .map_err(|error| ReconciliationStorageError::Io(directory.clone(), error))
            });
        *self.lock_last_error() = written.err();
    }

    fn lock_last_error(&self) -> MutexGuard<'_, Option<ReconciliationStorageError>> {
        self.last_error
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a warning, without a full stop, if the reconciliation state could not be saved last
    /// time.
    pub fn save_failure_warning(&self) -> Option<String> {
        let error = self.lock_last_error().as_ref()?.to_string();
        Some(format!(
            "Every run lists all of the provider's charges again, because the progress of \
             live reconciliation cannot be stored ({error}). Set XDG_STATE_HOME to a \
             directory that you can write to"
        ))
    }
}

fn state_file_name(key: &str) -> String {
    format!("{key}.json")
}

/// Replaces the state file atomically, so that another run never reads a partial file. Only the
/// file's owner can read it.
fn write_state_file(directory: &Path, name: &str, state: &ReconciliationState) -> io::Result<()> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(directory)?;
    let mut file = tempfile::NamedTempFile::new_in(directory)?;
    file.write_all(&serde_json::to_vec(state)?)?;
    file.persist(directory.join(name))?;
    Ok(())
}
