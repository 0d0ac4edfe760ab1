//! Gathers the pool: the open payments, and the charges that no row records from all three of their sources.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::session::OperatorSession;
use crate::account::ProviderAccountContext;
use crate::clock;
use crate::lookup::unowned::list_unowned_charges;
use guard::record_history::RecordWithHistory;
use monitor::store_error::StoreError;
use payments::evidence::{AbsenceCertainty, Evidence, LookupOutcome, UnownedReading};
use payments::ids::RecordId;
use payments::links::ChargeFieldLinks;
use payments::names::PaymentDisplayInfo;
use payments::pool::{ChargesSeen, OpenPayment, Pool, PoolCharge, StatementTable};
use payments::record::Record;
use payments::time::{self, Seconds};
use store::operations::statements::StoredPoolCharge;

/// The payments that were open when a session first needed them. They only help to judge whose a charge is.
#[derive(Debug)]
pub(super) struct OpenPayments {
    payments: Vec<OpenPayment>,
    usual_delay: Seconds,
}

/// The payments that a statement is to end, with the charges that their lookups have shown.
#[derive(Debug, Default)]
pub(crate) struct LookedUp {
    payments: Vec<(OpenPayment, ChargesSeen)>,
    charges: Vec<PoolCharge>,
    /// The readings of the current batch whose charges have been added.
    readings: Vec<Arc<UnownedReading>>,
}

impl LookedUp {
    pub fn is_empty(&self) -> bool {
        self.payments.is_empty()
    }

    pub fn add(&mut self, payment: OpenPayment, lookup: Option<&Evidence>) {
        let seen = match lookup.map(|lookup| &lookup.outcome) {
            Some(
                LookupOutcome::NotFound {
                    absence: AbsenceCertainty::Consistent,
                    ..
                }
                | LookupOutcome::Found {
                    others: AbsenceCertainty::Consistent,
                    unanswered: None,
                    ..
                },
            ) => ChargesSeen::All,
            Some(_) | None => ChargesSeen::NotAll,
        };
        self.payments.push((payment, seen));
        let Some(lookup) = lookup else { return };
        (self.charges).extend(PoolCharge::of_listed(&lookup.provider, lookup.charges()));
        for reading in lookup.unowned_readings() {
            if !(self.readings.iter()).any(|added| Arc::ptr_eq(added, reading)) {
                (self.charges).extend(PoolCharge::of_listed(&reading.provider, &reading.charges));
                self.readings.push(Arc::clone(reading));
            }
        }
    }

    /// In a shop with one price, every batch shows the same charges.
    pub fn drop_repeats(&mut self) {
        self.readings.clear();
        self.charges = PoolCharge::without_repeats(std::mem::take(&mut self.charges));
    }
}

/// The pool, with the payments that it was read for in their given order.
pub(super) struct PoolReading {
    pub pool: Pool,
    pub payments: Vec<(OpenPayment, ChargesSeen)>,
}

impl OperatorSession {
    /// The names are added when the pool is read.
    pub(crate) fn unnamed_payment(&self, record: &RecordWithHistory) -> OpenPayment {
        let (detail, context) = (&record.detail, &self.context);
        let guarantees = context.provider_guarantees_for_record(&detail.record);
        OpenPayment {
            record: detail.record.clone(),
            names: PaymentDisplayInfo::default(),
            period: detail.charge_period(&context.policy, &guarantees),
        }
    }

    pub(crate) async fn statement_table(
        &self,
        mut looked_up: LookedUp,
    ) -> Result<StatementTable, StoreError> {
        for account in &self.providers {
            Box::pin(self.add_days_around(account, &mut looked_up)).await?;
        }
        let PoolReading { pool, payments } = Box::pin(self.read_pool(looked_up)).await?;
        Ok(StatementTable::new(pool, payments))
    }

    /// Adds the listed charges that belong to no row, whatever their amount. A lookup shows only those of its payment's.
    async fn add_days_around(
        &self,
        account: &ProviderAccountContext,
        looked_up: &mut LookedUp,
    ) -> Result<(), StoreError> {
        let mut payments: Vec<_> = (looked_up.payments.iter_mut())
            .filter(|(_, seen)| *seen == ChargesSeen::All)
            .collect();
        if payments.is_empty() || !account.provider().can_list_charges_by_time() {
            return Ok(());
        }
        let periods = payments.iter().map(|(own, _)| own.days_around());
        let mut listed = list_unowned_charges(account, periods.collect()).await;
        for (payment, seen) in &mut payments {
            if !listed.covers(payment.days_around()) {
                *seen = ChargesSeen::NotAll;
            }
        }
        let links = account.provider().charge_fields_holding_our_ids();
        let named = (self.store).attribute_charges_to_rows(&mut listed.charges, &links);
        let named = named.await?;
        for (charge, named) in listed.charges.into_iter().zip(named) {
            looked_up.charges.push(PoolCharge {
                provider: account.name().clone(),
                charge,
                payment: named.payment,
                order: named.order,
                requested_for: Vec::new(),
            });
        }
        Ok(())
    }

    pub(super) async fn read_pool(&self, looked_up: LookedUp) -> Result<PoolReading, StoreError> {
        let LookedUp {
            mut payments,
            charges: listed,
            ..
        } = looked_up;
        let open = self
            .open_payments
            .get_or_try_init(|| self.read_open_payments());
        let open = Box::pin(open).await?;
        let records: Vec<&Record> = payments.iter().map(|(own, _)| &own.record).collect();
        let names = self.store.customer_details_of_records(&records).await?;
        let since = payments.iter().map(|(own, _)| own.period.from).min();
        let stored = self
            .store
            .read_pool(since.unwrap_or(clock::now().0))
            .await?;
        for ((payment, _), names) in payments.iter_mut().zip(names) {
            payment.names = names;
        }
        let mut all: BTreeMap<&RecordId, &OpenPayment> = BTreeMap::new();
        for payment in (open.payments.iter()).chain(payments.iter().map(|(own, _)| own)) {
            all.insert(&payment.record.id, payment);
        }
        let all: Vec<OpenPayment> = all.into_values().cloned().collect();
        let kept = Box::pin(self.with_rows(stored.charges, &all)).await?;
        let pool = Pool {
            charges: PoolCharge::without_repeats(listed.into_iter().chain(kept)),
            recorded: stored.recorded,
            payments: all,
            usual_delay: open.usual_delay,
        };
        Ok(PoolReading { pool, payments })
    }

    /// Finds the rows that store or are named by the stored charges, and by those that this session has read.
    async fn with_rows(
        &self,
        stored: Vec<StoredPoolCharge>,
        payments: &[OpenPayment],
    ) -> Result<Vec<PoolCharge>, StoreError> {
        let read_here = self.stated_charges().into_iter().rev();
        let read_here = read_here.map(|(provider, charge)| StoredPoolCharge {
            provider,
            charge,
            is_reported: false,
            requested_for: Vec::new(),
        });
        let all: Vec<StoredPoolCharge> = read_here.chain(stored).collect();
        let mut charges: Vec<_> = all.iter().map(|one| one.charge.clone()).collect();
        // These charges have our own ids already.
        let links = ChargeFieldLinks::default();
        let named = self.store.attribute_charges_to_rows(&mut charges, &links);
        let named = named.await?;
        let mut pooled = Vec::new();
        for ((source, mut charge), named) in all.into_iter().zip(charges).zip(named) {
            let mut one = if source.is_reported {
                // The report was loaded into this environment's own database.
                charge.mode = self.context.policy.mode;
                PoolCharge::of_report(source.provider, charge, payments)
            } else {
                PoolCharge {
                    provider: source.provider,
                    charge,
                    payment: named.payment,
                    order: named.order,
                    requested_for: Vec::new(),
                }
            };
            one.requested_for = source.requested_for;
            pooled.push(one);
        }
        Ok(pooled)
    }

    async fn read_open_payments(&self) -> Result<OpenPayments, StoreError> {
        let (store, context) = (&self.store, &self.context);
        let backlog = store.read_backlog().await?;
        let stuck = backlog.stuck.value().into_iter();
        let records: BTreeMap<RecordId, Record> = stuck
            .flat_map(|list| list.records.clone())
            .chain(store.unfinished_payments().await?)
            .map(|record| (record.id.clone(), record))
            .collect();
        let listed: Vec<&Record> = records.values().collect();
        let names = store.customer_details_of_records(&listed).await?;
        let usual_delay = match listed.iter().max_by_key(|record| record.created_at) {
            Some(newest) => {
                let age = time::age(newest.created_at, backlog.at);
                store.usual_delay(newest.provider.as_ref(), age).await?
            }
            None => Seconds(0),
        };
        let open = |(record, names): (Record, _)| {
            let guarantees = context.provider_guarantees_for_record(&record);
            OpenPayment {
                period: record.charge_period(&context.policy, &guarantees),
                record,
                names,
            }
        };
        Ok(OpenPayments {
            payments: records.into_values().zip(names).map(open).collect(),
            usual_delay,
        })
    }
}
