//! Adds to a live case what the database holds besides the payments that it shows.

use super::{Payment, SupportCase};
use payments::balance::{ReadRow, StoredPurchases, StoredRow};
use payments::record::RecordDetail;
use payments::terms::ProviderIdempotencyKeyOwner;

/// What ties a provider's idempotency keys to our rows. A bundle has none of it, so its keys are matched as text.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Operations {
    /// Each operation's own row, with the key that it sent to the provider.
    pub(crate) rows: Vec<ReadRow>,
    pub(crate) key_owners: Vec<ProviderIdempotencyKeyOwner>,
}

impl Operations {
    pub(super) fn merge(&mut self, other: Self) {
        self.rows.extend(other.rows);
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

    pub(crate) fn add_operation(&mut self, detail: &RecordDetail) {
        self.add_other_scope_rows(&detail.terms.rows.purchases.rows);
        for record in self.records.iter_mut().flatten() {
            if record.order.is_none() && record.belongs_to_record(&detail.record.id) {
                record.order.clone_from(&detail.record.order);
            }
        }
        let operations = &mut self.operations;
        operations.rows.push(ReadRow::of_operation(detail));
        (operations.key_owners).extend_from_slice(&detail.terms.key_owners);
    }

    /// A row that the case already has is kept as it was read.
    fn add_other_scope_rows(&mut self, rows: &[StoredRow]) {
        for row in rows {
            if !self.all_payments().any(|known| known.has_row(row)) {
                let others = self.other_scope_payments.get_or_insert_default();
                others.push(Payment::from_stored(row.clone()));
            }
        }
    }
}
