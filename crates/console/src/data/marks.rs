//! Records that the operator marked, each at the version that was on screen. Marks survive polls,
//! sorting and filters.
//!
//! A mark never moves to another version or row. If its record changes or leaves the lists, the
//! mark is flagged and stays until the operator removes it.

use super::latest_poll::LatestPoll;
use payments::ids::{RecordId, VersionedRecordId};
use payments::money::{Money, Totals};
use payments::record::Record;

/// The maximum number of records that can be marked for a bulk action, which is about as many as a person can review.
pub const MAX_MARKED_RECORDS: usize = 25;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MarkedRecord {
    /// The payment record, at the version that it had when the operator marked it.
    pub target: VersionedRecordId,
    /// The record's amount at the time when it was marked.
    pub money: Option<Money>,
}

/// Whether a record that the operator marked for a bulk action has changed since, according to the displayed snapshot.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MarkedRecordState {
    /// The record has not changed since the operator marked it.
    Same,
    /// The record has changed since the operator marked it.
    Changed,
    /// The record is no longer in the list of stuck records or in the list of unknown payments.
    Gone,
    /// The state of the marked record is not known, because a list of payments could not be read.
    NotKnown,
}

/// The result of marking or unmarking a record for a bulk action.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MarkToggleResult {
    Marked,
    /// The record is no longer marked for a bulk action.
    Unmarked,
    /// The record is no longer marked for a bulk action, and it had changed since it was marked.
    UnmarkedChanged,
    /// The record was not marked, because the maximum number of records is already marked.
    Full,
}

/// The records that the operator has marked for a bulk action, in the order in which they were marked.
#[derive(Debug, Default)]
pub struct MarkedRecords(Vec<MarkedRecord>);

impl MarkedRecords {
    /// Marks a record for a bulk action at its current version, or unmarks it.
    pub(crate) fn toggle(&mut self, record: &Record) -> MarkToggleResult {
        if let Some(mark) = self.get(&record.id) {
            let changed = mark.target.version != record.version;
            self.remove(&record.id);
            return if changed {
                MarkToggleResult::UnmarkedChanged
            } else {
                MarkToggleResult::Unmarked
            };
        }
        if self.0.len() >= MAX_MARKED_RECORDS {
            return MarkToggleResult::Full;
        }
        self.0.push(MarkedRecord {
            target: record.id_and_version(),
            money: record.money.clone(),
        });
        MarkToggleResult::Marked
    }

    pub fn get(&self, id: &RecordId) -> Option<&MarkedRecord> {
        self.0.iter().find(|mark| mark.target.id == *id)
    }

    /// Unmarks one record.
    pub fn remove(&mut self, id: &RecordId) {
        self.0.retain(|mark| mark.target.id != *id);
    }

    /// Unmarks all records and returns their number.
    pub fn clear(&mut self) -> usize {
        std::mem::take(&mut self.0).len()
    }

    pub fn iter(&self) -> impl Iterator<Item = &MarkedRecord> {
        self.0.iter()
    }

    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether nothing is marked.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn ids(&self) -> Vec<RecordId> {
        self.iter().map(|mark| mark.target.id.clone()).collect()
    }

    /// Formats the number of marked records and their total amount, such as `3, EUR 151.90 + JPY 1,200`.
    pub(crate) fn count_and_total_label(&self) -> String {
        let totals: Totals = self.iter().filter_map(|mark| mark.money.clone()).collect();
        let unpriced = self.iter().filter(|mark| mark.money.is_none()).count();
        let mut parts = vec![self.len().to_string()];
        parts.extend((!totals.is_empty()).then(|| totals.to_string()));
        parts.extend((unpriced > 0).then(|| format!("{unpriced} whose amount is NOT KNOWN")));
        parts.join(", ")
    }

    /// Returns one phrase for each non-zero count of marked records that have changed since they were marked, are no
    /// longer listed, or could not be checked.
    pub(crate) fn describe_changed_records(&self, latest_poll: &LatestPoll) -> Vec<String> {
        let count = |state| {
            self.iter()
                .filter(|mark| mark.state_in_latest_poll(latest_poll) == state)
                .count()
        };
        let message = [
            (
                count(MarkedRecordState::Changed),
                "changed since marked (~)",
            ),
            (count(MarkedRecordState::Gone), "no longer listed"),
            (
                count(MarkedRecordState::NotKnown),
                "NOT KNOWN: a list could not be read",
            ),
        ];
        message
            .into_iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, what)| format!("{count} {what}"))
            .collect()
    }
}

impl MarkedRecord {
    /// Compares the version at which the record was marked with its version in the latest poll.
    pub(crate) fn state_in_latest_poll(&self, latest_poll: &LatestPoll) -> MarkedRecordState {
        match latest_poll.find_listed_record(&self.target.id) {
            Some(record) if record.version == self.target.version => MarkedRecordState::Same,
            Some(_) => MarkedRecordState::Changed,
            None => {
                let read = latest_poll
                    .snapshot()
                    .is_some_and(|s| s.stuck.value().is_some() && s.unknown.value().is_some());
                if read {
                    MarkedRecordState::Gone
                } else {
                    MarkedRecordState::NotKnown
                }
            }
        }
    }
}
