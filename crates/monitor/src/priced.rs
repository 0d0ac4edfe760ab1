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

/// A listed payment that has just got its charge's money, and the signal that counts it.
struct Priced {
    id: RecordId,
    signal: Signal,
    money: Money,
}

impl Snapshot {
    pub fn price_by_charges(&mut self) {
        let priced = self.find_prices();
        if priced.is_empty() {
            return;
        }
        for Priced { signal, money, .. } in &priced {
            let mut counts = self.signals.value_mut().into_iter().flatten();
            if let Some(counted) = counts.find(|counted| counted.signal == *signal) {
                counted.money.add(money);
            }
        }
        let prices: HashMap<&RecordId, &Money> = priced
            .iter()
            .map(|payment| (&payment.id, &payment.money))
            .collect();
        let lists =
            [&mut self.stuck, &mut self.unknown].map(|list| Arc::make_mut(list).value_mut());
        for record in lists.into_iter().flatten().flatten() {
            if let Some(money) = prices.get(&record.id) {
                record.money = Some((*money).clone());
            }
        }
    }

    fn find_prices(&self) -> Vec<Priced> {
        if self.listed_records().all(|record| record.money.is_some()) {
            return Vec::new();
        }
        let charged: HashMap<&RecordId, &Money> = self
            .open_findings()
            .filter(|finding| finding.kind == FindingKind::NotRecorded)
            .filter_map(|finding| finding.record.as_ref().zip(finding.money.as_ref()))
            .collect();
        let stuck = self.stuck.value().into_iter().flatten();
        let open = self.unknown.value().into_iter().flatten();
        stuck
            .map(|record| (record, Signal::Stuck))
            .chain(open.map(|record| (record, self.signal_of_open(record))))
            .filter(|(record, _)| record.money.is_none())
            .filter_map(|(record, signal)| {
                Some(Priced {
                    id: record.id.clone(),
                    signal,
                    money: (*charged.get(&record.id)?).clone(),
                })
            })
            .collect()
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
