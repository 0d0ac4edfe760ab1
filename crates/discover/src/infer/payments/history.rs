//! The test that a mapping takes: it has to call the older charges that its rows hold paid.

use std::collections::BTreeMap;

use super::Payments;
use super::pairs::{Pair, Pairs};
use crate::sample::{Sample, Sampled};

/// The oldest quarter of the paid charges counts as settled, and at least this many. The rest may be an incident.
const MIN_SETTLED_CHARGES: usize = 3;

/// The states of a row that has recorded its charge.
pub(crate) const RECORDED_STATES: &[&str] = &["succeeded", "refunded"];

#[derive(Debug, Clone, Copy)]
pub(crate) struct History {
    settled: usize,
    recorded: usize,
}

impl History {
    pub fn test(sample: &Sample, payments: &Payments) -> Sampled<Self> {
        let is_paid = payments.are_in(sample, RECORDED_STATES)?;
        let history = Self::new(&payments.pairs, &is_paid);
        // Either of two rival statuses has recorded the history.
        let recorded = if payments.has_rival_statuses {
            history.settled
        } else {
            history.recorded
        };
        Ok(Self {
            recorded,
            ..history
        })
    }

    /// `is_paid` says for each row whether the mapping calls it paid.
    pub fn new(pairs: &Pairs, is_paid: &[bool]) -> Self {
        let mut charges: BTreeMap<&str, bool> = BTreeMap::new();
        for pair in settled(pairs) {
            *charges.entry(pair.id()).or_default() |= is_paid.get(pair.row) == Some(&true);
        }
        Self {
            settled: charges.len(),
            recorded: charges.values().filter(|is_paid| **is_paid).count(),
        }
    }

    pub fn is_empty(self) -> bool {
        self.settled == 0
    }

    pub fn is_recorded(self) -> bool {
        self.recorded * 2 > self.settled
    }

    /// What has no conventional name has to explain nearly all of it.
    pub fn is_clearly_recorded(self) -> bool {
        self.recorded > 0 && self.recorded * 5 >= self.settled * 4
    }

    pub fn describe_failure(self, payments: &Payments) -> String {
        format!(
            "{} holds charges, but calls {} of its {} oldest ones unpaid.",
            payments.table.written,
            self.settled - self.recorded,
            self.settled
        )
    }
}

/// Returns the pairs of the oldest paid charges.
pub(crate) fn settled(pairs: &Pairs) -> Vec<&Pair> {
    let mut paid: Vec<&Pair> = pairs.paid().collect();
    paid.sort_by_key(|pair| pair.charge.created_at);
    let count = (paid.len() / 4).max(MIN_SETTLED_CHARGES);
    // Charges of the same moment cannot be told apart by their age.
    let newest = paid.get(count - 1).map(|pair| pair.charge.created_at);
    paid.retain(|pair| newest.is_none_or(|newest| pair.charge.created_at <= newest));
    paid
}
