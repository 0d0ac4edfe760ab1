//! Gives the listed payments whose rows lack an amount or a currency the money of their charges.
//!
//! This is only for showing and adding up. A plan reads its rows again, and needs what they store.

use std::collections::HashMap;
use std::sync::Arc;

use crate::snapshot::{Signal, Snapshot};
use payments::finding::FindingKind;
use payments::ids::RecordId;
use payments::money::Money;
use payments::payment::PaymentStatus;
use payments::record::Record;

impl Snapshot {
    pub fn price_by_charges(&mut self) {
        if self.listed_records().all(|record| record.money.is_some()) {
            return;
        }
        let charged: HashMap<RecordId, Money> = self
            .open_findings()
            .filter(|finding| finding.kind == FindingKind::NotRecorded)
            .filter_map(|finding| finding.record.clone().zip(finding.money.clone()))
            .collect();
        let stuck = self.stuck.value().into_iter().flatten();
        let open = self.unknown.value().into_iter().flatten();
        let prices: Vec<(Signal, Option<&Money>)> = stuck
            .map(|record| (record, Signal::Stuck))
            .chain(open.map(|record| (record, self.signal_of_open(record))))
            .filter(|(record, _)| record.money.is_none())
            .map(|(record, signal)| (signal, charged.get(&record.id)))
            .collect();
        for (signal, money) in prices {
            let mut counts = self.signals.value_mut().into_iter().flatten();
            if let Some(counted) = counts.find(|counted| counted.signal == signal) {
                counted.money.add_if_known(money);
            }
        }
        let lists =
            [&mut self.stuck, &mut self.unknown].map(|list| Arc::make_mut(list).value_mut());
        for record in lists.into_iter().flatten().flatten() {
            if record.money.is_none() {
                record.money = charged.get(&record.id).cloned();
            }
        }
    }

    fn signal_of_open(&self, record: &Record) -> Signal {
        let is_only_pending = !self.signals_off.contains_key(&Signal::Pending)
            && record.payment_status != Some(PaymentStatus::Unknown);
        if is_only_pending {
            Signal::Pending
        } else {
            Signal::Unknown
        }
    }
}
