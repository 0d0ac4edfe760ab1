//! Open items are the problems that stay until somebody has seen them end.
//!
//! Every process that watches a database keeps its own copy, and copies are merged item by item. The entry that rests
//! on the newer reading wins, so a process with an old reading can neither close nor reopen an item.

use std::collections::BTreeMap;

use chrono::TimeDelta;
use serde::{Deserialize, Serialize};

use crate::ended::EndedFinding;
use payments::time::{Instant, Seconds};

/// How long the end of an item is remembered. An older copy that returns later is judged again.
const CLOSED_ITEM_RETENTION: Seconds = Seconds(30 * 86_400);

/// How long before our own round another process may have closed an item without our seeing it.
const ROUND_OVERLAP: Seconds = Seconds(900);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenItem<T> {
    /// When the evidence was read, such as a charge from its provider.
    pub read_at: Instant,
    pub judged_at: Instant,
    /// What is open, or `None` once the item has ended.
    pub content: Option<T>,
    /// The last finding of a charge, once that finding is over. The item itself may still be open.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended_finding: Option<Box<EndedFinding>>,
}

impl<T> OpenItem<T> {
    fn revision(&self) -> (Instant, Instant) {
        (self.read_at, self.judged_at)
    }
}

/// The items of one subject, such as a provider or the rules.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenItems<T> {
    /// The time up to which everything has been compared without a gap, so that no older item is missing.
    pub compared_to: Option<Instant>,
    pub entries: BTreeMap<String, OpenItem<T>>,
}

impl<T> Default for OpenItems<T> {
    fn default() -> Self {
        Self {
            compared_to: None,
            entries: BTreeMap::new(),
        }
    }
}

impl<T: Clone + PartialEq> OpenItems<T> {
    pub fn is_empty(&self) -> bool {
        self.compared_to.is_none() && self.entries.is_empty()
    }

    pub fn open(&self) -> impl Iterator<Item = (&String, &T)> {
        let all = self.entries.iter();
        all.filter_map(|(id, item)| Some((id, item.content.as_ref()?)))
    }

    /// Counts the items that may have been open when a round began. Another process's round may have overlapped it.
    pub(super) fn count_open_since(&self, round: Option<Instant>) -> usize {
        let since = round.map(|at| ROUND_OVERLAP.before(at));
        self.entries
            .values()
            .filter(|item| item.content.is_some() || Some(item.judged_at) >= since)
            .count()
    }

    /// Opens, changes or closes an item.
    pub fn record(&mut self, id: &str, read_at: Instant, content: Option<T>, now: Instant) {
        let known = self.entries.get(id);
        if known.is_some_and(|known| known.content == content && known.read_at >= read_at) {
            return;
        }
        // Each change needs a later revision than the one before it, at the precision of PostgreSQL.
        let earliest = known.map(|known| known.judged_at + TimeDelta::milliseconds(1));
        let item = OpenItem {
            read_at: known.map_or(read_at, |known| known.read_at.max(read_at)),
            judged_at: earliest.map_or(now, |earliest| earliest.max(now)),
            content,
            ended_finding: known.and_then(|known| known.ended_finding.clone()),
        };
        self.entries.insert(id.to_owned(), item);
    }

    /// Returns what `other` lacks of these items.
    #[must_use]
    pub fn newer_than(&self, other: &Self) -> Self {
        let is_newer = |(id, item): &(&String, &OpenItem<T>)| {
            let known = other.entries.get(*id);
            known.is_none_or(|known| known.revision() < item.revision())
        };
        let entries = self.entries.iter().filter(is_newer);
        Self {
            compared_to: self.compared_to.filter(|at| Some(*at) > other.compared_to),
            entries: entries.map(|(id, one)| (id.clone(), one.clone())).collect(),
        }
    }

    pub fn merge(&mut self, other: &Self) {
        let newer = other.newer_than(self);
        self.compared_to = newer.compared_to.or(self.compared_to);
        self.entries.extend(newer.entries);
    }

    pub fn forget_long_closed(&mut self, now: Instant) {
        let oldest = CLOSED_ITEM_RETENTION.before(now);
        self.entries
            .retain(|_, item| item.content.is_some() || item.judged_at > oldest);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(second: i64) -> Instant {
        Instant::from_timestamp(second, 0).unwrap()
    }

    fn with(id: &str, read: i64, content: Option<u8>, judged: i64) -> OpenItems<u8> {
        let mut items = OpenItems::default();
        items.record(id, at(read), content, at(judged));
        items
    }

    fn merged(mut one: OpenItems<u8>, other: &OpenItems<u8>) -> Vec<u8> {
        let mut reverse = other.clone();
        reverse.merge(&one);
        one.merge(other);
        assert_eq!(one, reverse, "the order of merging does not matter");
        one.open().map(|(_, content)| *content).collect()
    }

    #[test]
    fn two_copies_keep_each_other_s_items() {
        let other = with("b", 5, Some(2), 5);
        assert_eq!(merged(with("a", 9, Some(1), 9), &other), [1, 2]);
    }

    #[test]
    fn an_old_reading_neither_closes_nor_reopens_an_item() {
        assert_eq!(
            merged(with("a", 1, None, 9), &with("a", 5, Some(1), 5)),
            [1]
        );
        assert!(merged(with("a", 1, Some(1), 9), &with("a", 5, None, 5)).is_empty());
    }

    #[test]
    fn a_second_judgement_at_the_same_moment_replaces_the_first() {
        let first = with("a", 1, Some(1), 1);
        let mut second = first.clone();
        second.record("a", at(1), None, at(1));
        assert!(merged(first, &second).is_empty());
    }
}
