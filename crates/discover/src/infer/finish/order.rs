//! Proposes what paying writes to the order. Only orders that have not changed since their payment prove a value.

use std::collections::BTreeMap;

use mapping::ColumnRoleSource;
use rehearsal::changes::is_version_counter_name;
use rehearsal::history::PaymentOperationRowKind::Order;
use rehearsal::paid_orders::{OrderSincePayment, SEVERAL_ORDERS};
use serde_json::Value;
use vocabulary::{
    MappedPaymentState, Topic, conventional_state, is_plainly_paid, mentions, names_fulfilment,
};

use super::template::template_for_time_offset;
use super::{CompletedExampleRows, StepWrites, Target, UNLEARNED};
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind};
use crate::sample::row;

impl CompletedExampleRows<'_> {
    /// Adds the order's values to a step.
    pub(super) fn propose_order_writes(mut self, step: &mut StepWrites) {
        if self.rows.is_empty() {
            return;
        }
        if self.has_unchanged_orders() {
            self.rows.retain(|(example, _)| {
                example.operation.order_since == OrderSincePayment::Unchanged
            });
        }
        let values = self.build_column_assignments(|column, _| self.order_value(column));
        step.add(Target::Own(Order), &self.table.written, values);
    }

    fn has_unchanged_orders(&self) -> bool {
        self.rows
            .iter()
            .filter(|(example, _)| example.operation.order_since == OrderSincePayment::Unchanged)
            .count()
            >= SEVERAL_ORDERS
    }

    fn is_set_by_paying(&self, column: &CatalogueColumn) -> bool {
        let change = self.templater.changes.for_column(Order, &column.name);
        change.is_known_to_be_written()
    }

    fn is_order_status(&self, column: &CatalogueColumn) -> bool {
        self.roles.column("status") == Some(&column.name)
            || (self.is_set_by_paying(column)
                && mentions(&column.name, &[Topic::Status])
                && !column.is_time())
    }

    fn order_value(&self, column: &CatalogueColumn) -> Option<Value> {
        if self.is_order_status(column) {
            return Some(self.proven_status(column).unwrap_or(UNLEARNED.into()));
        }
        let is_time = matches!(
            column.kind(),
            ColumnTypeKind::Instant | ColumnTypeKind::LocalTime
        );
        if is_time && mentions(&column.name, &[Topic::Updated]) {
            return Some("{now}".into());
        }
        let value = self.value_written_on_completion(Order, column)?;
        let paid = self
            .roles
            .field_mapping_for_role("paid")
            .map(|entry| &entry.source);
        let is_paid_flag = paid == Some(&ColumnRoleSource::Where(column.written.clone()));
        if self.has_unchanged_orders() || is_paid_flag || is_version_counter_name(&column.name) {
            return Some(value);
        }
        // A shipment may have written any other value than the payment's own time, ids and amount.
        let is_from_payment = if is_time {
            !names_fulfilment(&column.name)
                && template_for_time_offset(&self.column_samples(column)) == Some("{now}".into())
        } else {
            value.as_str().is_some_and(|text| text.contains('{'))
        };
        Some(if is_from_payment {
            value
        } else {
            UNLEARNED.into()
        })
    }

    fn proven_status(&self, column: &CatalogueColumn) -> Option<Value> {
        let counts = self.status_counts(column);
        let status = if self.has_unchanged_orders() {
            only(counts.keys().cloned())?
        } else {
            // Nothing dates these orders. The status has to say "paid" itself, or be the only one that the column allows.
            only(
                counts
                    .keys()
                    .filter(|status| is_plainly_paid(status))
                    .cloned(),
            )
            .or_else(|| only(declared_statuses(column)))?
        };
        // Unpaid orders may have the status too, and must not come to count as paid.
        if !self.is_set_by_paying(column) && !self.roles.mapped_values("paid").contains(&status) {
            return None;
        }
        let has_moved_on = self
            .rows
            .iter()
            .any(|(example, _)| example.operation.order_since == OrderSincePayment::MovedOn);
        let is_about_payment = mentions(&column.name, &[Topic::Payment]);
        if *counts.get(&status)? < SEVERAL_ORDERS
            || names_fulfilment(&status)
            || (has_moved_on && !is_about_payment)
        {
            return None;
        }
        let mut values = self
            .rows
            .iter()
            .filter_map(|(_, order)| order.get(&column.name));
        values
            .find(|value| row::scalar_text(value).as_ref() == Some(&status))
            .cloned()
    }

    /// Counts the orders by status. Those that were left unpaid or were cancelled are not counted.
    fn status_counts(&self, column: &CatalogueColumn) -> BTreeMap<String, usize> {
        let mut counts = BTreeMap::new();
        for status in self
            .rows
            .iter()
            .filter_map(|(_, order)| row::column_text(order, &column.name))
        {
            *counts.entry(status).or_default() += 1;
        }
        counts.retain(|status, _| {
            self.roles.mapped_values("paid").contains(status) || may_follow_payment(column, status)
        });
        counts
    }
}

fn declared_statuses(column: &CatalogueColumn) -> impl Iterator<Item = String> {
    column
        .known_values()
        .into_iter()
        .filter(|status| may_follow_payment(column, status))
}

fn may_follow_payment(column: &CatalogueColumn, status: &str) -> bool {
    let has_ended = matches!(
        conventional_state(status),
        Some(MappedPaymentState::Failed | MappedPaymentState::Refunded)
    );
    !has_ended
        && !vocabulary::UNPAID_ORDER.has(status)
        && column.default_value().as_deref() != Some(status)
}

fn only(mut statuses: impl Iterator<Item = String>) -> Option<String> {
    let first = statuses.next()?;
    statuses.next().is_none().then_some(first)
}
