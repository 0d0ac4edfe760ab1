//! Tells the orders that still are as their payment left them from those that have moved on.
//!
//! Only the first kind shows what paying does to an order. A shipped order looks paid too, but an order that is marked
//! as shipped by mistake never leaves the warehouse.

use chrono::TimeDelta;

use crate::changes::{InferredColumnChanges, LATER_CHANGE, SAME_WRITE, is_last_change_name};
use crate::history::PaymentOperationRowKind::{Order, Payment, Record};
use crate::history::{PaymentHistorySample, SampledOperationOutcome, SampledPaymentOperation};

/// The number of orders that have to agree before they prove a value.
pub const SEVERAL_ORDERS: usize = 2;

/// Where no row says when a payment was finished, a change this soon after its start is taken for the finish.
const QUICK_PAYMENT: TimeDelta = TimeDelta::minutes(2);

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum OrderSincePayment {
    #[default]
    NotKnown,
    Unchanged,
    /// It has changed, and is compared all the same because too few other orders are left.
    MovedOn,
    /// It has changed, and is not compared.
    SetAside,
}

impl PaymentHistorySample {
    /// Marks the paid orders that have changed since their payment was finished, and those that have not.
    pub fn set_aside_orders_that_moved_on(&mut self) {
        let paid = SampledOperationOutcome::Paid;
        let changes = InferredColumnChanges::infer_from_past_payments(self, paid);
        let has_paid_order = |operation: &SampledPaymentOperation| {
            operation.outcome == paid && operation.rows.contains_key(&Order)
        };
        let states: Vec<OrderSincePayment> = self
            .operations
            .iter()
            .filter(|operation| has_paid_order(operation))
            .map(|operation| self.order_since_payment(operation, &changes))
            .collect();
        let left = states
            .iter()
            .filter(|state| **state != OrderSincePayment::MovedOn)
            .count();
        let operations = self
            .operations
            .iter_mut()
            .filter(|operation| has_paid_order(operation));
        for (operation, state) in operations.zip(states) {
            operation.order_since = if state == OrderSincePayment::MovedOn && left >= SEVERAL_ORDERS
            {
                OrderSincePayment::SetAside
            } else {
                state
            };
        }
    }

    fn order_since_payment(
        &self,
        operation: &SampledPaymentOperation,
        changes: &InferredColumnChanges,
    ) -> OrderSincePayment {
        if let Some(state) = self.judge_order_by_time(operation, changes) {
            return state;
        }
        let order = self.own_xmin(operation, Order);
        if order.is_some()
            && [Payment, Record]
                .into_iter()
                .any(|part| self.own_xmin(operation, part) == order)
        {
            return OrderSincePayment::Unchanged;
        }
        OrderSincePayment::NotKnown
    }

    fn judge_order_by_time(
        &self,
        operation: &SampledPaymentOperation,
        changes: &InferredColumnChanges,
    ) -> Option<OrderSincePayment> {
        let columns = &self.tables.get(&Order)?.columns;
        let last_change = columns
            .iter()
            .find(|column| is_last_change_name(&column.name))?;
        let changed = operation.time(Order, &last_change.name)?;
        let started = operation.detail.record.created_at;
        // A time that the payment did not move may not be moved by a shipment either.
        if changed <= started + SAME_WRITE {
            return None;
        }
        // The order's other times may be those of its shipment.
        let paid_at = columns
            .iter()
            .filter(|column| column.name.to_lowercase().starts_with("paid"))
            .filter_map(|column| operation.time(Order, &column.name));
        let moments = changes.finish_moments(&[Record, Payment], self, operation);
        let Some(finished) = moments.into_iter().chain(paid_at).min() else {
            return (changed - started <= QUICK_PAYMENT).then_some(OrderSincePayment::Unchanged);
        };
        if changed - finished > LATER_CHANGE {
            return Some(OrderSincePayment::MovedOn);
        }
        (finished - changed < (changed - started).min(LATER_CHANGE))
            .then_some(OrderSincePayment::Unchanged)
    }
}
