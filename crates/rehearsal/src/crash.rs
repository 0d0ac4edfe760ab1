//! Turns a finished operation back into the one that a crash after the provider's call would have left.

use payments::payment::PaymentStatus;
use payments::record::{
    OrderStatusCategory, RecordDetail, RecordStatus, RecoveryPoint, StoredPurchases,
};
use payments::terms::OperatorHoldKind;
use payments::time::{Instant, Seconds};

/// Describes which data of a payment operation would survive if the service crashed after calling the provider.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CrashModel {
    pub provider_id: KeptOrLostInCrash,
    pub payment_row: KeptOrLostInCrash,
    /// Whether the order and the amount survive the crash. They are lost together with the payment row, unless the
    /// idempotency record also stores them.
    pub order: KeptOrLostInCrash,
    pub amount: KeptOrLostInCrash,
    /// Whether a worker holds a lease while it calls the provider.
    pub has_lease: bool,
}

/// Whether a stored value would survive a crash of the payment service. It does if the service writes it before the
/// money moves.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum KeptOrLostInCrash {
    Kept,
    #[default]
    Lost,
}

impl KeptOrLostInCrash {
    pub fn kept_if(is_stored_early: bool) -> Self {
        if is_stored_early {
            Self::Kept
        } else {
            Self::Lost
        }
    }

    fn clear_value_if_lost_in_crash<T>(self, value: &mut Option<T>) {
        if self == Self::Lost {
            *value = None;
        }
    }
}

impl CrashModel {
    /// Returns a copy of this simulated crash in which the provider's charge id was stored before the crash.
    #[must_use]
    pub fn with_charge_id_stored_before_crash(self) -> Self {
        Self {
            provider_id: KeptOrLostInCrash::Kept,
            ..self
        }
    }

    /// Rewinds a completed payment operation to a crash by hiding its outcome. Its lease has expired by `now`, and its
    /// worker is gone.
    pub fn simulate_crash_of_completed_payment(self, detail: &mut RecordDetail, now: Instant) {
        let record = &mut detail.record;
        record.status = RecordStatus::Processing;
        self.provider_id
            .clear_value_if_lost_in_crash(&mut record.provider_ref);
        self.payment_row
            .clear_value_if_lost_in_crash(&mut record.payment);
        self.order.clear_value_if_lost_in_crash(&mut record.order);
        self.amount.clear_value_if_lost_in_crash(&mut record.money);
        record.payment_status = record.payment.as_ref().map(|_| PaymentStatus::Pending);
        if let Some(point) = &mut record.recovery_point {
            *point = RecoveryPoint::ProviderCalled;
        }
        let expired = record.lease.until.filter(|until| *until <= now);
        record.lease.until = expired.or(self.has_lease.then_some(record.changed_at.min(now)));
        record.lease.holder = None;
        if let OperatorHoldKind::Advisory { worker_lease } = &mut detail.mapping.hold {
            *worker_lease = record.lease.until;
        }
        detail.response_code = None;
        detail.ref_owner = None;
        let rows = &mut detail.rows;
        rows.is_record_open |= rows.is_record_done;
        detail.mapping.worker_life = rows.is_record_open.then_some(Seconds(0));
        if let Some(is_paid) = &mut rows.step_facts.is_order_paid {
            *is_paid = false;
        }
        rows.is_record_done = false;
        // Nobody knows what the order's other payments, refunds and total were at that time.
        rows.purchases = StoredPurchases::default();
        rows.order_total = None;
        rows.possible_record = None;
        rows.expires_at = None;
        if let Some(order) = &mut rows.order
            && order.standing != OrderStatusCategory::Missing
        {
            order.standing = OrderStatusCategory::Unpaid;
            order.status = None;
            order.has_other_payment = false;
        }
    }
}
