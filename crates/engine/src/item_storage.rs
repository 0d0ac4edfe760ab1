//! Stores open items in schema `unstuck`, where all who watch the database share them. A user who may not write there
//! reads the shared items, and keeps her own in the state directory.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Write as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::clock;
use guard::plan::hash_plan_parts;
use monitor::store_error::StoreError;
use payments::live::{OpenItems, ReconciliationState};
use store::postgres::PgStore;

/// Where a user keeps what cannot be stored in the database.
#[derive(Debug, Clone, Default)]
pub struct LocalState {
    pub directory: Option<PathBuf>,
    /// The configuration file. It keeps apart two shops on one machine that use the same names.
    pub configuration: Option<PathBuf>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum StorageError {
    #[error("neither XDG_STATE_HOME nor HOME is set")]
    NoDirectory,
    #[error("{0}: {1}")]
    Io(PathBuf, io::Error),
}

#[derive(Serialize, Deserialize)]
struct ItemFile<T> {
    subject: String,
    environments: Vec<String>,
    items: OpenItems<T>,
}

/// What the database and the file are known to hold, so that only changes are written.
struct Stored<T> {
    /// `None` while the shared items have not been read.
    shared: Option<OpenItems<T>>,
    local: OpenItems<T>,
}

pub(crate) struct ItemStorage<T> {
    subject: String,
    environments: Vec<String>,
    /// The directory for the progress. The items are in a folder below it.
    directory: Option<PathBuf>,
    name: String,
    stored: Mutex<Stored<T>>,
}

impl<T: Clone + PartialEq + Serialize + DeserializeOwned> ItemStorage<T> {
    pub fn new(subject: String, local: &LocalState, databases: &[(String, Arc<PgStore>)]) -> Self {
        let configuration = local.configuration.as_deref().unwrap_or(Path::new(""));
        let mut parts = vec![subject.clone(), configuration.display().to_string()];
        parts.extend(
            databases
                .iter()
                .flat_map(|(name, store)| [name.clone(), store.database_name()]),
        );
        Self {
            subject,
            environments: databases.iter().map(|(name, _)| name.clone()).collect(),
            directory: local.directory.clone(),
            name: hash_plan_parts(&parts.iter().map(String::as_str).collect::<Vec<_>>())
                .to_string(),
            stored: Mutex::new(Stored {
                shared: None,
                local: OpenItems::default(),
            }),
        }
    }

    pub fn subject(&self) -> &str {
        &self.subject
    }

    pub fn directory(&self) -> Option<&Path> {
        self.directory.as_deref()
    }

    pub fn has_environment(&self, name: &str) -> bool {
        self.environments.iter().any(|own| own == name)
    }

    fn folder(&self) -> Option<PathBuf> {
        Some(self.directory.as_ref()?.join("items"))
    }

    fn file(&self) -> Option<PathBuf> {
        Some(self.folder()?.join(format!("{}.json", self.name)))
    }

    fn lock(&self) -> MutexGuard<'_, Stored<T>> {
        self.stored.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the user's own items merged with the shared ones of each database, the first of which is written to.
    pub fn merge_with_own(&self, shared: Vec<Option<OpenItems<T>>>) -> OpenItems<T> {
        let local = self.file().and_then(|file| read_json::<ItemFile<T>>(&file));
        let local = local.map(|file| file.items).unwrap_or_default();
        let mut all = local.clone();
        for items in shared.iter().flatten() {
            all.merge(items);
        }
        *self.lock() = Stored {
            shared: shared.into_iter().next().flatten(),
            local,
        };
        all
    }

    /// Returns the items that other configurations on this machine keep for an environment of the same name.
    pub fn of_other_configurations(&self) -> OpenItems<T> {
        let mut all = OpenItems::default();
        let files =
            json_files(self.folder().as_deref()).filter(|file| Some(file) != self.file().as_ref());
        for file in files.filter_map(|file| read_json::<ItemFile<T>>(&file)) {
            if file.subject == self.subject
                && file
                    .environments
                    .iter()
                    .any(|one| self.has_environment(one))
            {
                all.merge(&file.items);
            }
        }
        all
    }

    /// Saves the items, and then the progress under its key. Both go to the same place, because whoever reads the
    /// progress passes over the periods in which the items were found.
    pub async fn save(
        &self,
        store: Option<&PgStore>,
        items: &OpenItems<T>,
        progress: Option<(&str, &ReconciliationState)>,
    ) -> Result<(), StorageError> {
        if let Some(store) = store
            && self.save_shared(store, items, progress).await.is_ok()
        {
            return Ok(());
        }
        let directory = self.directory.as_ref().ok_or(StorageError::NoDirectory)?;
        let written = self.save_own(items).and_then(|()| match progress {
            Some((key, state)) => write_json(&directory.join(format!("{key}.json")), state),
            None => Ok(()),
        });
        written.map_err(|error| StorageError::Io(directory.clone(), error))
    }

    async fn save_shared(
        &self,
        store: &PgStore,
        items: &OpenItems<T>,
        progress: Option<(&str, &ReconciliationState)>,
    ) -> Result<(), StoreError> {
        let newer = self
            .lock()
            .shared
            .as_ref()
            .map(|shared| items.newer_than(shared));
        let newer = newer.ok_or_else(|| StoreError::CannotAnswer {
            why: "the database has no shared items".to_owned(),
        })?;
        if !newer.is_empty() || progress.is_some() {
            Box::pin(store.save_open_items(&self.subject, &newer, progress)).await?;
        }
        if let Some(shared) = &mut self.lock().shared {
            shared.merge(&newer);
        }
        Ok(())
    }

    fn save_own(&self, items: &OpenItems<T>) -> io::Result<()> {
        let Some(file) = self
            .file()
            .filter(|_| !items.newer_than(&self.lock().local).is_empty())
        else {
            return Ok(());
        };
        create_parent(&file)?;
        // Another process may be merging its own items.
        let lock = File::create(file.with_extension("lock"))?;
        lock.lock()?;
        let stored = read_json::<ItemFile<T>>(&file);
        if stored.is_none() && file.exists() {
            fs::rename(&file, file.with_extension("damaged"))?;
        }
        let mut merged = ItemFile {
            subject: self.subject.clone(),
            environments: self.environments.clone(),
            items: stored.map(|file| file.items).unwrap_or_default(),
        };
        merged.items.merge(items);
        merged.items.forget_long_closed(clock::now().0);
        write_json(&file, &merged)?;
        self.lock().local.merge(items);
        Ok(())
    }
}

pub(crate) fn json_files(folder: Option<&Path>) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = folder.and_then(|folder| fs::read_dir(folder).ok());
    let paths = entries
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path());
    paths.filter(|path| path.extension().is_some_and(|ending| ending == "json"))
}

pub(crate) fn read_json<T: DeserializeOwned>(file: &Path) -> Option<T> {
    serde_json::from_slice(&fs::read(file).ok()?).ok()
}

fn create_parent(file: &Path) -> io::Result<&Path> {
    let directory = file.parent().ok_or(io::ErrorKind::NotFound)?;
    DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(directory)?;
    Ok(directory)
}

/// Replaces a file atomically, so that another run never reads a part of it. Only its owner can read it.
fn write_json(file: &Path, value: &impl Serialize) -> io::Result<()> {
    let mut new = tempfile::NamedTempFile::new_in(create_parent(file)?)?;
    new.write_all(&serde_json::to_vec(value)?)?;
    new.persist(file)?;
    Ok(())
}
