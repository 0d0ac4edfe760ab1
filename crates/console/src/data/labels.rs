//! Names a payment as its team knows it: by its key, its order number and its customer.

use super::ConsoleData;
use monitor::snapshot::Signal;
use payments::ids::{OrderId, RecordId};
use payments::names::PaymentDisplayInfo;
use payments::record::Record;

impl ConsoleData {
    /// Whether a table of idempotency records is mapped. Without one, scopes, keys and leases mean nothing.
    pub(crate) fn has_idempotency_table(&self) -> bool {
        self.snapshot()
            .is_none_or(|snapshot| !snapshot.signals_off.contains_key(&Signal::Stuck))
    }

    fn order_and_customer_labels(&self, order: Option<&OrderId>) -> Option<&PaymentDisplayInfo> {
        self.snapshot()?.details.orders.get(order?)
    }

    /// Returns the number of an order that customers quote, or else its id.
    pub fn order_number(&self, order: Option<&OrderId>) -> Option<String> {
        let code = self
            .order_and_customer_labels(order)
            .and_then(|name| name.order_code.as_ref());
        code.or(order).map(ToString::to_string)
    }

    /// Like [`Self::order_number`], but it also works for a payment record that is in no list.
    pub(crate) fn order_number_of_record(&self, record: &Record) -> Option<String> {
        let history = self.records.get(&record.id);
        let code = history.and_then(|history| history.detail.rows.step_facts.order_code.clone());
        code.or_else(|| self.order_number(record.order.as_ref()))
    }

    pub(crate) fn customer_label_of_record(&self, record: &Record) -> Option<&str> {
        let names = self.order_and_customer_labels(record.order.as_ref());
        let at_provider = || {
            self.snapshot()?
                .survey
                .as_ref()?
                .newest(&record.id)?
                .payer
                .as_deref()
        };
        names
            .and_then(PaymentDisplayInfo::customer_email_or_id)
            .or_else(at_provider)
    }

    /// Returns the label of a payment: its scope and key if it has an idempotency record, and otherwise its order
    /// number.
    pub(crate) fn payment_display_label(&self, id: &RecordId) -> String {
        if self.has_idempotency_table() {
            return id.to_string();
        }
        let record = self.newest_known_record(id).or_else(|| self.row_of(id));
        let number = record.and_then(|record| self.order_number_of_record(record));
        number.map_or_else(|| id.to_string(), |number| format!("order {number}"))
    }
}
