//! The idempotency record and its payment, as one poll or one re-read saw them.

use serde::{Deserialize, Serialize};

use super::ids::{
    Attempt, Holder, Key, Operator, OrderId, PaymentId, ProviderKey, ProviderName, ProviderRef,
    RecordId, Scope, Target, Version,
};
use super::money::Money;
use super::payment::PaymentStatus;
use super::policy::Policy;
use super::terms::{HoldKind, OperationTerms};
use super::time::Instant;

/// Whether the final outcome is stored.
#[derive(
    Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, strum::EnumString, strum::Display,
)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "snake_case")]
pub enum RecordStatus {
    /// Someone is, or was, on it.
    Processing,
    /// The final outcome is stored: success or definite failure.
    Done,
    /// A word this console does not know.
    #[strum(default)]
    Unrecognised(String),
}

/// How far the operation is known to have got: recovery starts here, never at the start.
#[derive(
    Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, strum::EnumString, strum::Display,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum RecoveryPoint {
    /// The provider may not have been called.
    Created,
    /// The provider was called; the answer is not stored.
    ProviderCalled,
    /// The provider's reference is stored; the rest is ours to finish.
    Charged,
    /// Nothing left to do.
    Done,
    /// A word this console does not know.
    #[strum(default)]
    Unrecognised(String),
}

/// Until when one worker owns the record, and who that is.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lease {
    /// The end of the lease; absent when the schema keeps none.
    pub until: Option<Instant>,
    pub holder: Option<Holder>,
}

impl Lease {
    /// Whether somebody owns the record at `now` (the database's clock).
    pub fn is_live(&self, now: Instant) -> bool {
        self.until.is_some_and(|until| until > now)
    }
}

/// One record with its payment: a line of the Stuck and Unknown lists. What the profile cannot tell is absent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Record {
    pub id: RecordId,
    pub order: Option<OrderId>,
    pub payment: Option<PaymentId>,
    /// Whether the outcome is stored.
    pub status: RecordStatus,
    pub payment_status: Option<PaymentStatus>,
    /// How far it is known to have got.
    pub recovery_point: Option<RecoveryPoint>,
    pub lease: Lease,
    /// How many times the lease was taken.
    pub attempt: Option<Attempt>,
    pub provider: Option<ProviderName>,
    /// The charge, when its id is stored.
    pub provider_ref: Option<ProviderRef>,
    pub money: Option<Money>,
    /// The earliest moment this key may have reached the provider (a re-created record lies about its own age).
    pub first_key_use: Option<Instant>,
    pub created_at: Instant,
    /// When record or payment changed last.
    pub changed_at: Instant,
    /// The person it was handed over to.
    pub owner: Option<Operator>,
    /// What a plan is bound to.
    pub version: Version,
}

impl Record {
    /// The record at this version: what cursors, plans and actions point at.
    pub fn target(&self) -> Target {
        Target {
            id: self.id.clone(),
            version: self.version.clone(),
        }
    }
}

/// So many other payments of an order are read. An order with as many may have more that nobody looked at.
pub const MOST_SIBLINGS: usize = 20;

/// Another payment of the same order.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sibling {
    pub payment: PaymentId,
    pub status: PaymentStatus,
    pub money: Option<Money>,
    pub provider_ref: Option<ProviderRef>,
    pub scope: Scope,
    /// The key it was made under.
    pub key: Key,
}

impl Sibling {
    /// Whether it is another row of the same intent: some services write one for each attempt.
    pub fn is_same_intent(&self, record: &RecordId) -> bool {
        self.scope == record.scope && self.key == record.key
    }
}

/// One record whole: what the recovery table decides on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecordDetail {
    pub record: Record,
    /// SHA-256 over method, path, account and normalised body.
    pub fingerprint: Option<String>,
    /// The stored answer's code.
    pub response_code: Option<i32>,
    pub provider_key: Option<ProviderKey>,
    /// When the provider was last called for it, as far as is known.
    pub last_attempt_at: Option<Instant>,
    /// The other payments of the order, at most [`MOST_SIBLINGS`].
    pub siblings: Vec<Sibling>,
    /// Another payment that carries the stored provider reference.
    pub ref_owner: Option<PaymentId>,
    #[serde(default)]
    pub terms: OperationTerms,
}

impl RecordDetail {
    /// The last moment at which a call to charge may have been sent; `None` while nobody can say.
    ///
    /// A lease ends with the last call its owner may make. An operation without a lease needs the team's word
    /// ([`Policy::last_send_after`]), and the key that makes a late call harmless.
    pub fn last_possible_attempt(&self, policy: &Policy) -> Option<Instant> {
        let record = &self.record;
        let known = self.last_attempt_at.unwrap_or(record.created_at);
        let Some(until) = self.worker_lease() else {
            let sent_by = self
                .provider_key
                .as_ref()
                .and(policy.last_send_after)?
                .after(record.created_at);
            return Some(known.max(sent_by));
        };
        let last = known.max(until);
        Some(self.terms.worker_life.map_or(last, |life| life.after(last)))
    }

    /// The end of the lease in the service's own rows. An advisory hold is not part of it.
    fn worker_lease(&self) -> Option<Instant> {
        match self.terms.hold {
            HoldKind::Lease => self.record.lease.until,
            HoldKind::Advisory { worker_lease } => worker_lease,
        }
    }

    /// Whether a person's hold has replaced the last worker's lease. That lease was over when the record last changed.
    pub fn is_lease_held_by_person(&self) -> bool {
        self.terms.hold == HoldKind::Lease
            && self
                .record
                .lease
                .holder
                .as_ref()
                .is_some_and(Holder::is_person)
    }

    /// Until when a worker that outlives its lease may overwrite a resume; `None` when its last write is guarded.
    pub fn workers_gone_at(&self) -> Option<Instant> {
        let lease = self
            .worker_lease()
            .filter(|_| !self.is_lease_held_by_person());
        let changed_at = self.record.changed_at;
        Some(
            self.terms
                .worker_life?
                .after(lease.map_or(changed_at, |until| until.max(changed_at))),
        )
    }
}
