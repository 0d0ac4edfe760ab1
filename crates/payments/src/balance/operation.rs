//! Builds the purchase of one operation from its rows and a look-up.

use super::owner::Owners;
use super::{
    Balance, Basis, Books, Coverage, Doubt, DoubtKind, OrderState, PaymentRowState,
    PaymentsPerOrder, Purchase, RecordState, RefundBooking, Row, RowReading, Terms,
};
use crate::calibration::LookUpCalibrationResult;
use crate::evidence::{
    AbsenceCertainty, ChargeOwner, Evidence, LookupOutcome, ObservedCharge,
    OrderChargeSearchCoverage,
};
use crate::ids::{PaymentId, RecordId};
use crate::payment::PaymentStatus;
use crate::record::{RecordDetail, RecordStatus, SiblingPayment};
use crate::terms::{OrderPaymentModel, OrderStatusCategory};
use crate::time::Instant;

impl Balance {
    /// Judges an operation's purchase by one look-up. The first row is the operation's own, and the others are the
    /// other payments of its order. The entries are the look-up's charges, in their order.
    pub fn of_operation(detail: &RecordDetail, look_up: &Evidence, now: Instant) -> Self {
        let mut purchase = Purchase::of_operation(detail);
        if let Some(own) = purchase.rows.first_mut() {
            if own.record == RecordState::Open && detail.record.lease.is_live(now) {
                own.record = RecordState::Leased;
            }
            if !has_answered_every_request(look_up) {
                own.reading = RowReading::Unread;
            }
        }
        purchase.charges = look_up.charges().to_vec();
        purchase.coverage = Coverage::of_look_up(look_up);
        purchase.judge(Some(now))
    }
}

impl ObservedCharge {
    /// Returns whose this charge is, as one operation sees it.
    pub fn determine_charge_owner(&self, detail: &RecordDetail) -> ChargeOwner {
        Owners::new(&Purchase::of_operation(detail)).owner_for_first_row(self)
    }
}

impl Purchase {
    fn of_operation(detail: &RecordDetail) -> Self {
        let terms = &detail.terms;
        let siblings = detail.siblings.iter().map(|one| sibling_row(detail, one));
        let order = terms.rows.order.as_ref().filter(|order| order.must_be_paid);
        Self {
            order: detail.record.order.clone(),
            order_state: order.map_or(OrderState::Served, |order| order.standing.into()),
            rows: [own_row(detail)].into_iter().chain(siblings).collect(),
            total: None,
            decisions: super::Decisions::default(),
            charges: Vec::new(),
            key_owners: terms.key_owners.clone(),
            terms: Terms::mapped(match terms.orders {
                OrderPaymentModel::PaidSeveralTimes => PaymentsPerOrder::Several,
                OrderPaymentModel::PaidOnce | OrderPaymentModel::NotMapped => {
                    PaymentsPerOrder::Once
                }
            }),
            coverage: Coverage {
                basis: None,
                doubts: Vec::new(),
            },
        }
    }
}

fn own_row(detail: &RecordDetail) -> Row {
    let record = &detail.record;
    let is_done = record.status == RecordStatus::Done;
    let is_success = (detail.response_code).is_none_or(|code| (200..300).contains(&code));
    let state = match &record.payment_status {
        Some(status) => status.into(),
        None if !is_done => PaymentRowState::Unfinished,
        None if is_success => PaymentRowState::Paid,
        None => PaymentRowState::Failed,
    };
    Row {
        operation: Some(record.id.clone()),
        provider_key: detail.provider_key.clone(),
        provider_ref: record.provider_ref.clone(),
        ref_owner: detail.ref_owner.clone(),
        record: if is_done {
            RecordState::Closed
        } else {
            RecordState::Open
        },
        money: record.money.clone(),
        changed_at: Some(record.changed_at),
        ..row_with_books(detail, record.payment.as_ref(), state)
    }
}

fn sibling_row(detail: &RecordDetail, sibling: &SiblingPayment) -> Row {
    Row {
        operation: Some(RecordId {
            scope: sibling.scope.clone(),
            key: sibling.key.clone(),
        }),
        provider_ref: sibling.provider_ref.clone(),
        money: sibling.money.clone(),
        reading: RowReading::Unread,
        ..row_with_books(detail, Some(&sibling.payment), (&sibling.status).into())
    }
}

fn row_with_books(
    detail: &RecordDetail,
    payment: Option<&PaymentId>,
    state: PaymentRowState,
) -> Row {
    let known = payment.and_then(|id| detail.terms.rows.books.get(id));
    Row {
        payment: payment.cloned(),
        created_at: known.and_then(|known| known.created_at),
        books: match (payment, known) {
            (_, Some(known)) => known.books.clone(),
            (Some(_), None) => Books::default(),
            (None, None) => Books {
                refund_booking: RefundBooking::None,
                ..Books::default()
            },
        },
        ..Row::new(state)
    }
}

fn has_answered_every_request(look_up: &Evidence) -> bool {
    match &look_up.outcome {
        LookupOutcome::Found { unanswered, .. } => {
            unanswered.is_none() && !look_up.is_from_settlement_or_webhooks()
        }
        LookupOutcome::NotFound { .. } => look_up.provider_calibration_result().is_some(),
        LookupOutcome::Unreachable { .. } => false,
    }
}

impl Coverage {
    fn of_look_up(look_up: &Evidence) -> Self {
        let unsearched = |why: &str| Doubt::new(DoubtKind::Unsearched, why);
        let mut doubts = Vec::new();
        let objection = look_up.describe_operator_objection();
        doubts.extend(objection.map(|why| Doubt::new(DoubtKind::Contradiction, why)));
        if let Some(LookUpCalibrationResult::Failed { why }) = look_up.provider_calibration_result()
        {
            doubts.push(Doubt::new(DoubtKind::Blind, why));
        }
        let may_have_missed = match &look_up.outcome {
            LookupOutcome::Unreachable { why, .. }
            | LookupOutcome::Found {
                unanswered: Some(why),
                ..
            } => {
                doubts.push(unsearched(why));
                true
            }
            LookupOutcome::Found { others: seen, .. }
            | LookupOutcome::NotFound { absence: seen, .. } => {
                *seen == AbsenceCertainty::MayHaveMissed
            }
        };
        if look_up
            .charges()
            .iter()
            .any(|charge| charge.holds_money() && !charge.details.refund_visibility.is_shown())
        {
            let why = "The provider does not show refunds.";
            doubts.push(Doubt::new(DoubtKind::UnsafeToRefund, why));
        }
        // A search shows all money that moved, but not the checkouts that can still be paid.
        let is_enough = !may_have_missed || look_up.has_charge_that_moved_money();
        let basis = match look_up.order_charge_search_coverage() {
            Some(OrderChargeSearchCoverage::Complete(proof)) => Some(Basis::Proof(*proof)),
            Some(OrderChargeSearchCoverage::KnownAttempts) => Some(Basis::KnownAttempts),
            Some(OrderChargeSearchCoverage::Incomplete { why }) => {
                doubts.push(unsearched(why));
                None
            }
            None => Some(Basis::LookUp),
        };
        Self {
            basis: basis.filter(|_| is_enough),
            doubts,
        }
    }
}

impl From<&PaymentStatus> for PaymentRowState {
    fn from(status: &PaymentStatus) -> Self {
        match status {
            PaymentStatus::Succeeded => Self::Paid,
            PaymentStatus::Failed => Self::Failed,
            PaymentStatus::Created | PaymentStatus::Pending | PaymentStatus::Unknown => {
                Self::Unfinished
            }
            // Nothing acts on the mapping's state `refunded`, so it has no status of its own.
            PaymentStatus::Unrecognised(word) if word == "refunded" => Self::Refunded,
            PaymentStatus::Unrecognised(_) => Self::Unrecognised,
        }
    }
}

impl From<OrderStatusCategory> for OrderState {
    fn from(standing: OrderStatusCategory) -> Self {
        match standing {
            OrderStatusCategory::Unpaid => Self::Waiting,
            OrderStatusCategory::Cancelled | OrderStatusCategory::Expired => Self::Cancelled,
            OrderStatusCategory::Missing => Self::Missing,
            OrderStatusCategory::Paid
            | OrderStatusCategory::Later
            | OrderStatusCategory::Advanced
            | OrderStatusCategory::Unclear => Self::Served,
        }
    }
}
