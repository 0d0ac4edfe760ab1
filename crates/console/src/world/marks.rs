//! Records that the operator marked, each at the version that was on screen. Marks survive polls,
//! sorting and filters.
//!
//! A mark never moves to another version or row. If its record changes or leaves the lists, the
//! mark is flagged and stays until the operator removes it.

use super::latest_poll::LatestPoll;
use payments::ids::{RecordId, Target};
use payments::money::{Money, Totals};
use payments::record::Record;

/// The maximum number of marks, which is about as many as a person can review.
pub const MOST_MARKS: usize = 25;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Mark {
    /// The record at the version that was marked.
    pub target: Target,
    /// Its amount, when it was marked.
    pub money: Option<Money>,
}

/// The state of a mark compared with the snapshot on screen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum MarkState {
    /// The record is as it was marked.
    Same,
    /// The record has another version.
    Changed,
    /// The record is on neither list any more.
    Gone,
    /// A list could not be read.
    NotKnown,
}

/// The result of toggling a mark.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Toggled {
    Marked,
    /// The mark was removed.
    Unmarked,
    /// The mark was removed, and the record had changed since it was set.
    UnmarkedChanged,
    /// The limit of marks is reached.
    Full,
}

/// All marks, in the order they were made.
#[derive(Debug, Default)]
pub struct Marks(Vec<Mark>);

impl Marks {
    /// Marks a record at its current version, or unmarks it.
    pub fn toggle(&mut self, record: &Record) -> Toggled {
        if let Some(mark) = self.get(&record.id) {
            let changed = mark.target.version != record.version;
            self.remove(&record.id);
            return if changed {
                Toggled::UnmarkedChanged
            } else {
                Toggled::Unmarked
            };
        }
        if self.0.len() >= MOST_MARKS {
            return Toggled::Full;
        }
        self.0.push(Mark {
            target: record.target(),
            money: record.money.clone(),
        });
        Toggled::Marked
    }

    pub fn get(&self, id: &RecordId) -> Option<&Mark> {
        self.0.iter().find(|mark| mark.target.id == *id)
    }

    /// Removes one mark.
    pub fn remove(&mut self, id: &RecordId) {
        self.0.retain(|mark| mark.target.id != *id);
    }

    /// Removes all marks and returns their number.
    pub fn clear(&mut self) -> usize {
        std::mem::take(&mut self.0).len()
    }

    pub fn iter(&self) -> impl Iterator<Item = &Mark> {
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

    /// Formats the count and the total, such as `3, EUR 151.90 + JPY 1,200`.
    pub fn summary(&self) -> String {
        let totals: Totals = self.iter().filter_map(|mark| mark.money.clone()).collect();
        let unpriced = self.iter().filter(|mark| mark.money.is_none()).count();
        let mut parts = vec![self.len().to_string()];
        parts.extend((!totals.is_empty()).then(|| totals.to_string()));
        parts.extend((unpriced > 0).then(|| format!("{unpriced} whose amount is NOT KNOWN")));
        parts.join(", ")
    }

    /// Describes the marks whose records changed.
    pub fn changes(&self, latest_poll: &LatestPoll) -> Vec<String> {
        let count = |state| {
            self.iter()
                .filter(|mark| mark.standing(latest_poll) == state)
                .count()
        };
        let message = [
            (count(MarkState::Changed), "changed since marked (~)"),
            (count(MarkState::Gone), "no longer listed"),
            (
                count(MarkState::NotKnown),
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

impl Mark {
    /// Compares the marked version with the latest poll.
    pub fn standing(&self, latest_poll: &LatestPoll) -> MarkState {
        match latest_poll.record(&self.target.id) {
            Some(record) if record.version == self.target.version => MarkState::Same,
            Some(_) => MarkState::Changed,
            None => {
                let read = latest_poll
                    .snapshot()
                    .is_some_and(|s| s.stuck.value().is_some() && s.unknown.value().is_some());
                if read {
                    MarkState::Gone
                } else {
                    MarkState::NotKnown
                }
            }
        }
    }
}
