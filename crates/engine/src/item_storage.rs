//! Stores open items in schema `unstuck`, where all who watch the database share them. A user who may not write there
//! reads the shared items, and keeps her own in the state directory.

mod files;

use std::collections::BTreeSet;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::clock;
use crate::service_store::ServiceStore;
use files::{ItemFile, create_parent, write_json};
pub(crate) use files::{json_files, read_json};
use guard::plan::hash_plan_parts;
use monitor::snapshot::DataWarning;
use monitor::store_error::StoreError;
use reconcile::{OpenItems, ReconciliationState};
use store::comparing::stored_items::StoredItems;

/// The most ids that a warning about unreadable items names.
const MAX_NAMED_ITEMS: usize = 5;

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

/// What the database and the file are known to hold, so that only changes are written.
struct Stored<T> {
    /// `None` while the shared items have not been read.
    shared: Option<OpenItems<T>>,
    /// The ids of the shared items that cannot be read, and are therefore never written.
    unreadable_shared: BTreeSet<String>,
    local: OpenItems<T>,
    warnings: Vec<DataWarning>,
}

pub(crate) struct ItemStorage<T> {
    subject: String,
    environments: Vec<String>,
    /// The directory for the progress. The items are in a folder below it.
    directory: Option<PathBuf>,
    name: String,
    /// The name that release 0.4.0 gave the file. All databases of a host shared it, so it is read and never written.
    earlier_name: String,
    stored: Mutex<Stored<T>>,
}

impl<T: Clone + PartialEq + Serialize + DeserializeOwned> ItemStorage<T> {
    pub fn new(
        subject: String,
        local: &LocalState,
        databases: &[(String, Arc<ServiceStore>)],
    ) -> Self {
        let configuration = local.configuration.as_deref().unwrap_or(Path::new(""));
        let mut parts = vec![subject.clone(), configuration.display().to_string()];
        let mut earlier_parts = parts.clone();
        for (environment, store) in databases {
            let address = store.database_address();
            let first_word = address.split(' ').next().unwrap_or_default();
            let host = first_word.rsplit('/').next().unwrap_or_default();
            earlier_parts.extend([environment.clone(), host.to_owned()]);
            parts.extend([environment.clone(), address]);
        }
        Self {
            subject,
            environments: databases.iter().map(|(name, _)| name.clone()).collect(),
            directory: local.directory.clone(),
            name: file_name(&parts),
            earlier_name: file_name(&earlier_parts),
            stored: Mutex::new(Stored {
                shared: None,
                unreadable_shared: BTreeSet::new(),
                warnings: Vec::new(),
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
        Some(self.folder()?.join(&self.name))
    }

    fn lock(&self) -> MutexGuard<'_, Stored<T>> {
        self.stored.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the user's own items merged with the shared ones of each database, the first of which is written to.
    pub fn merge_with_own(&self, shared: Vec<Option<StoredItems>>) -> OpenItems<T> {
        let mut last = self.lock();
        let mut warnings = Vec::new();
        let local = self.read_own(&self.name, &last.local, &mut warnings);
        let earlier = self.read_own(&self.earlier_name, &last.local, &mut warnings);
        let mut all = local.clone().or(earlier).unwrap_or_default();
        let mut stored = Stored {
            shared: None,
            unreadable_shared: BTreeSet::new(),
            local: local.unwrap_or_default(),
            warnings,
        };
        for (index, (items, environment)) in shared.into_iter().zip(&self.environments).enumerate()
        {
            let Some(items) = items else { continue };
            let known: Vec<&OpenItems<T>> = last.shared.iter().chain([&all]).collect();
            let read = items.read(&known);
            let unreadable = read.unreadable_ids();
            let place = format!("table unstuck.live_item of {environment}");
            stored
                .warnings
                .extend(unreadable_items_warning(&unreadable, &place));
            all.merge(&read.items);
            if index == 0 {
                stored.shared = Some(read.items);
                stored.unreadable_shared = unreadable;
            }
        }
        *last = stored;
        all
    }

    fn read_own(
        &self,
        name: &str,
        known: &OpenItems<T>,
        warnings: &mut Vec<DataWarning>,
    ) -> Option<OpenItems<T>> {
        let path = self.folder()?.join(name);
        match ItemFile::read(&path) {
            Ok(file) => {
                let read = file?.items.read(&[known]);
                warnings.extend(unreadable_items_warning(
                    &read.unreadable_ids(),
                    &path.display().to_string(),
                ));
                Some(read.items)
            }
            Err(error) => {
                warnings.push(unreadable_file_warning(&path, &error));
                None
            }
        }
    }

    /// Says what could not be read when the items were last loaded.
    pub fn unreadable(&self) -> Vec<DataWarning> {
        self.lock().warnings.clone()
    }

    /// Returns what is open under other configurations and addresses on this machine, for an environment of the same
    /// name. What has ended there is left out, because that database may be a copy of ours.
    pub fn of_other_configurations(&self) -> OpenItems<T> {
        let mut all = OpenItems::default();
        let paths =
            json_files(self.folder().as_deref()).filter(|path| Some(path) != self.file().as_ref());
        for file in paths.filter_map(|path| ItemFile::read(&path).ok().flatten()) {
            if file.subject == self.subject
                && file
                    .environments
                    .iter()
                    .any(|name| self.has_environment(name))
            {
                let mut items = file.items.read::<T>(&[]).items;
                items.entries.retain(|_, item| item.content.is_some());
                all.merge(&items);
            }
        }
        all
    }

    /// Saves the items, and then the progress under its key. Both go to the same place, because whoever reads the
    /// progress passes over the periods in which the items were found.
    pub async fn save(
        &self,
        store: Option<&ServiceStore>,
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
        store: &ServiceStore,
        items: &OpenItems<T>,
        progress: Option<(&str, &ReconciliationState)>,
    ) -> Result<(), StoreError> {
        let newer = self
            .lock()
            .shared
            .as_ref()
            .map(|shared| items.newer_than(shared));
        let mut newer = newer.ok_or_else(|| StoreError::CannotAnswer {
            why: "the database has no shared items".to_owned(),
        })?;
        newer
            .entries
            .retain(|id, _| !self.lock().unreadable_shared.contains(id));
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
        let stored = ItemFile::read(&file)?.map(|file| file.items);
        let mut read = stored.unwrap_or_default().read(&[items]);
        read.items.merge(items);
        read.items.forget_long_closed(clock::now().0);
        let merged = ItemFile {
            version: Some(ItemFile::FORMAT_VERSION),
            subject: self.subject.clone(),
            environments: self.environments.clone(),
            items: read.into_stored()?,
        };
        write_json(&file, &merged)?;
        self.lock().local.merge(items);
        Ok(())
    }
}

fn file_name(parts: &[String]) -> String {
    let parts: Vec<&str> = parts.iter().map(String::as_str).collect();
    format!("{}.json", hash_plan_parts(&parts))
}

fn unreadable_file_warning(path: &Path, error: &io::Error) -> DataWarning {
    let next = if error.kind() == io::ErrorKind::PermissionDenied {
        "Run unstuck as the user who owns the file, or give the file and its folders to this user."
    } else {
        "Restore the file, or use the release that wrote it. Otherwise move it away, and run unstuck check --audit \
         with a `compare_back` in [policy] that reaches your oldest open problem."
    };
    DataWarning {
        what: format!(
            "The open items in {} cannot be read ({error})",
            path.display()
        ),
        next: next.to_owned(),
    }
}

fn unreadable_items_warning(ids: &BTreeSet<String>, place: &str) -> Option<DataWarning> {
    let named: Vec<&str> = ids
        .iter()
        .take(MAX_NAMED_ITEMS)
        .map(String::as_str)
        .collect();
    let named = named.join(", ");
    let what = match ids.len() {
        0 => return None,
        1 => format!("The open item {named} in {place} cannot be read"),
        count => format!("{count} open items in {place} cannot be read, among them {named}"),
    };
    let next = "Upgrade unstuck if a later release has written there. Otherwise settle each purchase with unstuck \
                triage, and then have its entry removed.";
    Some(DataWarning {
        what,
        next: next.to_owned(),
    })
}
