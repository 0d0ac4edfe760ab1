//! Finds a row that every finish writes, such as the balance of the only campaign.
//!
//! A row keeps only its last write, so it shows one finish at most, where the other searches ask for several.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use chrono::TimeDelta;
use payments::time::Instant;

use super::names::Subject;
use super::next_statement::{JUST_AFTER, is_counter, is_stamp};
use super::search::{Matches, SEVERAL};
use super::table::{Column, Row, Table};
use super::witness::Witness;
use crate::changes::is_last_change_name;
use crate::history::RehearsedRecoveryStep;
use crate::value::{StoredTime, scalar_text};

/// How far the time of a parent row may be from that of the finish, if it has a transaction of its own.
const NEXT_MOMENT: TimeDelta = TimeDelta::seconds(1);

/// The parts of a column's name which say that it adds money up.
const SUM_WORDS: [&str; 11] = [
    "balance",
    "amount",
    "total",
    "raised",
    "collected",
    "funded",
    "pledged",
    "donated",
    "received",
    "revenue",
    "earn",
];

pub(super) struct CommonRowSearch<'s> {
    table: &'s Table,
    /// The paid payments with their positions among the witnesses, beginning with the one that was finished last.
    paid: Vec<(usize, &'s Witness)>,
    /// The offsets from UTC that times without a zone may have, in seconds.
    offsets: &'s BTreeSet<i64>,
}

impl<'s> CommonRowSearch<'s> {
    pub fn new(table: &'s Table, witnesses: &'s [Witness], offsets: &'s BTreeSet<i64>) -> Self {
        let mut paid: Vec<(usize, &Witness)> = witnesses.iter().enumerate().collect();
        paid.retain(|(_, witness)| witness.is_finished_by(RehearsedRecoveryStep::Adopt));
        paid.sort_by_key(|(_, witness)| Reverse((witness.window.1, transaction_of(witness))));
        Self {
            table,
            paid,
            offsets,
        }
    }

    /// Returns the keys of the rows that the paid payments refer to, if they are too few to show several finishes.
    pub fn parent_keys(&self) -> BTreeSet<&'s str> {
        let keys = self
            .paid
            .iter()
            .flat_map(|(_, witness)| self.keys_named_by(witness));
        let keys: BTreeSet<&str> = keys.collect();
        if keys.len() < SEVERAL {
            keys
        } else {
            BTreeSet::new()
        }
    }

    fn keys_named_by(&self, witness: &'s Witness) -> impl Iterator<Item = &'s str> + use<'s> {
        let table = self.table;
        let names = witness.names.iter();
        names
            .filter(move |name| {
                matches!(name.subject, Subject::Related(_)) && name.is_key_of(table)
            })
            .map(|name| name.value.as_str())
    }

    /// Returns the newest payments that refer to each parent row. Workers overlap, so any of them may have written last.
    fn parents<'r>(&self, rows: &'r [Row]) -> Vec<Parent<'r, 's>> {
        let keys = self.parent_keys();
        let mut parents = Vec::new();
        for (position, row) in rows.iter().enumerate() {
            let key = self
                .table
                .last_key()
                .and_then(|column| scalar_text(row.values.get(column.name())?));
            let Some(key) = key.filter(|key| keys.contains(key.as_str())) else {
                continue;
            };
            let mut newest = self.paid.clone();
            newest.retain(|(_, witness)| self.keys_named_by(witness).any(|named| named == key));
            newest.truncate(SEVERAL);
            parents.push(Parent {
                position,
                row,
                newest,
            });
        }
        parents
    }

    /// Returns the parent rows that the newest finish has written.
    pub fn written_parents(&self, rows: &[Row]) -> Matches {
        let mut matches = Matches::new();
        for parent in self.parents(rows) {
            let mut newest = parent.newest.iter();
            let writer = newest.find(|(_, witness)| {
                is_in_transaction(parent.row, witness)
                    || self.is_dated_with_finish(parent.row, witness)
            });
            if let Some((nth, _)) = writer {
                matches.entry(*nth).or_default().insert(parent.position);
            }
        }
        matches
    }

    /// Returns the counters that the newest finish has changed without naming them, such as the stock of a single product.
    pub fn written_counters(&self, rows: &[Row]) -> Matches {
        let mut matches = Matches::new();
        if !self.table.columns.iter().any(is_counter) {
            return matches;
        }
        for (nth, witness) in self.paid.iter().take(SEVERAL) {
            for (position, row) in rows.iter().enumerate() {
                if is_in_transaction(row, witness) && !self.is_made_since(witness.started, row) {
                    matches.entry(*nth).or_default().insert(position);
                }
            }
        }
        matches
    }

    /// Whether a parent row adds money up, and has changed since its newest sampled payment. That write has replaced any
    /// trace of the finish. In a busy shop it may be the very next payment.
    pub fn has_overwritten_sum(&self, rows: &[Row]) -> bool {
        self.table.columns.iter().any(is_sum)
            && self
                .parents(rows)
                .iter()
                .any(|parent| self.is_overwritten(parent))
    }

    fn is_overwritten(&self, parent: &Parent<'_, '_>) -> bool {
        let Some((_, newest)) = parent.newest.first() else {
            return false;
        };
        if self.is_made_since(newest.started, parent.row) {
            return false;
        }
        if let Some(finish) = transaction_of(newest) {
            return parent.row.xmin.parse().is_ok_and(|own: i64| own > finish);
        }
        let changes = self.change_times(parent.row, newest);
        !changes.is_empty() && changes.iter().all(|time| *time > newest.window.0)
    }

    fn is_dated_with_finish(&self, row: &Row, witness: &Witness) -> bool {
        let distance = row.xmin.parse::<i64>().ok().zip(transaction_of(witness));
        let is_next = distance.is_some_and(|(own, finish)| JUST_AFTER.contains(&(own - finish)));
        // A time as near to the payment's start may be that of the checkout.
        let is_at_finish = |time: &Instant| {
            witness.moments.iter().any(|moment| {
                let gap = (*time - *moment).abs();
                gap <= NEXT_MOMENT && gap < (*time - witness.started).abs()
            })
        };
        let changes = self.change_times(row, witness);
        changes
            .iter()
            .any(|time| witness.covers(*time) && (is_next || is_at_finish(time)))
    }

    /// Returns each reading of the times at which a row says that it was last changed.
    fn change_times(&self, row: &Row, witness: &Witness) -> Vec<Instant> {
        let mut times = Vec::new();
        for column in &self.table.columns {
            if column.is_time()
                && is_last_change_name(column.name())
                && let Some(time) = StoredTime::in_row(&row.values, column.name(), witness.started)
            {
                times.extend(self.offsets.iter().map(|offset| time.utc_instant(*offset)));
            }
        }
        times
    }

    fn is_made_since(&self, started: Instant, row: &Row) -> bool {
        let columns = self.table.columns.iter();
        columns
            .filter(|column| is_stamp(column) && !is_last_change_name(column.name()))
            .filter_map(|column| StoredTime::in_row(&row.values, column.name(), started))
            .any(|time| time.at >= started)
    }
}

struct Parent<'r, 's> {
    position: usize,
    row: &'r Row,
    newest: Vec<(usize, &'s Witness)>,
}

fn transaction_of(witness: &Witness) -> Option<i64> {
    witness.xmin.as_ref()?.parse().ok()
}

fn is_in_transaction(row: &Row, witness: &Witness) -> bool {
    witness.xmin.as_ref() == Some(&row.xmin)
}

fn is_sum(column: &Column) -> bool {
    let name = column.name().to_lowercase();
    is_counter(column) && SUM_WORDS.iter().any(|word| name.contains(word))
}
