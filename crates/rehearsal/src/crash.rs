//! Turns a finished operation back into the one that a crash after the provider's call would have left.

use payments::payment::PaymentStatus;
use payments::record::{RecordDetail, RecordStatus, RecoveryPoint};
use payments::terms::{HoldKind, OrderStanding};
use payments::time::Instant;

/// What a crash leaves of this service's operations.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Crash {
    pub provider_id: Survival,
    pub payment_row: Survival,
    /// The order and the amount are lost with the payment row, unless the record has them too.
    pub order: Survival,
    pub amount: Survival,
    /// Whether a worker holds a lease while it calls the provider.
    pub has_lease: bool,
}

/// Whether the service stores something before the money moves.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Survival {
    Kept,
    #[default]
    Lost,
}

impl Survival {
    pub fn kept_if(is_stored_early: bool) -> Self {
        if is_stored_early {
            Self::Kept
        } else {
            Self::Lost
        }
    }

    fn apply<T>(self, value: &mut Option<T>) {
        if self == Self::Lost {
            *value = None;
        }
    }
}

impl Crash {
    /// The same crash, except that the provider's id was stored in time.
    #[must_use]
    pub fn with_provider_id(self) -> Self {
        Self {
            provider_id: Survival::Kept,
            ..self
        }
    }

    /// Hides the outcome of an operation. Its lease has run out by `now`, and its worker is gone.
    pub fn rewind(self, detail: &mut RecordDetail, now: Instant) {
        let record = &mut detail.record;
        record.status = RecordStatus::Processing;
        self.provider_id.apply(&mut record.provider_ref);
        self.payment_row.apply(&mut record.payment);
        self.order.apply(&mut record.order);
        self.amount.apply(&mut record.money);
        record.payment_status = record.payment.as_ref().map(|_| PaymentStatus::Pending);
        if let Some(point) = &mut record.recovery_point {
            *point = RecoveryPoint::ProviderCalled;
        }
        let expired = record.lease.until.filter(|until| *until <= now);
        record.lease.until = expired.or(self.has_lease.then_some(record.changed_at.min(now)));
        record.lease.holder = None;
        if let HoldKind::Advisory { worker_lease } = &mut detail.terms.hold {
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
            && order.standing != OrderStanding::Missing
        {
            order.standing = OrderStanding::Unpaid;
            order.status = None;
            order.has_other_payment = false;
        }
    }
}
