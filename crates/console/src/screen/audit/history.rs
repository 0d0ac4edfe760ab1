//! The part of the audit log that the Log has read: the newest entries of each poll, and older pages on demand.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use guard::log::LogEntry;
use payments::ids::LogId;

const PAGE: i64 = 2_000;
/// The number of entries, counted from the newest, that the Log reaches.
pub const MAX_ENTRIES: i64 = 100_000;

/// The entries by id. An id that was asked for and not returned has none.
#[derive(Debug, Clone, Default)]
pub struct History(BTreeMap<LogId, Option<LogEntry>>);

impl History {
    /// Adds the entries of a poll, newest first, and returns whether that changed anything.
    pub fn add_newest(&mut self, entries: &[LogEntry]) -> bool {
        let newest = entries.iter().map(|entry| entry.id.0).max().unwrap_or(0);
        if newest == self.total()
            && entries
                .iter()
                .all(|entry| self.get(entry.id) == Some(entry))
        {
            return false;
        }
        // After a restore or a failover, the same ids may stand for other entries.
        if newest < self.total()
            || entries
                .iter()
                .any(|entry| self.get(entry.id).is_some_and(|known| known != entry))
        {
            self.0.clear();
        }
        self.0
            .extend(entries.iter().map(|entry| (entry.id, Some(entry.clone()))));
        self.0 = self.0.split_off(&LogId(self.oldest_in_reach()));
        true
    }

    pub fn add_page(&mut self, ids: &RangeInclusive<LogId>, entries: Vec<LogEntry>) {
        for id in ids.start().0..=ids.end().0 {
            self.0.entry(LogId(id)).or_default();
        }
        self.0
            .extend(entries.into_iter().map(|entry| (entry.id, Some(entry))));
    }

    pub fn get(&self, id: LogId) -> Option<&LogEntry> {
        self.0.get(&id)?.as_ref()
    }

    /// Returns the entries, oldest first.
    pub fn entries(&self) -> impl DoubleEndedIterator<Item = &LogEntry> {
        self.0.values().flatten()
    }

    /// Returns the number of entries in the whole log, whose ids have no gaps.
    pub fn total(&self) -> i64 {
        self.0.last_key_value().map_or(0, |(id, _)| id.0)
    }

    fn oldest_in_reach(&self) -> i64 {
        self.total().saturating_sub(MAX_ENTRIES - 1).max(1)
    }

    /// Returns the newest ids that are not read yet.
    pub fn next_page(&self) -> Option<RangeInclusive<LogId>> {
        let mut last = self.total();
        let mut first = self.oldest_in_reach();
        for id in self.0.keys().rev() {
            if id.0 < last {
                first = id.0 + 1;
                break;
            }
            last = last.saturating_sub(1);
        }
        (first <= last).then(|| LogId(first.max(last - PAGE + 1))..=LogId(last))
    }

    /// Whether entries that are older than this one have been read, so that it lies in a gap.
    pub fn has_older_than(&self, id: LogId) -> bool {
        self.0.range(..id).next().is_some()
    }
}
