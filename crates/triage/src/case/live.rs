//! Keeps what a live ticket has read, in the types that the balance takes. The rows of the case group, show and export it.

use std::collections::BTreeMap;

use super::{Charge, PaymentRow, SupportCase};
use payments::balance::{ReadRow, StoredPurchases, StoredRow};
use payments::evidence::ObservedCharge;
use payments::ids::ProviderRef;
use payments::record::RecordDetail;
use payments::terms::ProviderIdempotencyKeyOwner;
use payments::time::Instant;

/// What the database and the provider have returned. It is empty in a case from a file.
#[derive(Debug, Clone, Default)]
pub struct LiveReading {
    /// The rows of `purchases.sql`, including those of other scopes, which the case does not show.
    pub(crate) rows: Vec<StoredRow>,
    /// Each operation's own row, with the key that it sent to the provider.
    pub(crate) operations: Vec<ReadRow>,
    pub(crate) key_owners: Vec<ProviderIdempotencyKeyOwner>,
    pub(crate) charges: BTreeMap<ProviderRef, ObservedCharge>,
}

/// Cases are compared by what a bundle shows of them, so that a case equals its own export.
impl PartialEq for LiveReading {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl Eq for LiveReading {}

impl LiveReading {
    pub(crate) fn is_empty(&self) -> bool {
        self.rows.is_empty() && self.operations.is_empty() && self.charges.is_empty()
    }

    /// Keeps a charge as the provider returned it, and returns the row that shows it.
    pub fn add_charge(&mut self, seen: &ObservedCharge, asked_at: Instant) -> Charge {
        self.charges.insert(seen.provider_ref.clone(), seen.clone());
        Charge {
            asked_at: Some(asked_at),
            ..Charge::from(seen)
        }
    }

    pub(crate) fn row_shown_by(&self, shown: &PaymentRow) -> Option<&StoredRow> {
        self.rows.iter().find(|stored| shown.shows(stored))
    }

    pub(crate) fn charge_shown_by(&self, shown: &Charge) -> Option<&ObservedCharge> {
        self.charges.get(shown.provider_ref.as_ref()?)
    }

    pub(crate) fn add_operation(&mut self, detail: &RecordDetail) {
        self.add_rows(&detail.terms.rows.purchases.rows);
        self.operations.push(ReadRow::of_operation(detail));
        self.key_owners.extend_from_slice(&detail.terms.key_owners);
    }

    pub(super) fn merge(&mut self, other: Self) {
        self.add_rows(&other.rows);
        self.operations.extend(other.operations);
        self.key_owners.extend(other.key_owners);
        self.charges.extend(other.charges);
    }

    /// A row that was read before is kept as it was, because the case shows that reading.
    fn add_rows(&mut self, rows: &[StoredRow]) {
        let is_new = |row: &&StoredRow| {
            !self.rows.iter().any(|known| {
                known.payment == row.payment
                    && known.order == row.order
                    && known.tenant == row.tenant
            })
        };
        let new: Vec<StoredRow> = rows.iter().filter(is_new).cloned().collect();
        self.rows.extend(new);
    }
}

impl PaymentRow {
    pub(crate) fn shows(&self, stored: &StoredRow) -> bool {
        let has_order = stored.order.is_none() || stored.order == self.order;
        self.id.is_some() && stored.payment == self.id && has_order
    }
}

impl SupportCase {
    /// Adds what the balance judges. The case also gets the facts and rows without which its export would be judged
    /// differently.
    pub fn add_stored_purchases(&mut self, purchases: StoredPurchases) {
        self.live.add_rows(&purchases.rows);
        self.decisions = purchases.decisions;
        for row in self.payments.iter_mut().flatten() {
            let Some(stored) = self.live.row_shown_by(row) else {
                continue;
            };
            row.add_stored_facts(stored);
        }
        let shown = self.payments.as_deref().unwrap_or_default();
        let unshown = purchases
            .rows
            .iter()
            .filter(|stored| !shown.iter().any(|row| row.shows(stored)));
        self.other_scope_payments = Some(unshown.map(PaymentRow::from_stored).collect());
    }
}
