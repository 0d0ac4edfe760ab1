//! The stuck payments of a poll, each once, and the money at risk that the headline of every view names.

use std::collections::HashSet;

use super::Incident;
use crate::backlog::UnresolvedPaymentBacklog;
use crate::cause::{unresolved_record_list_indexes, unresolved_records_by_index};
use crate::snapshot::{Signal, Snapshot};
use payments::ids::RecordId;
use payments::money::{ExactOrCappedCount, MoneyAtRisk};
use payments::record::Record;

impl Snapshot {
    /// Returns the listed payments that are stuck or have an unknown outcome.
    pub fn stuck_payments(&self) -> Vec<&Record> {
        unresolved_records_by_index(
            self,
            &unresolved_record_list_indexes(self, self.stuck_after),
        )
    }

    /// Returns the same from the full lists, because a poll lists only the oldest. A record is left out if a payment
    /// stands for it.
    pub fn stuck_payments_in<'b>(&self, backlog: &'b UnresolvedPaymentBacklog) -> Vec<&'b Record> {
        let counted: HashSet<&RecordId> = self
            .stuck_payments()
            .iter()
            .map(|record| &record.id)
            .collect();
        let stuck = self
            .stuck
            .value()
            .into_iter()
            .flatten()
            .map(|record| &record.id);
        let represented: HashSet<&RecordId> = stuck.filter(|id| !counted.contains(id)).collect();
        let (mut ids, mut payments) = (HashSet::new(), HashSet::new());
        let is_first = |record: &&'b Record| {
            ids.insert(&record.id)
                && record
                    .shared_payment()
                    .is_none_or(|payment| payments.insert(payment))
        };
        let records = backlog
            .records()
            .filter(|record| !represented.contains(&record.id));
        records.filter(is_first).collect()
    }

    /// Takes the money at risk from the list of purchases. Where the poll's lists are cut off, the database's sum stays.
    pub fn count_purchases_at_risk(&mut self) {
        if !self.lists_all_that_is_counted() {
            return;
        }
        let stuck = self.stuck_payments();
        let list = if stuck.is_empty() {
            Incident::default()
        } else {
            Incident::unasked(self, stuck.iter().copied())
        };
        let mut at_risk = MoneyAtRisk::default();
        let (mut purchases, mut prices) = (HashSet::new(), HashSet::new());
        for entry in list.entries.iter().take(stuck.len()) {
            purchases.insert(entry.purchase);
            // Payments of different amounts are parts of a purchase. An equal one repeats it, and may be charged too.
            if !prices.insert((entry.purchase, &entry.amount)) {
                at_risk.money.mark_as_lower_bound();
            } else if let Some(amount) = &entry.amount {
                at_risk.money.add(amount);
            } else {
                at_risk.unpriced += 1;
            }
        }
        at_risk.count = u64::try_from(stuck.len())
            .ok()
            .map(ExactOrCappedCount::Exactly);
        at_risk.purchases = u64::try_from(purchases.len()).ok();
        self.at_risk = Some(at_risk);
    }

    /// The list of open payments also has those that are not late yet, so it may be longer than their count.
    fn lists_all_that_is_counted(&self) -> bool {
        let count = |signal| {
            let counted = self.signal_count(signal);
            counted.map_or(0, |counted| counted.count.lower_bound())
        };
        let [stuck, open] = [&self.stuck, &self.unknown]
            .map(|list| u64::try_from(list.value().map_or(0, Vec::len)).unwrap_or(u64::MAX));
        self.signals.value().is_some()
            && stuck == count(Signal::Stuck)
            && open >= count(Signal::Unknown) + count(Signal::Pending)
    }
}
