//! Adds to a live case what the database holds besides the payments that it shows.

use std::collections::BTreeMap;

use super::{IdempotencyKeyRecord, Payment, SupportCase};
use payments::balance::ReadRow;
use payments::evidence::{AppliedStatement, ObservedCharge};
use payments::ids::{OrderId, RecordId};
use payments::payment::PaymentStatus;
use payments::record::{
    PaymentRowState, ProviderIdempotencyKeyOwner, RecordDetail, RecordStatus, StoredPurchases,
    StoredRow,
};

/// What ties a provider's idempotency keys to our rows. A bundle has none of it, so its keys are matched as text.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Operations {
    /// Each operation's own row, with the key that it sent to the provider.
    pub(crate) rows: Vec<ReadRow>,
    pub(crate) key_owners: Vec<ProviderIdempotencyKeyOwner>,
    /// The numbers that customers quote, of the orders that have no payment row.
    pub(crate) order_codes: BTreeMap<OrderId, OrderId>,
}

impl IdempotencyKeyRecord {
    /// Whether this is no record of the service, and only stands in for the row that a charge lacks.
    pub(crate) fn is_only_a_charge(&self) -> bool {
        self.provider_ref.is_some()
            && self.record_id().and_then(|id| id.as_charge()) == self.provider_ref
    }
}

impl Operations {
    pub(super) fn merge(&mut self, other: Self) {
        self.rows.extend(other.rows);
        self.order_codes.extend(other.order_codes);
        self.key_owners.extend(other.key_owners);
    }
}

impl SupportCase {
    /// Adds the decisions about the case's purchases, and their rows in other scopes.
    pub fn add_stored_purchases(&mut self, purchases: StoredPurchases) {
        self.decisions = purchases.decisions;
        self.other_scope_payments.get_or_insert_default();
        self.add_other_scope_rows(&purchases.rows);
    }

    /// Whether a stated "none" is backed neither by a report nor by a proof from the provider.
    pub(crate) fn rests_on_word_alone(&self, stated: &AppliedStatement) -> bool {
        let mut steps = self.steps.iter();
        stated.is_unconfirmed()
            && !steps
                .any(|step| step.belongs_to_record(&stated.id) && step.not_charged == Some(true))
    }

    /// Adds the operation that a charge without a row stands for, so that it is looked up and judged like any other.
    pub fn add_charge_without_row(&mut self, charge: &ObservedCharge) {
        let id = RecordId::of_charge(&charge.provider_ref);
        self.records
            .get_or_insert_default()
            .push(IdempotencyKeyRecord {
                scope: Some(id.scope),
                key: Some(id.key),
                order: charge.order.clone(),
                status: Some(RecordStatus::Processing.to_string()),
                provider_ref: Some(charge.provider_ref.clone()),
                created_at: charge.made_at(),
                ..IdempotencyKeyRecord::default()
            });
    }

    pub(crate) fn add_operation(&mut self, detail: &RecordDetail) {
        if detail.rows.is_rowless_charge {
            self.decisions
                .merge(detail.rows.purchases.decisions.clone());
            let code = detail
                .rows
                .step_facts
                .order_code
                .as_deref()
                .map(OrderId::new);
            self.operations
                .order_codes
                .extend(detail.record.order.clone().zip(code));
        }
        self.add_other_scope_rows(&detail.rows.purchases.rows);
        for record in self.records.iter_mut().flatten() {
            if record.order.is_none() && record.belongs_to_record(&detail.record.id) {
                record.order.clone_from(&detail.record.order);
            }
        }
        let operations = &mut self.operations;
        operations.rows.push(ReadRow::of_operation(detail));
        (operations.key_owners).extend_from_slice(&detail.rows.key_owners);
    }

    /// A row that the case already has is kept as it was read.
    fn add_other_scope_rows(&mut self, rows: &[StoredRow]) {
        for row in rows {
            if !self.all_payments().any(|known| known.has_row(row)) {
                let mut payment = Payment::from_stored(row.clone());
                if row.state == PaymentRowState::Unfinished {
                    payment.status = Some(PaymentStatus::from(PaymentStatus::NOT_FINAL));
                }
                self.other_scope_payments
                    .get_or_insert_default()
                    .push(payment);
            }
        }
    }
}
