//! Turns a finished operation back into the one that a crash after the provider's call would have left.

use payments::payment::PaymentStatus;
use payments::record::{RecordDetail, RecordStatus, RecoveryPoint};
use payments::terms::{OperatorHoldKind, OrderStatusCategory};
use payments::time::Instant;

/// Describes which data of this service's operations survives a crash after the call to the provider.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CrashModel {
    pub provider_id: CrashSurvival,
    pub payment_row: CrashSurvival,
    /// The order and the amount are lost with the payment row, unless the idempotency record has them too.
    pub order: CrashSurvival,
    pub amount: CrashSurvival,
    /// Whether a worker holds a lease while it calls the provider.
    pub has_lease: bool,
}

/// Whether a value survives a crash, which it does if the service stores it before the money moves.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum CrashSurvival {
    Kept,
    #[default]
    Lost,
}

impl CrashSurvival {
    pub fn kept_if(is_stored_early: bool) -> Self {
        if is_stored_early {
            Self::Kept
        } else {
            Self::Lost
        }
    }

    fn clear_if_lost<T>(self, value: &mut Option<T>) {
        if self == Self::Lost {
            *value = None;
        }
    }
}

impl CrashModel {
    /// The same crash, except that the provider's id was stored in time.
    #[must_use]
    pub fn with_charge_id_surviving(self) -> Self {
        Self {
            provider_id: CrashSurvival::Kept,
            ..self
        }
    }

    /// Rewinds a completed payment operation to a crash by hiding its outcome. Its lease has expired by `now`, and its
    /// worker is gone.
    pub fn rewind_to_crash(self, detail: &mut RecordDetail, now: Instant) {
        let record = &mut detail.record;
        record.status = RecordStatus::Processing;
        self.provider_id.clear_if_lost(&mut record.provider_ref);
        self.payment_row.clear_if_lost(&mut record.payment);
        self.order.clear_if_lost(&mut record.order);
        self.amount.clear_if_lost(&mut record.money);
        record.payment_status = record.payment.as_ref().map(|_| PaymentStatus::Pending);
        if let Some(point) = &mut record.recovery_point {
            *point = RecoveryPoint::ProviderCalled;
        }
        let expired = record.lease.until.filter(|until| *until <= now);
        record.lease.until = expired.or(self.has_lease.then_some(record.changed_at.min(now)));
        record.lease.holder = None;
        if let OperatorHoldKind::Advisory { worker_lease } = &mut detail.terms.hold {
            *worker_lease = record.lease.until;
        }
        detail.response_code = None;
        detail.ref_owner = None;
        let terms = &mut detail.terms;
        terms.worker_life = None;
        if let Some(is_paid) = &mut terms.step_facts.is_order_paid {
            *is_paid = false;
        }
        terms.rows.is_record_done = false;
        terms.rows.expires_at = None;
        if let Some(order) = &mut terms.rows.order
            && order.standing != OrderStatusCategory::Missing
        {
            order.standing = OrderStatusCategory::Unpaid;
            order.status = None;
            order.has_other_payment = false;
        }
    }
}
