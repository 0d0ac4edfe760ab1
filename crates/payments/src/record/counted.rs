//! Counts payments by their purchase, because a customer whose payment hangs often tries again.

use std::collections::HashSet;

use super::Record;
use crate::ids::{OrderId, Scope};

#[derive(Debug, Default)]
pub struct CountedPurchases<'r> {
    /// Clients may number their orders alike, so an order is known by its scope too.
    orders: HashSet<(&'r Scope, &'r OrderId)>,
    further_payments: usize,
}

impl<'r> CountedPurchases<'r> {
    pub fn add(&mut self, record: &'r Record) {
        if let Some(order) = &record.order
            && !self.orders.insert((&record.id.scope, order))
        {
            self.further_payments += 1;
        }
    }

    /// Returns the number of payments whose order had been added before.
    pub fn further_payments(&self) -> usize {
        self.further_payments
    }
}
