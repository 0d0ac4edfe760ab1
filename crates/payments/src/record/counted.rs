//! Tells which records stand for the same payment, and whether a payment is over.

use super::{Record, RecordStatus};
use crate::ids::SharedPayment;
use crate::payment::PaymentStatus;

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

    /// Whether neither the record nor its payment is open.
    pub fn is_finished(&self) -> bool {
        self.status == RecordStatus::Done
            && self
                .payment_status
                .as_ref()
                .is_none_or(PaymentStatus::is_final)
    }
}
