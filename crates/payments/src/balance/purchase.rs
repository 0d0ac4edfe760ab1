//! The input of the balance: a purchase's rows, its charges, and how far they can be trusted.

use serde::{Deserialize, Serialize};

use crate::evidence::{AbsenceProof, ObservedCharge};
use crate::ids::{OrderId, PaymentId, ProviderKey, ProviderRef, RecordId};
use crate::money::Money;
use crate::record::{
    Books, Decisions, OrderState, PaymentRowState, ProviderIdempotencyKeyOwner,
    UncapturedOrderState,
};
use crate::time::Instant;

/// An order, or a payment that has none.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Purchase {
    pub order: Option<OrderId>,
    pub order_state: OrderState,
    /// What the order costs, if that is mapped and the order is paid once.
    pub total: Option<Money>,
    pub decisions: Decisions,
    pub rows: Vec<Row>,
    /// The charges that may be the purchase's. The ids on them are our own, and not the values that were sent.
    pub charges: Vec<ObservedCharge>,
    /// The operations that sent the provider keys on those charges.
    pub key_owners: Vec<ProviderIdempotencyKeyOwner>,
    pub terms: Terms,
    pub coverage: Coverage,
}

impl Purchase {
    pub(super) fn row(&self, index: Option<usize>) -> Option<&Row> {
        self.rows.get(index?)
    }

    pub(super) fn has_row_in(&self, state: PaymentRowState) -> bool {
        self.rows.iter().any(|row| row.state == state)
    }

    pub(super) fn has_row_with_shared_charge(&self) -> bool {
        self.rows
            .iter()
            .any(|row| row.reading == RowReading::Shared)
    }

    /// Whether only its charges name the order. Such an id may be another application's, or be shared by strangers.
    pub(super) fn is_unknown_to_database(&self) -> bool {
        self.order_state == OrderState::Missing && self.rows.iter().all(Row::is_only_a_charge)
    }
}

/// Where the facts of a row come from. Only those of a payment row are known to every reader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RowSource {
    Payment,
    /// The payment row stores no provider id, and has been given that of its idempotency record.
    PaymentWithIdOfRecord,
    Record,
}

/// A payment row, or an idempotency record that has none.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Row {
    pub source: RowSource,
    pub payment: Option<PaymentId>,
    /// The rows of one operation are attempts with one idempotency key.
    pub operation: Option<RecordId>,
    pub provider_key: Option<ProviderKey>,
    /// The provider's id that the row stores.
    pub provider_ref: Option<ProviderRef>,
    /// A payment of any order that stores the same id.
    pub ref_owner: Option<PaymentId>,
    pub state: PaymentRowState,
    pub record: RecordState,
    pub money: Option<Money>,
    pub created_at: Option<Instant>,
    pub changed_at: Option<Instant>,
    pub books: Books,
    pub placement: UncapturedOrderState,
    pub reading: RowReading,
    /// What a calibrated lookup has shown about an attempt that took no money.
    pub attempt: Option<UnpaidAttemptState>,
}

impl Row {
    pub fn was_paid(&self) -> bool {
        self.state.was_paid()
    }

    /// Whether the row may still become paid.
    pub fn is_open(&self) -> bool {
        matches!(
            self.state,
            PaymentRowState::Unfinished | PaymentRowState::Unrecognised
        )
    }

    /// Whether the row only stands in for the one that a charge lacks.
    pub fn is_only_a_charge(&self) -> bool {
        self.payment.is_none()
            && self.provider_ref.is_some()
            && self.operation.as_ref().and_then(RecordId::as_charge) == self.provider_ref
    }

    /// Whether the row only stands in for a finished idempotency record.
    pub fn is_finished_record(&self) -> bool {
        self.payment.is_none() && self.record == RecordState::Closed
    }

    /// Whether this may be the payment that a finished record made, although no link says so.
    pub fn may_be_payment_of(&self, record: &Self) -> bool {
        record.is_finished_record()
            && self.payment.is_some()
            && self
                .operation
                .as_ref()
                .is_some_and(RecordId::is_keyless_payment)
    }

    /// Names the row in a sentence.
    pub fn name(&self) -> String {
        match (&self.payment, &self.operation) {
            (Some(payment), _) => format!("payment {payment}"),
            (None, Some(operation)) => format!("record {operation}"),
            (None, None) => "the payment".to_owned(),
        }
    }
}

/// The state of a row's idempotency record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RecordState {
    /// The record is done, or there is none.
    Closed,
    /// The record is in progress, so it blocks its client.
    Open,
    /// The record is in progress, and a worker holds its lease.
    Leased,
}

/// Whether the provider was asked for a row's charge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RowReading {
    /// If the row has a charge, it is among the purchase's charges.
    Read,
    /// The row may have a charge that was not read.
    Unread,
    /// The row was paid at another provider, or without one.
    Elsewhere,
    /// The row stores the charge of another order of the same customer.
    Shared,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnpaidAttemptState {
    /// The attempt was cancelled, expired or declined, or it never reached the provider.
    Over,
    /// The attempt can still be paid, because the provider is waiting for the customer.
    Payable,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Terms {
    pub payments_per_order: PaymentsPerOrder,
    pub short_payment: ShortPayment,
    /// Whether our payment rows were read. Without them, nothing counts as not recorded.
    pub has_payment_rows: bool,
}

impl Terms {
    /// Returns the terms of a mapped database.
    pub fn mapped(payments_per_order: PaymentsPerOrder) -> Self {
        Self {
            payments_per_order,
            short_payment: ShortPayment::Reported,
            has_payment_rows: true,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PaymentsPerOrder {
    Once,
    /// Each operation is a purchase of its own.
    Several,
    /// A bundle does not say, so the time between the charges decides.
    Undeclared,
    /// A bundle does not say, and its idempotency keys name instalments or billing periods.
    PerhapsInstalments,
}

/// Says whether a paid row may have captured less than its amount.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ShortPayment {
    Reported,
    /// The rest may have been paid in another way.
    Accepted,
}

/// How far the purchase's charges are known to be all that there are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Coverage {
    /// What an all-clear would rest on. Without it there is none.
    pub basis: Option<Basis>,
    pub doubts: Vec<Doubt>,
}

/// The reason to believe that a purchase has no further charge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Basis {
    Proof(AbsenceProof),
    /// Live reconciliation lists all charges, and reports the period that it has covered.
    Comparison,
    /// The provider can neither search nor list, so only the attempts that our rows know were looked up.
    KnownAttempts,
    /// A lookup was complete, but carries no proof of a search by order.
    LookUp,
    /// A bundle without a calibration says that these are the charges.
    Bundle,
}

/// A reason to distrust the evidence.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Doubt {
    pub kind: DoubtKind,
    /// One or more sentences. They are empty if the reader explains the doubt in another place.
    pub why: String,
}

impl Doubt {
    pub fn new(kind: DoubtKind, why: impl Into<String>) -> Self {
        Self {
            kind,
            why: why.into(),
        }
    }
}

/// What a doubt undermines, the most serious first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum DoubtKind {
    /// The charges may be those of another database, or the mapping may misread the rows. Not even what was found counts.
    WrongRows,
    /// The sources contradict each other, or some rows could not be read.
    Contradiction,
    /// There may be another charge, and neither waiting nor a lookup would show it.
    Blind,
    /// There may be another charge, which a further lookup would show.
    Unsearched,
    /// A charge may have been refunded, or be somebody else's, without the evidence showing it.
    UnsafeToRefund,
}
