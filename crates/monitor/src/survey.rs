//! What the console's lookups in the background have shown.

use serde::{Deserialize, Serialize};

use guard::standing::Standing;
use payments::ids::RecordId;
use payments::record::Record;
use payments::time::Instant;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Survey {
    /// Sorted by id.
    standings: Vec<Standing>,
    /// The time of the oldest result that was kept because the provider has not answered since.
    pub kept_since: Option<Instant>,
}

impl Survey {
    pub fn new(mut standings: Vec<Standing>) -> Self {
        standings.sort_by(|one, other| one.id.cmp(&other.id));
        Self {
            standings,
            kept_since: None,
        }
    }

    /// Returns `None` if the record has changed since its lookup.
    pub fn of_record(&self, record: &Record) -> Option<&Standing> {
        self.newest(&record.id)
            .filter(|found| found.version == record.version)
    }

    pub fn newest(&self, id: &RecordId) -> Option<&Standing> {
        let position = self.standings.binary_search_by(|one| one.id.cmp(id));
        self.standings.get(position.ok()?)
    }
}
