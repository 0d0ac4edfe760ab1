//! Gives the balance the evidence of one operation's lookup. Plans, the Overview and the report all judge by it.

use super::owner::Owners;
use super::{
    Balance, Basis, Coverage, Doubt, DoubtKind, PaymentsPerOrder, Purchase, ReadCharges, ReadRow,
    RecordState, RowReading, RowSource, Terms,
};
use crate::balance::ChargeOwner;
use crate::evidence::{
    AbsenceCertainty, Evidence, LookUpCalibrationResult, LookupOutcome, ObservedCharge,
    OrderChargeSearchCoverage,
};
use crate::ids::RecordId;
use crate::payment::PaymentStatus;
use crate::record::{
    Books, OrderState, OrderStatusCategory, PaymentRowState, RecordDetail, RecordStatus,
    SiblingPayment, StoredRow,
};
use crate::terms::{BookedIn, OrderPaymentModel};
use crate::time::Instant;

impl Balance {
    /// Judges an operation's purchase by one lookup. The first row is the operation's own, and the others are the
    /// other payments of its order. The entries are the lookup's charges, in their order.
    pub fn of_operation(detail: &RecordDetail, lookup: &Evidence, now: Instant) -> Self {
        let mut own = ReadRow::of_operation(detail);
        if own.record == RecordState::Open && detail.record.lease.is_live(now) {
            own.record = RecordState::Leased;
        }
        if has_answered_every_request(lookup) {
            own.reading = RowReading::Read;
        }
        purchase_around(own, detail, lookup.charges(), Coverage::of_lookup(lookup)).judge(Some(now))
    }
}

impl ObservedCharge {
    /// Returns whose this charge is, as one operation sees it.
    pub fn determine_charge_owner(&self, detail: &RecordDetail) -> ChargeOwner {
        let coverage = Coverage {
            basis: None,
            doubts: Vec::new(),
        };
        Owners::new(&purchase_around(
            ReadRow::of_operation(detail),
            detail,
            &[],
            coverage,
        ))
        .owner_for_first_row(self)
    }
}

fn purchase_around(
    own: ReadRow,
    detail: &RecordDetail,
    charges: &[ObservedCharge],
    coverage: Coverage,
) -> Purchase {
    let stored = &detail.rows.purchases;
    let payments = stored
        .rows
        .iter()
        .filter(|row| row.payment != detail.record.payment)
        .cloned();
    let records = detail.siblings.iter().filter(|sibling| {
        stored
            .rows
            .iter()
            .all(|row| row.payment.as_ref() != Some(&sibling.payment))
    });
    let mut rows = vec![own];
    // Rows that seem to be another customer's are kept, because a write must not rest on that: a guest who pays again
    // may have become a second customer.
    rows.extend(payments.map(ReadRow::unread));
    rows.extend(records.map(stand_in_for_sibling));
    let read = ReadCharges {
        order: detail.record.order.clone(),
        charges: charges.to_vec(),
        key_owners: detail.rows.key_owners.clone(),
        coverage,
    };
    let terms = Terms::mapped(match detail.mapping.orders {
        OrderPaymentModel::PaidSeveralTimes => PaymentsPerOrder::Several,
        OrderPaymentModel::PaidOnce | OrderPaymentModel::NotMapped => PaymentsPerOrder::Once,
    });
    Purchase::new(rows, read, &stored.decisions, terms)
}

impl ReadRow {
    /// Returns a row about whose attempt nothing has been learned.
    pub fn unread(stored: StoredRow) -> Self {
        Self {
            source: if stored.payment.is_some() {
                RowSource::Payment
            } else {
                RowSource::Record
            },
            stored,
            reading: RowReading::Unread,
            record: RecordState::Closed,
            attempt: None,
            provider_key: None,
            ref_owner: None,
        }
    }

    /// Returns an operation's own row, before any lookup.
    pub fn of_operation(detail: &RecordDetail) -> Self {
        let record = &detail.record;
        let with_id = detail
            .rows
            .purchases
            .rows
            .iter()
            .filter(|row| row.payment == record.payment);
        let payment = with_id.min_by_key(|row| row.order != record.order);
        let source = match payment {
            Some(row) if row.provider_ref.is_none() && record.provider_ref.is_some() => {
                RowSource::PaymentWithIdOfRecord
            }
            None if record.payment.is_none() => RowSource::Record,
            Some(_) | None => RowSource::Payment,
        };
        Self {
            source,
            // The idempotency record may hold an id or an amount that its payment row still lacks.
            stored: StoredRow {
                order: record.order.clone(),
                operation: Some(record.id.clone()),
                provider_ref: record.provider_ref.clone(),
                money: record.money.clone(),
                ..payment.cloned().unwrap_or_else(|| stand_in_for_own(detail))
            },
            reading: RowReading::Unread,
            record: if record.status == RecordStatus::Done {
                RecordState::Closed
            } else {
                RecordState::Open
            },
            attempt: None,
            provider_key: detail.provider_key.clone(),
            ref_owner: detail.ref_owner.clone(),
        }
    }
}

/// Describes an operation that has no stored payment row: the service writes that last, or a rehearsal hides it.
fn stand_in_for_own(detail: &RecordDetail) -> StoredRow {
    let record = &detail.record;
    let state = match &record.payment_status {
        Some(status) => status.into(),
        None if record.status != RecordStatus::Done => PaymentRowState::Unfinished,
        None => PaymentRowState::of_finished_record(detail.response_code, detail.mapping.booked_in),
    };
    let mut row = StoredRow::of_record(record.id.clone(), state);
    if record.payment.is_some() {
        row.payment.clone_from(&record.payment);
        row.books = Books::default();
    }
    if let Some(order) = &detail.rows.order
        && order.must_be_paid
    {
        row.order_state = order.standing.into();
    }
    if detail.rows.is_rowless_charge && detail.siblings.is_empty() {
        let order = detail.rows.order.as_ref();
        row.order_state = order.map_or(OrderState::Missing, |order| order.standing.into());
    }
    row.changed_at = Some(record.changed_at);
    row.books.order_total = detail.rows.order_total;
    row.books.changes_by_day = detail.mapping.changes_by_day;
    row
}

fn stand_in_for_sibling(sibling: &SiblingPayment) -> ReadRow {
    let operation = RecordId {
        scope: sibling.scope.clone(),
        key: sibling.key.clone(),
    };
    let stored = StoredRow {
        payment: Some(sibling.payment.clone()),
        provider_ref: sibling.provider_ref.clone(),
        money: sibling.money.clone(),
        ..StoredRow::of_record(operation, (&sibling.status).into())
    };
    ReadRow {
        source: RowSource::Record,
        ..ReadRow::unread(stored)
    }
}

fn has_answered_every_request(lookup: &Evidence) -> bool {
    match &lookup.outcome {
        LookupOutcome::Found { unanswered, .. } => {
            unanswered.is_none() && !lookup.is_from_settlement_or_webhooks()
        }
        LookupOutcome::NotFound { .. } => lookup.provider_calibration_result().is_some(),
        LookupOutcome::Unreachable { .. } => false,
    }
}

impl Coverage {
    fn of_lookup(lookup: &Evidence) -> Self {
        let unsearched = |why: &str| Doubt::new(DoubtKind::Unsearched, why);
        let mut doubts = Vec::new();
        let objection = lookup.describe_operator_objection();
        doubts.extend(objection.map(|why| Doubt::new(DoubtKind::Contradiction, why)));
        if let Some(LookUpCalibrationResult::Failed { why }) = lookup.provider_calibration_result()
        {
            doubts.push(Doubt::new(DoubtKind::Blind, why));
        }
        let may_have_missed = match &lookup.outcome {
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
        if lookup
            .charges()
            .iter()
            .any(|charge| charge.holds_money() && !charge.details.refund_visibility.is_shown())
        {
            let why = "The provider does not show refunds.";
            doubts.push(Doubt::new(DoubtKind::UnsafeToRefund, why));
        }
        // A search shows all money that moved, but not the checkouts that can still be paid. It can
        // therefore support "charged once", but not "not charged".
        let is_enough = !may_have_missed || lookup.has_charge_that_moved_money();
        let basis = match lookup.order_charge_search_coverage() {
            Some(OrderChargeSearchCoverage::Complete(proof)) => Some(Basis::Proof(*proof)),
            Some(OrderChargeSearchCoverage::KnownAttempts) => Some(Basis::KnownAttempts),
            Some(OrderChargeSearchCoverage::Incomplete { why }) => {
                doubts.push(unsearched(why));
                None
            }
            None => Some(Basis::LookUp),
        };
        Self {
            basis: if is_enough { basis } else { None },
            doubts,
        }
    }
}

impl PaymentRowState {
    /// Returns the state that stands in for the payment row of a finished record which has none. Where payment rows
    /// book the money, such a record books nothing, so its charge counts as not recorded.
    pub fn of_finished_record(response_code: Option<i32>, booked_in: BookedIn) -> Self {
        let is_success = response_code.is_none_or(|code| (200..300).contains(&code));
        if is_success && booked_in != BookedIn::PaymentRow {
            Self::Paid
        } else {
            Self::Failed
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
            PaymentStatus::Unrecognised(word) if word == PaymentStatus::NOT_FINAL => {
                Self::Unfinished
            }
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
