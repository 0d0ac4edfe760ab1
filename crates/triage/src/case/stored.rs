//! Keeps what a live ticket has read beside the bundle's rows, which show and export it.

use super::{Charge, SupportCase};
use payments::balance::{Row, StoredPurchases, UncapturedOrderState};
use payments::ids::{PaymentId, RecordId};

/// The value from the database or the provider that a row of the case describes. The balance judges this value, so a
/// field that bundles lack still reaches it. A case from a file has none.
#[derive(Debug, Clone)]
pub struct Original<T>(Option<Box<T>>);

impl<T> Original<T> {
    pub(crate) fn new(value: T) -> Self {
        Self(Some(Box::new(value)))
    }

    pub(crate) fn get(&self) -> Option<&T> {
        self.0.as_deref()
    }

    pub(super) fn get_mut(&mut self) -> Option<&mut T> {
        self.0.as_deref_mut()
    }
}

impl<T> Default for Original<T> {
    fn default() -> Self {
        Self(None)
    }
}

/// Rows are compared by what a bundle shows of them, so that a case equals its own export.
impl<T> PartialEq for Original<T> {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

impl<T> Eq for Original<T> {}

/// The row or the order whose charge it is, according to the balance.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SettledOwner {
    pub(crate) operation: RecordId,
    pub(crate) payment: Option<PaymentId>,
    reach: Reach,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reach {
    Row,
    /// The charge names only the row's order.
    Order,
}

impl SettledOwner {
    pub(crate) fn row(row: &Row) -> Option<Self> {
        Some(Self {
            operation: row.operation.clone()?,
            payment: row.payment.clone(),
            reach: Reach::Row,
        })
    }

    pub(crate) fn order_of(row: &Row) -> Option<Self> {
        Some(Self {
            reach: Reach::Order,
            ..Self::row(row)?
        })
    }

    pub(crate) fn own_operation(&self) -> Option<&RecordId> {
        (self.reach == Reach::Row).then_some(&self.operation)
    }

    pub(crate) fn own_payment(&self) -> Option<&PaymentId> {
        self.own_operation().and(self.payment.as_ref())
    }
}

impl SupportCase {
    pub fn add_stored_purchases(&mut self, purchases: StoredPurchases) {
        for row in self.payments.iter_mut().flatten() {
            let stored = purchases.rows.iter().find(|stored| {
                stored.payment == row.id && (row.orderless || stored.order == row.order)
            });
            let Some(stored) = stored else {
                continue;
            };
            row.books = Some(stored.books.clone());
            row.holds_order = stored.placement == UncapturedOrderState::HoldRecorded;
            row.order_placed = stored.placement == UncapturedOrderState::OrderPlaced;
            row.original = Original::new(stored.clone());
        }
        self.decisions = purchases.decisions;
    }

    /// Drops the decisions about other customers' purchases, once the charges are known.
    pub(crate) fn drop_unrelated_decisions(&mut self) {
        let rows = || self.payments.iter().flatten();
        self.decisions = self.decisions.naming(
            |id| rows().flat_map(|row| &row.id).any(|own| own.as_str() == id),
            |id| {
                let stored = rows().flat_map(|row| &row.provider_ref);
                let seen = self.charges.iter().flatten().flat_map(Charge::ids);
                stored.chain(seen).any(|own| own.as_str() == id)
            },
        );
    }
}
