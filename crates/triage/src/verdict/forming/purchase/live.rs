//! Reads a live ticket's purchase from the rows of `purchases.sql` and the charges of its lookups. Both keep their own
//! ids, so the balance ties them as it does for a plan.

use super::{Input, record_state, with_attempt};
use crate::case::{IdempotencyKeyRecord, Payment, SupportCase};
use crate::verdict::forming::by_purchase::{EvidenceByPurchase, LinkedCharge, Purchase};
use payments::balance;
use payments::balance::{
    Coverage, PaymentsPerOrder, ReadCharges, ReadRow, RecordState, Relevance, RowReading,
    RowSource, Terms,
};
use payments::evidence::ObservedCharge;
use payments::ids::{OrderId, PaymentId, RecordId};
use payments::record::{Decisions, OrderState, PaymentRowState, StoredRow};
use payments::terms::BookedIn;

/// A purchase without an order gets a stand-in, so that a report line can still be tied to it.
fn order_of(purchase: &balance::Purchase) -> OrderId {
    let order = purchase.order.clone();
    order.unwrap_or_else(|| OrderId::new("this purchase"))
}

/// How a ticket shows a row of one purchase.
#[derive(Debug, Clone, Copy)]
pub(in crate::verdict) enum Shown<'a> {
    Payment(&'a Payment),
    /// The row stands for an idempotency record that has no payment.
    Record(&'a IdempotencyKeyRecord),
    /// The row pays the same order in another scope, so only the balance sees it.
    OtherScope,
}

struct LiveRow<'a> {
    read: ReadRow,
    shown: Shown<'a>,
}

/// All rows of a purchase, before anything is known about their attempts.
pub(in crate::verdict) struct LiveRows<'a> {
    rows: Vec<LiveRow<'a>>,
}

pub(super) fn input_of(evidence: &EvidenceByPurchase<'_>, purchase: &Purchase<'_>) -> Input {
    let case = evidence.case;
    let rows = LiveRows::of(case, purchase);
    let stored = rows.without_charges(case);
    let mut charges = Vec::new();
    for linked in &purchase.charges {
        charges.push(rows.tied_charge(evidence, &stored, linked));
    }
    for unattributed in &case.unattributed {
        let mut charge = case.charge_for_balance(unattributed);
        // Only a purchase without an order leaves a charge unattributed that names one.
        charge.order = None;
        charges.push(charge);
    }
    let read = |row: LiveRow<'_>| row.with_attempt(evidence, purchase);
    Input {
        order: order_of(&stored),
        rows: rows.rows.into_iter().map(read).collect(),
        charges,
    }
}

impl<'a> LiveRows<'a> {
    pub(in crate::verdict) fn of(case: &SupportCase, purchase: &Purchase<'a>) -> Self {
        let mut all = Self { rows: Vec::new() };
        all.add_payments(purchase);
        all.add_records_without_payment(case, purchase);
        all.add_operations(case, purchase);
        all.add_other_scopes(case);
        all
    }

    pub(in crate::verdict) fn is_empty(&self) -> bool {
        self.rows.is_empty()
    }

    pub(in crate::verdict) fn shown(&self) -> impl Iterator<Item = Shown<'a>> {
        self.rows.iter().map(|row| row.shown)
    }

    /// Returns the purchase as far as is needed to tell whose a charge is. It has every row, also other customers'.
    pub(in crate::verdict) fn without_charges(&self, case: &SupportCase) -> balance::Purchase {
        let read = ReadCharges {
            order: self.stored().find_map(|row| row.order.clone()),
            charges: Vec::new(),
            key_owners: case.operations.key_owners.clone(),
            coverage: Coverage {
                basis: None,
                doubts: Vec::new(),
            },
        };
        let as_required = |row: &LiveRow<'_>| ReadRow {
            relevance: Relevance::Required,
            ..row.read.clone()
        };
        let rows = self.rows.iter().map(as_required).collect();
        let terms = Terms::mapped(PaymentsPerOrder::Once);
        balance::Purchase::new(rows, read, &Decisions::default(), terms)
    }

    fn stored(&self) -> impl Iterator<Item = &StoredRow> {
        self.rows.iter().map(|row| &row.read.stored)
    }

    fn push(&mut self, stored: StoredRow, shown: Shown<'a>) {
        let read = ReadRow::unread(stored);
        self.rows.push(LiveRow { read, shown });
    }

    fn add_payments(&mut self, purchase: &Purchase<'a>) {
        for &payment in purchase.payments.iter().chain(&purchase.other_methods) {
            self.push(payment.stored.clone(), Shown::Payment(payment));
        }
    }

    fn add_records_without_payment(&mut self, case: &SupportCase, purchase: &Purchase<'a>) {
        let booked_in = match case.payments {
            Some(_) => BookedIn::PaymentRow,
            None => BookedIn::Record,
        };
        for &record in &purchase.records {
            let Some(operation) = record.record_id() else {
                continue;
            };
            if self.rows.iter().any(|row| row.has_key(&operation)) {
                continue;
            }
            let state = match record_state(record, case.now) {
                RecordState::Closed => PaymentRowState::of_finished_record(
                    record.response_code.map(i32::from),
                    booked_in,
                ),
                RecordState::Open | RecordState::Leased => PaymentRowState::Unfinished,
            };
            let mut stored = StoredRow::of_record(operation, state);
            let id = &record.provider_ref;
            // One charge must not pay two rows.
            if self.stored().all(|row| row.provider_ref != *id) {
                stored.provider_ref.clone_from(id);
            }
            if record.is_only_a_charge() {
                stored.order.clone_from(&record.order);
                if self.rows.is_empty() {
                    stored.order_state = OrderState::Missing;
                }
            }
            self.push(stored, Shown::Record(record));
        }
    }

    /// Gives each operation's row what only its idempotency record has.
    fn add_operations(&mut self, case: &SupportCase, purchase: &Purchase<'a>) {
        for operation in &case.operations.rows {
            if let Some(key) = &operation.stored.operation
                && purchase.keys.contains(key)
                && let Some(row) = self.row_of_operation(key, operation.stored.payment.as_ref())
            {
                row.add_facts_of_record(operation);
            }
        }
    }

    /// Returns the row of the operation's payment, or else the newest one with its key.
    fn row_of_operation(
        &mut self,
        key: &RecordId,
        payment: Option<&PaymentId>,
    ) -> Option<&mut LiveRow<'a>> {
        let of_payment = self
            .stored()
            .position(|row| payment.is_some() && row.payment.as_ref() == payment);
        let index = of_payment.or_else(|| self.rows.iter().rposition(|row| row.has_key(key)))?;
        self.rows.get_mut(index)
    }

    fn add_other_scopes(&mut self, case: &SupportCase) {
        let Some(first) = self.stored().find(|row| row.order.is_some()).cloned() else {
            return;
        };
        let mut all: Vec<&StoredRow> = case.all_payments().map(|row| &row.stored).collect();
        all.sort_by_key(|row| row.created_at);
        for row in all {
            let has_tenant = first.payment.is_none() || row.tenant == first.tenant;
            let is_new = self.stored().all(|known| known.payment != row.payment);
            if row.order == first.order && has_tenant && is_new {
                self.rows.push(LiveRow {
                    read: ReadRow::with_same_order_id(row.clone()),
                    shown: Shown::OtherScope,
                });
            }
        }
    }

    /// Returns one of the purchase's charges with its own ids. If those do not tie it, a report or an event has done
    /// so, and it gets the ids of what that names.
    fn tied_charge(
        &self,
        evidence: &EvidenceByPurchase<'_>,
        stored: &balance::Purchase,
        linked: &LinkedCharge<'_>,
    ) -> ObservedCharge {
        let mut charge = linked.seen.charge.clone();
        // A report may show that a stored id names this charge.
        for id in self.stored().filter_map(|row| row.provider_ref.as_ref()) {
            if evidence.names.main(id.as_str()) == linked.seen.name && !charge.is_known_by_id(id) {
                charge.aliases.push(id.clone());
            }
        }
        if stored.order.is_none() {
            charge.order = None;
        }
        if stored.owner_of(&charge).is_counted() {
            return charge;
        }
        let key = linked.key.as_ref();
        let of_key = key.and_then(|key| self.rows.iter().find(|row| row.has_key(key)));
        let of_key = of_key.map(|row| &row.read);
        charge.order = Some(order_of(stored));
        charge.provider_key = of_key.and_then(|row| row.provider_key.clone());
        charge.reference = match linked.payment {
            Some(shown) => shown.id().cloned(),
            None => of_key.and_then(|row| row.stored.payment.clone()),
        };
        charge
    }
}

impl LiveRow<'_> {
    /// The idempotency record may hold an id or an amount that its payment row still lacks.
    fn add_facts_of_record(&mut self, operation: &ReadRow) {
        self.read.provider_key.clone_from(&operation.provider_key);
        self.read.ref_owner.clone_from(&operation.ref_owner);
        let stored = &mut self.read.stored;
        if matches!(self.shown, Shown::Record(record) if record.is_only_a_charge()) {
            return stored.clone_from(&operation.stored);
        }
        // A lookup may have led to the order's payments since the case was read, and those then book the money.
        if stored.payment.is_none()
            && operation.stored.payment.is_none()
            && operation.record == RecordState::Closed
        {
            stored.state = operation.stored.state;
        }
        if stored.provider_ref.is_none() && operation.stored.provider_ref.is_some() {
            if self.read.source == RowSource::Payment {
                self.read.source = RowSource::PaymentWithIdOfRecord;
            }
            stored
                .provider_ref
                .clone_from(&operation.stored.provider_ref);
        }
        if stored.order.is_none() {
            stored.order.clone_from(&operation.stored.order);
        }
        if stored.money.is_none() {
            stored.money.clone_from(&operation.stored.money);
        }
    }

    /// Whether the ticket looks the row up under this key.
    fn has_key(&self, key: &RecordId) -> bool {
        match self.shown {
            Shown::Payment(row) => row.belongs_to_record(key),
            Shown::Record(record) => record.belongs_to_record(key),
            Shown::OtherScope => false,
        }
    }

    fn with_attempt(self, evidence: &EvidenceByPurchase<'_>, purchase: &Purchase<'_>) -> ReadRow {
        let Self { mut read, shown } = self;
        match shown {
            Shown::Payment(row) => with_attempt(evidence, purchase, row, read),
            Shown::Record(record) => {
                read.record = record_state(record, evidence.case.now);
                if read.record != RecordState::Closed {
                    read.reading = RowReading::Read;
                    let operation = read.stored.operation.as_ref();
                    read.attempt = operation.and_then(|id| purchase.attempts.get(id).copied());
                }
                read
            }
            Shown::OtherScope => read,
        }
    }
}
