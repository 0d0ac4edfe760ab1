//! Sums the refusals of each client, route and key. `get_offenders.sql` does the same for a table.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use monitor::snapshot::RejectedClient;
use payments::ids::{Key, Scope};

use crate::MISSING_VALUE_PLACEHOLDER;

const MAX_LISTED_KEYS: usize = 40;
const MAX_SUMMED_CLIENTS: usize = 9;
/// A bounded tally keeps this many keys, and then as many sums of clients.
const MAX_KEPT_KEYS: usize = 500;

type RowId = (Scope, String, Option<Key>);

#[derive(Debug, Default)]
pub(crate) struct RefusalTally(BTreeMap<RowId, RejectedClient>);

impl RefusalTally {
    pub fn rows(&self) -> impl Iterator<Item = &RejectedClient> {
        self.0.values()
    }

    pub fn add(&mut self, row: RejectedClient) {
        self.0
            .entry(row_id(&row))
            .and_modify(|known| {
                known.conflicts = known.conflicts.saturating_add(row.conflicts);
                known.mismatches = known.mismatches.saturating_add(row.mismatches);
                known.last_at = known.last_at.max(row.last_at);
            })
            .or_insert(row);
    }

    /// Adds a row in bounded memory. Its counts are always kept, but its key and then its client may not be.
    pub fn add_bounded(&mut self, mut row: RejectedClient) {
        if self.0.len() >= MAX_KEPT_KEYS && !self.0.contains_key(&row_id(&row)) {
            forget_key(&mut row);
        }
        if self.0.len() >= 2 * MAX_KEPT_KEYS && !self.0.contains_key(&row_id(&row)) {
            row.scope = Scope::new(RejectedClient::OTHERS);
        }
        self.add(row);
    }

    /// Returns at most 50 rows that add up to all refusals, the most frequent first.
    pub fn into_list(self) -> Vec<RejectedClient> {
        let main_clients = self.main_clients();
        let mut rows: Vec<RejectedClient> = self.0.into_values().collect();
        rows.sort_by_key(|row| Reverse((row.has_reused_key(), refusals(row))));
        let mut listed = Self::default();
        for (place, mut row) in rows.into_iter().enumerate() {
            if place >= MAX_LISTED_KEYS {
                forget_key(&mut row);
                if !main_clients.contains(&row.scope) {
                    row.scope = Scope::new(RejectedClient::OTHERS);
                }
            }
            listed.add(row);
        }
        let mut rows: Vec<RejectedClient> = listed.0.into_values().collect();
        rows.sort_by_key(|row| Reverse(refusals(row)));
        rows
    }

    fn main_clients(&self) -> Vec<Scope> {
        let mut sums: BTreeMap<&Scope, u64> = BTreeMap::new();
        for row in self.rows() {
            let sum = sums.entry(&row.scope).or_default();
            *sum = sum.saturating_add(refusals(row));
        }
        let mut sums = Vec::from_iter(sums);
        sums.sort_by_key(|(_, sum)| Reverse(*sum));
        sums.truncate(MAX_SUMMED_CLIENTS);
        sums.into_iter().map(|(scope, _)| scope.clone()).collect()
    }
}

fn row_id(row: &RejectedClient) -> RowId {
    (row.scope.clone(), row.route.clone(), row.key.clone())
}

fn refusals(row: &RejectedClient) -> u64 {
    row.conflicts.saturating_add(row.mismatches)
}

fn forget_key(row: &mut RejectedClient) {
    MISSING_VALUE_PLACEHOLDER.clone_into(&mut row.route);
    row.key = None;
}
