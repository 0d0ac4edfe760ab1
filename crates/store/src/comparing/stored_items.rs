//! Open items as the database and the state directory hold them.
//!
//! Each entry stays JSON text until it is read by itself, so that one which is damaged, or comes from a later release,
//! neither hides the others nor is lost when they are saved.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};

use payments::time::Instant;
use reconcile::{OpenItem, OpenItems};

/// The format of an entry. One without a version has version 1.
const FORMAT_VERSION: u64 = 1;

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct StoredItems {
    pub(crate) compared_to: Option<Instant>,
    pub(crate) entries: BTreeMap<String, Box<RawValue>>,
}

/// The items of one place, and the entries there that this release cannot read.
#[derive(Debug)]
pub struct ReadItems<T> {
    pub items: OpenItems<T>,
    unreadable: BTreeMap<String, Box<RawValue>>,
}

#[derive(Serialize)]
struct VersionedEntry<'a, T> {
    version: u64,
    #[serde(flatten)]
    item: &'a OpenItem<T>,
}

#[derive(Deserialize)]
struct EntryHeader {
    #[serde(default = "first_version")]
    version: u64,
    /// It has to be present, because only an explicit null says that an item has ended.
    #[serde(rename = "content")]
    _content: IgnoredAny,
}

fn first_version() -> u64 {
    1
}

impl StoredItems {
    pub(crate) fn of<'a, T: Serialize + 'a>(
        compared_to: Option<Instant>,
        items: impl IntoIterator<Item = (&'a String, &'a OpenItem<T>)>,
    ) -> serde_json::Result<Self> {
        let mut entries = BTreeMap::new();
        for (id, item) in items {
            let version = FORMAT_VERSION;
            entries.insert(id.clone(), to_raw_value(&VersionedEntry { version, item })?);
        }
        Ok(Self {
            compared_to,
            entries,
        })
    }

    /// Reads the entries. One that is also in `known` is cloned from there, so that both share a charge's memory.
    pub fn read<T>(self, known: &[&OpenItems<T>]) -> ReadItems<T>
    where
        T: DeserializeOwned + Clone + PartialEq,
    {
        let mut items = OpenItems {
            compared_to: self.compared_to,
            entries: BTreeMap::new(),
        };
        let mut unreadable = BTreeMap::new();
        for (id, entry) in self.entries {
            if let Some(item) = read_entry(&entry) {
                let mut copies = known.iter().filter_map(|known| known.entries.get(&id));
                let same = copies.find(|copy| **copy == item).cloned();
                items.entries.insert(id, same.unwrap_or(item));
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
    pub fn into_stored(self) -> serde_json::Result<StoredItems> {
        let mut stored = StoredItems::of(self.items.compared_to, &self.items.entries)?;
        stored.entries.extend(self.unreadable);
        Ok(stored)
    }
}

fn read_entry<T: DeserializeOwned>(entry: &RawValue) -> Option<OpenItem<T>> {
    let header: EntryHeader = serde_json::from_str(entry.get()).ok()?;
    if header.version > FORMAT_VERSION {
        return None;
    }
    serde_json::from_str(entry.get()).ok()
}
