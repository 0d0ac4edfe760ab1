//! Open items as the database and the state directory hold them.
//!
//! Each entry stays JSON until it is read by itself, so that one which is damaged, or comes from a later release,
//! neither hides the others nor is lost when they are saved.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use payments::live::{OpenItem, OpenItems};
use payments::time::Instant;

/// The format of an entry. One without a version has version 1.
const FORMAT_VERSION: u64 = 1;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct StoredItems {
    pub(crate) compared_to: Option<Instant>,
    pub(crate) entries: BTreeMap<String, Value>,
}

/// The items of one place, and the entries there that this release cannot read.
#[derive(Debug)]
pub struct ReadItems<T> {
    pub items: OpenItems<T>,
    unreadable: BTreeMap<String, Value>,
}

impl StoredItems {
    pub(crate) fn of<T: Serialize>(items: &OpenItems<T>) -> Self {
        let mut entries = BTreeMap::new();
        for (id, item) in &items.entries {
            let mut entry = json!(item);
            if let Some(fields) = entry.as_object_mut() {
                fields.insert("version".to_owned(), FORMAT_VERSION.into());
            }
            entries.insert(id.clone(), entry);
        }
        Self {
            compared_to: items.compared_to,
            entries,
        }
    }

    pub fn read<T: DeserializeOwned>(self) -> ReadItems<T> {
        let mut items = OpenItems {
            compared_to: self.compared_to,
            entries: BTreeMap::new(),
        };
        let mut unreadable = BTreeMap::new();
        for (id, entry) in self.entries {
            if let Some(item) = read_entry(&entry) {
                items.entries.insert(id, item);
            } else {
                unreadable.insert(id, entry);
            }
        }
        ReadItems { items, unreadable }
    }
}

impl<T: Serialize> ReadItems<T> {
    pub fn unreadable_ids(&self) -> BTreeSet<String> {
        self.unreadable.keys().cloned().collect()
    }

    /// Returns what to store. An unreadable entry stays as it was, even if there is a new item with its id.
    pub fn into_stored(self) -> StoredItems {
        let mut stored = StoredItems::of(&self.items);
        stored.entries.extend(self.unreadable);
        stored
    }
}

fn read_entry<T: DeserializeOwned>(entry: &Value) -> Option<OpenItem<T>> {
    let version = entry.get("version").map_or(Some(1), Value::as_u64)?;
    // Only an explicit null says that an item has ended.
    if version > FORMAT_VERSION || entry.get("content").is_none() {
        return None;
    }
    OpenItem::deserialize(entry).ok()
}
