//! Keeps the violations of rules, and how far each rule has read, for later runs and for other machines.

use std::sync::Arc;

use crate::item_storage::{ItemStorage, LocalState, StorageError};
use crate::service_store::ServiceStore;
use monitor::snapshot::DataWarning;
use monitor::store_error::StoreError;
use reconcile::{OpenViolations, RememberedViolation};

pub struct ViolationMemory {
    store: Arc<ServiceStore>,
    storage: ItemStorage<RememberedViolation>,
}

impl ViolationMemory {
    pub fn new(local: &LocalState, environment: &str, store: Arc<ServiceStore>) -> Self {
        let databases = [(environment.to_owned(), Arc::clone(&store))];
        Self {
            storage: ItemStorage::new("rules".to_owned(), local, &databases),
            store,
        }
    }

    pub(crate) async fn load(&self) -> Result<OpenViolations, StoreError> {
        let shared = self
            .store
            .load_open_items_beside_polls(self.storage.subject())
            .await?;
        let mut items = self.storage.merge_with_own(vec![shared]);
        // Only their times are used, so those of another database can do no harm. Its position could skip our rows.
        let mut others = self.storage.of_other_configurations();
        others.compared_to = items.compared_to.or(others.compared_to);
        others.entries.retain(|id, _| {
            items
                .entries
                .get(id)
                .is_none_or(|own| own.content.is_none())
        });
        items.merge(&others);
        Ok(items)
    }

    pub(crate) async fn save(&self, items: &OpenViolations) -> Result<(), StorageError> {
        self.storage.save(Some(&self.store), items, None).await
    }

    pub(crate) fn unreadable(&self) -> Vec<DataWarning> {
        self.storage.unreadable()
    }
}
