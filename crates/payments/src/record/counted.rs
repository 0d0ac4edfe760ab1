//! Counts payments by their purchase, because a customer whose payment hangs often tries again.

use std::collections::{HashMap, HashSet};

use super::Record;
use crate::ids::{OrderId, Scope, SharedPayment};
use crate::money::Money;
use crate::terms::OrderPaymentModel;

impl Record {
    /// Returns `None` unless this is an idempotency record with a payment.
    pub fn shared_payment(&self) -> Option<SharedPayment> {
        if self.id.is_keyless_payment() {
            return None;
        }
        Some((
            self.id.scope.clone(),
            self.payment.clone()?,
            self.order.clone(),
        ))
    }
}

#[derive(Debug)]
pub struct CountedPurchases<'r> {
    model: OrderPaymentModel,
    /// Clients may number their orders alike, so an order is known by its scope too.
    orders: HashSet<(&'r Scope, &'r OrderId)>,
    further_payments: usize,
}

impl<'r> CountedPurchases<'r> {
    pub fn new(model: OrderPaymentModel) -> Self {
        Self {
            model,
            orders: HashSet::new(),
            further_payments: 0,
        }
    }

    /// Returns whether the payment is the first of its purchase.
    pub fn add(&mut self, record: &'r Record) -> bool {
        // Each renewal or donation is a purchase of its own.
        if self.model != OrderPaymentModel::PaidSeveralTimes
            && let Some(order) = &record.order
            && !self.orders.insert((&record.id.scope, order))
        {
            self.further_payments += 1;
            return false;
        }
        true
    }

    /// Returns the number of payments whose purchase had been added before.
    pub fn further_payments(&self) -> usize {
        self.further_payments
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::ids::RecordId;
    use crate::samples::stuck_record_detail;

    #[test]
    fn only_attempts_of_one_client_at_an_order_that_is_paid_once_are_joined() {
        let records = [("a", "1"), ("a", "2"), ("b", "3")].map(|(scope, key)| Record {
            id: RecordId::new(scope, key),
            order: Some(OrderId::new("ord-1")),
            ..stuck_record_detail().record
        });
        for (model, further) in [
            (OrderPaymentModel::PaidOnce, 1),
            (OrderPaymentModel::PaidSeveralTimes, 0),
        ] {
            let mut purchases = CountedPurchases::new(model);
            for record in &records {
                purchases.add(record);
            }
            assert_eq!(purchases.further_payments(), further);
        }
    }
}

/// The charges that name none of our rows, counted by their amounts.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct UnownedCharges(HashMap<Money, usize>);

impl UnownedCharges {
    /// Notes a record if it stands for such a charge.
    pub fn note(&mut self, record: &Record) {
        let is_unowned = record.id.as_charge().is_some() && record.order.is_none();
        if is_unowned && let Some(money) = &record.money {
            *self.0.entry(money.clone()).or_default() += 1;
        }
    }

    pub fn count(&self) -> usize {
        self.0.values().sum()
    }

    /// Takes a charge that may be this open payment's. Both are then counted as one purchase, which is a lower bound.
    pub fn take_for(&mut self, open: &Record) -> bool {
        let count = match &open.money {
            _ if open.provider_ref.is_some() => None,
            Some(money) => self.0.get_mut(money),
            None => self.0.values_mut().find(|count| **count > 0),
        };
        let Some(count) = count.filter(|count| **count > 0) else {
            return false;
        };
        *count -= 1;
        true
    }
}
