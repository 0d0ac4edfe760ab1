//! Stores the state of live reconciliation between runs, in schema `unstuck` or else in the user's
//! state directory.

use std::fs::{self, DirBuilder};
use std::io::{self, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use super::Persistence;
use super::databases::Databases;
use guard::plan::hash_of;
use payments::live::State;
use provider::HttpProvider;

#[derive(Debug, thiserror::Error)]
enum StorageError {
    #[error("neither XDG_STATE_HOME nor HOME is set")]
    NoDirectory,
    #[error("{0}: {1}")]
    Io(PathBuf, io::Error),
}

/// Saves and loads the state of live reconciliation.
pub struct Storage {
    persistence: Persistence,
    /// The storage key: a hash of the databases, their mappings, and the provider's address and API
    /// key.
    key: String,
    last_error: Option<StorageError>,
}

impl Storage {
    pub fn new(persistence: Persistence, provider: &HttpProvider, databases: &Databases) -> Self {
        let mut parts = vec![
            provider.name().to_string(),
            provider.fingerprint().to_owned(),
        ];
        parts.extend(databases.stores().map(|store| store.comparison_identity()));
        let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
        Self {
            persistence,
            key: hash_of(&parts).to_string(),
            last_error: None,
        }
    }

    fn file_name(&self) -> String {
        format!("{}.json", self.key)
    }

    /// Loads every readable copy of the reconciliation state, from the databases and the local
    /// file. Another user or machine may have stored a newer copy.
    pub async fn load(&self, databases: &mut Databases) -> Vec<State> {
        let Persistence::Stored { directory } = &self.persistence else {
            return Vec::new();
        };
        let in_file = directory
            .as_ref()
            .and_then(|directory| fs::read(directory.join(self.file_name())).ok())
            .and_then(|bytes| serde_json::from_slice(&bytes).ok());
        let in_databases = databases.ask(|store| {
            let key = self.key.clone();
            async move { Ok(store.live_state(&key).await.ok().flatten()) }
        });
        let in_databases = in_databases.await.into_iter().flatten().flatten();
        in_databases.chain(in_file).collect()
    }

    pub async fn save(&mut self, databases: &Databases, state: &State) {
        let Persistence::Stored { directory } = &self.persistence else {
            return;
        };
        if let Some(store) = databases.responding().next()
            && store.save_live_state(&self.key, state).await.is_ok()
        {
            self.last_error = None;
            return;
        }
        let written = directory
            .as_ref()
            .ok_or(StorageError::NoDirectory)
            .and_then(|directory| {
                write(directory, &self.file_name(), state)
                    .map_err(|error| StorageError::Io(directory.clone(), error))
            });
        self.last_error = written.err();
    }

    /// Returns a warning, without a full stop, if the reconciliation state could not be saved last
    /// time.
    pub fn warning(&self) -> Option<String> {
        let error = self.last_error.as_ref()?;
        Some(format!(
            "Every run lists all of the provider's charges again, because the progress of \
             live reconciliation cannot be stored ({error}). Set XDG_STATE_HOME to a \
             directory that you can write to"
        ))
    }
}

/// Replaces the state file atomically, so that another run never reads a partial file. Only the
/// file's owner can read it.
fn write(directory: &Path, name: &str, state: &State) -> io::Result<()> {
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(directory)?;
    let mut file = tempfile::NamedTempFile::new_in(directory)?;
    file.write_all(&serde_json::to_vec(state)?)?;
    file.persist(directory.join(name))?;
    Ok(())
}
