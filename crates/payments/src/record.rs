//! An idempotency record and its payment, as read from the database.

mod counted;
mod decisions;
mod order_effect;
mod plan_facts;
mod query;
mod rows;
mod service_error;
mod stored;

use serde::{Deserialize, Serialize};

use super::evidence::ObservedCharge;
use super::ids::{
    Attempt, Holder, Key, Operator, OrderId, PaymentId, ProviderKey, ProviderName, ProviderRef,
    RecordId, Scope, Version, VersionedRecordId,
};
use super::money::Money;
use super::payment::PaymentStatus;
use super::policy::{OperatorContext, Policy, ProviderGuarantees};
use super::terms::{MappingTerms, OperatorHoldKind};
use super::time::{Instant, Seconds};

pub(crate) use decisions::has_id;
pub use decisions::{Choice, ChoiceReach, Decisions};
pub use order_effect::ResumeEffectOnOrder;
pub use plan_facts::{FinishValues, InsertedRow, PlanFacts, StepValues, UnappliedWebhook};
pub use rows::{
    ApplicationInstructionValues, DatabaseApprovalLimit, FinalPaymentFacts, OrderRowState,
    OrderStatusCategory, OtherPurchases, PaymentWithSameIdempotencyKey,
    ProviderIdempotencyKeyOwner, RowFacts,
};
pub use service_error::{ErrorCodes, ServiceError};
pub use stored::{
    Books, OrderState, PaymentRowState, RefundBooking, StoredPurchases, StoredRow,
    UncapturedOrderState,
};

/// The status of an idempotency record, which says whether the payment's final outcome is stored.
#[derive(
    Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, strum::EnumString, strum::Display,
)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "snake_case")]
pub enum RecordStatus {
    /// A worker has started processing the payment, and no outcome is stored in the idempotency record yet.
    Processing,
    /// The idempotency record stores the payment's final outcome, which is success or a definite failure.
    Done,
    /// A status that unstuck does not recognise.
    #[strum(default)]
    Unrecognised(String),
}

/// The last step that the operation is known to have reached. Recovery continues from there.
#[derive(
    Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, strum::EnumString, strum::Display,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum RecoveryPoint {
    /// The operation has begun, but the payment service may not have called the provider yet.
    Created,
    /// The provider was called, and its response is not stored.
    ProviderCalled,
    /// The charge's provider id is stored, and only the writes to our own database remain.
    Charged,
    /// The payment operation is complete, so there is nothing to recover.
    Done,
    /// A value that unstuck does not recognise.
    #[strum(default)]
    Unrecognised(String),
}

/// The worker that owns a record, and the time at which its ownership expires.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    /// The time at which the lease expires, or `None` if the service's tables do not store one.
    pub until: Option<Instant>,
    pub holder: Option<Holder>,
}

impl Lease {
    /// Whether the lease on the idempotency record is still held at `now`, by the database's clock.
    pub fn is_live(&self, now: Instant) -> bool {
        self.until.is_some_and(|until| until > now)
    }
}

/// One record with its payment, as listed on the Stuck and Unknown tabs. Fields that are not mapped
/// are `None`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    pub id: RecordId,
    pub order: Option<OrderId>,
    pub payment: Option<PaymentId>,
    /// The status of the idempotency record, which says whether the payment's final outcome is stored.
    pub status: RecordStatus,
    pub payment_status: Option<PaymentStatus>,
    /// The recovery point, which is the last step that the payment service is known to have reached in this payment
    /// operation.
    pub recovery_point: Option<RecoveryPoint>,
    pub lease: Lease,
    /// The number of times that the lease was taken.
    pub attempt: Option<Attempt>,
    pub provider: Option<ProviderName>,
    /// The provider's id for the charge, if our database stores it.
    pub provider_ref: Option<ProviderRef>,
    pub money: Option<Money>,
    /// The earliest time at which the idempotency key may have reached the provider. If the idempotency record was
    /// re-created, this is before the record's creation time.
    pub first_key_use: Option<Instant>,
    pub created_at: Instant,
    /// The time of the last change to the record or the payment.
    pub changed_at: Instant,
    /// The operator to whom the record was escalated.
    pub owner: Option<Operator>,
    /// The version of the idempotency record. A plan is valid only for the version that it was made for.
    pub version: Version,
    /// The error that the service has stored, while the operation is unfinished.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub service_error: Option<ServiceError>,
}

impl Record {
    /// Whether the payment names an idempotency record that does not exist.
    pub fn is_lost(&self) -> bool {
        matches!(&self.status, RecordStatus::Unrecognised(status) if status == "lost")
    }

    /// Whether the rows say that the provider has not been called. Only `fenced_send` makes that certain.
    pub fn seems_unsent(&self) -> bool {
        match &self.recovery_point {
            _ if self.payment_status == Some(PaymentStatus::Unknown) => false,
            Some(point) => *point == RecoveryPoint::Created,
            None => self.payment_status == Some(PaymentStatus::Created),
        }
    }

    /// Returns the idempotency record's id together with its current version.
    pub fn id_and_version(&self) -> VersionedRecordId {
        VersionedRecordId {
            id: self.id.clone(),
            version: self.version.clone(),
        }
    }
}

/// The maximum number of other payments that are read for an order. An order with this many may
/// have more.
pub const MAX_SIBLING_PAYMENTS: usize = 20;

/// Another payment of the same order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SiblingPayment {
    pub payment: PaymentId,
    pub status: PaymentStatus,
    pub money: Option<Money>,
    pub provider_ref: Option<ProviderRef>,
    pub scope: Scope,
    /// The idempotency key with which this other payment was made.
    pub key: Key,
}

impl SiblingPayment {
    pub(crate) fn stores(&self, charge: &ObservedCharge) -> bool {
        self.provider_ref
            .as_ref()
            .is_some_and(|id| charge.is_known_by_id(id))
    }

    /// Returns true if this payment row has the idempotency record's scope and key, and so belongs to the same
    /// operation. Some services write one row for each attempt.
    pub(crate) fn has_same_idempotency_key(&self, record: &RecordId) -> bool {
        self.scope == record.scope && self.key == record.key
    }
}

/// An idempotency record with all the details that are needed to decide its recovery step.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordDetail {
    pub record: Record,
    /// SHA-256 over method, path, account and normalised body.
    pub fingerprint: Option<String>,
    /// The status code of the stored response.
    pub response_code: Option<i32>,
    pub provider_key: Option<ProviderKey>,
    /// The last known time at which the service called the provider for this payment.
    pub last_attempt_at: Option<Instant>,
    /// The other payments of the order, at most [`MAX_SIBLING_PAYMENTS`].
    pub siblings: Vec<SiblingPayment>,
    /// Another payment that stores the same provider charge id as this record, if there is one.
    pub ref_owner: Option<PaymentId>,
    /// What the team's mapping and its `[finish]` mean for this operation.
    #[serde(deserialize_with = "MappingTerms::from_recording")]
    pub mapping: MappingTerms,
    /// What else the rows of the operation and its order showed when they were read.
    pub rows: RowFacts,
}

impl RecordDetail {
    /// Returns the error of an unfinished operation, or the reason with which its payment has failed.
    pub fn stored_error(&self) -> Option<&ServiceError> {
        let failure = || self.rows.final_payment.as_ref()?.failure_reason.as_ref();
        self.record.service_error.as_ref().or_else(failure)
    }

    /// Returns the last time at which a charge request may have been sent, or `None` if that is not
    /// known.
    ///
    /// A worker makes no calls after its lease expires. An operation without a lease needs
    /// [`Policy::last_send_after`], and a provider key that makes a late call harmless.
    pub fn latest_possible_charge_request_time(&self, policy: &Policy) -> Option<Instant> {
        let record = &self.record;
        let known = self.last_attempt_at.unwrap_or(record.created_at);
        let Some(until) = self.worker_lease_end() else {
            let sent_by = self
                .provider_key
                .as_ref()
                .and(self.last_send_after(policy))?
                .after(record.created_at);
            return Some(known.max(sent_by));
        };
        let last = known.max(until);
        Some(
            self.mapping
                .worker_life
                .map_or(last, |life| life.after(last)),
        )
    }

    /// Returns for how long after its `created_at` this operation may be sent, if the policy says so.
    pub(crate) fn last_send_after(&self, policy: &Policy) -> Option<Seconds> {
        let margin = self.mapping.creation_margin.unwrap_or_default();
        Some(Seconds(policy.last_send_after?.0.saturating_add(margin.0)))
    }

    /// Like [`Self::latest_possible_charge_request_time`], for a payment that the provider has declined. An open record
    /// without a lease turns retries away, so only its own worker can send, and `worker_life` says for how long.
    pub fn latest_request_after_decline(&self, policy: &Policy) -> Option<Instant> {
        if let Some(latest) = self.latest_possible_charge_request_time(policy) {
            return Some(latest);
        }
        let turns_retries_away = self.rows.is_record_open && self.provider_key.is_some();
        if !turns_retries_away {
            return None;
        }
        Some(self.mapping.worker_life?.after(self.record.changed_at))
    }

    /// Returns the time at which the lease in the service's own rows ends. An operator's advisory hold does not extend
    /// that time.
    pub(crate) fn worker_lease_end(&self) -> Option<Instant> {
        match self.mapping.hold {
            OperatorHoldKind::Lease => self.record.lease.until,
            OperatorHoldKind::Advisory { worker_lease } => worker_lease,
        }
    }

    /// Whether an operator's hold on the idempotency record has replaced the lease of the last worker. If so, that
    /// worker's lease had already expired when the record last changed.
    pub(crate) fn is_lease_held_by_operator(&self) -> bool {
        self.mapping.hold == OperatorHoldKind::Lease
            && self
                .record
                .lease
                .holder
                .as_ref()
                .is_some_and(Holder::is_operator)
    }

    /// Returns the time until which a service worker that keeps running after its lease has expired may overwrite a
    /// resumed payment. Returns `None` if the worker's last write is guarded against that.
    pub(crate) fn latest_time_worker_may_overwrite(&self) -> Option<Instant> {
        self.worker_gone_after(self.record.changed_at)
    }

    /// Returns when a worker that last wrote at `changed_at` has stopped for certain.
    pub(crate) fn worker_gone_after(&self, changed_at: Instant) -> Option<Instant> {
        let lease = self
            .worker_lease_end()
            .filter(|_| !self.is_lease_held_by_operator());
        Some(
            self.mapping
                .worker_life?
                .after(lease.map_or(changed_at, |until| until.max(changed_at))),
        )
    }
}

impl OperatorContext {
    /// A payment whose provider is not known may be at any of the configured ones.
    pub fn has_adapter_for(&self, record: &Record) -> bool {
        match &record.provider {
            Some(provider) => self.terms.contains_key(provider),
            None => !self.terms.is_empty(),
        }
    }

    pub fn provider_guarantees_for_record(&self, record: &Record) -> ProviderGuarantees {
        record
            .provider
            .as_ref()
            .and_then(|name| self.terms.get(name))
            .copied()
            .unwrap_or_default()
    }
}
