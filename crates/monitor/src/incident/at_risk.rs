//! Counts the open purchases and their money, for the headline of every view.

use std::collections::HashSet;

use crate::cause::{unresolved_record_list_indexes, unresolved_records_by_index};
use crate::snapshot::{Signal, Snapshot};
use payments::ids::RecordId;
use payments::money::{ExactOrCappedCount, MoneyAtRisk};
use payments::record::{CountedPurchases, Record};

impl Snapshot {
    /// Takes the money at risk from the listed purchases. Where the lists are cut off, the database's sum stays.
    pub fn count_purchases_at_risk(&mut self) {
        if !self.lists_all_that_is_counted() {
            return;
        }
        let positions = unresolved_record_list_indexes(self, self.stuck_after);
        let mut at_risk = MoneyAtRisk::default();
        let mut purchases = CountedPurchases::new(self.order_model);
        let mut prices = HashSet::new();
        for record in unresolved_records_by_index(self, &positions) {
            let is_new_price = prices.insert((&record.id.scope, &record.order, &record.money));
            let is_new_purchase = purchases.add(record);
            // Payments of different amounts are parts of a purchase. An equal one repeats it, and may be charged too.
            if !is_new_purchase && !is_new_price {
                at_risk.money.mark_as_lower_bound();
            } else if let Some(money) = &record.money {
                at_risk.money.add(money);
            } else {
                at_risk.unpriced += 1;
            }
        }
        let payments = positions.len();
        at_risk.count = u64::try_from(payments)
            .ok()
            .map(ExactOrCappedCount::Exactly);
        at_risk.purchases = u64::try_from(payments - purchases.further_payments()).ok();
        self.at_risk = Some(at_risk);
    }

    /// Returns the stuck records that are not counted, because a listed payment stands for them.
    pub fn records_counted_as_other_payments(&self) -> impl Iterator<Item = &Record> {
        let positions = unresolved_record_list_indexes(self, self.stuck_after);
        let counted = unresolved_records_by_index(self, &positions);
        let counted: HashSet<&RecordId> = counted.iter().map(|record| &record.id).collect();
        let stuck = self.stuck.value().into_iter().flatten();
        stuck.filter(move |record| !counted.contains(&record.id))
    }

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
