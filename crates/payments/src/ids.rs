//! Identifier types. Each is a newtype, so that a key cannot be passed where a scope is expected.
//!
//! The text is kept exactly as the database or provider returned it. It is escaped only for
//! display, so that comparisons use the stored value.

use std::fmt;

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

/// The values that applications store in place of an order's id where there is no order.
pub const NO_ORDER_PLACEHOLDERS: &[&str] = &["0", "-1", "00000000-0000-0000-0000-000000000000"];

/// An id from the database is cut to this many characters. No B-tree index takes a longer one unless it compresses well.
pub const MAX_ID_CHARS: usize = 4_000;

macro_rules! text_id {
    ($($(#[$doc:meta])* $name:ident;)*) => {$(
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(CompactString);

        impl $name {
            pub fn new(text: impl Into<String>) -> Self {
                Self(text.into().into())
            }

            /// Returns the full text of the identifier.
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0)
            }
        }
    )*};
}

text_id! {
    /// The namespace of an idempotency key: a tenant, a user or a client.
    Scope;
    /// The client's id for one business operation. Unique within a [`Scope`], never globally.
    Key;
    /// The id of the order that a payment is for.
    OrderId;
    /// The id of one payment in our database.
    PaymentId;
    /// The tenant of a payment, where it is part of the primary key. Ids of payments and orders may repeat between tenants.
    Tenant;
    /// The provider's id for a charge.
    ProviderRef;
    /// The idempotency key that is sent to the provider. It is identical on every retry and recovery.
    ProviderKey;
    /// The account at the provider that holds a charge, such as a connected account of Stripe Connect.
    ProviderAccount;
    /// The name of a provider as the service writes it.
    ProviderName;
    /// The holder of an idempotency record's lease: a pod, the recovery worker, or an operator (`operator:NAME`).
    Holder;
    /// The name of the person who operates the console.
    Operator;
    /// The version of an idempotency record, which is the SHA-256 hash of the record and its payment rows. A plan is
    /// valid for one version only.
    Version;
    /// The SHA-256 of everything that a plan depends on.
    PlanHash;
}

/// Returns a prefix of a hash that is short enough to compare by eye.
fn short_hash_prefix(hash: &str) -> String {
    hash.chars().take(6).collect()
}

impl ProviderRef {
    const STAND_IN_PREFIX: &str = "payment/";

    /// Returns what a finding has in place of a charge's id if a paid payment has no charge, and stores no id either.
    pub fn stand_in_for(payment: &PaymentId) -> Self {
        Self::new(format!("{}{payment}", Self::STAND_IN_PREFIX))
    }

    pub fn is_stand_in(&self) -> bool {
        self.0.starts_with(Self::STAND_IN_PREFIX)
    }
}

impl Version {
    pub fn short_version_hash(&self) -> String {
        short_hash_prefix(&self.0)
    }
}

impl PlanHash {
    pub fn short_plan_hash(&self) -> String {
        short_hash_prefix(&self.0)
    }
}

impl Key {
    /// Returns the last six letters or digits of the idempotency key, in order, which an operator types to confirm an
    /// action. Returns `None` if the key has none.
    pub fn confirmation_suffix(&self) -> Option<String> {
        let mut tail: Vec<char> = self
            .0
            .chars()
            .rev()
            .filter(char::is_ascii_alphanumeric)
            .take(6)
            .collect();
        tail.reverse();
        if tail.is_empty() {
            None
        } else {
            Some(tail.into_iter().collect())
        }
    }
}

impl Holder {
    /// Returns the lease holder's name for an operator's hold on a record. The prefix `operator:` distinguishes it from
    /// the name of a pod.
    pub fn for_operator(operator: &Operator) -> Self {
        Self::new(format!("operator:{operator}"))
    }

    /// Whether an operator holds the lease.
    pub fn is_operator(&self) -> bool {
        self.0.starts_with("operator:")
    }
}

impl ProviderName {
    /// Returns what a lookup calls the provider if the configuration names none.
    pub fn unnamed() -> Self {
        Self::new("the provider")
    }
}

/// The identity of a record. It includes the scope, because a key is unique only within its scope.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RecordId {
    pub scope: Scope,
    pub key: Key,
}

impl RecordId {
    /// The scope of an operation that is a charge without a payment row. Its key is the charge's id.
    const CHARGE_SCOPE: &str = "charge";

    /// The scope of an operation that is a payment without a record. Its key is the payment's id.
    pub const PAYMENT_SCOPE: &str = "payment";

    pub fn is_keyless_payment(&self) -> bool {
        self.scope.as_str() == Self::PAYMENT_SCOPE
    }

    /// Whether the scope or the key may be only the start of the stored one, so that this id finds no record.
    pub fn is_cut(&self) -> bool {
        let parts = [self.scope.as_str(), self.key.as_str()];
        (parts.iter()).any(|part| part.chars().count() >= MAX_ID_CHARS)
    }

    /// Returns the id as a sentence or a table shows it. One that was cut keeps only its start.
    #[must_use]
    pub fn abridged(&self) -> Self {
        if !self.is_cut() {
            return self.clone();
        }
        let start = |part: &str| part.chars().take(40).collect::<String>();
        Self::new(start(self.scope.as_str()), start(self.key.as_str()) + "…")
    }

    pub fn of_charge(charge: &ProviderRef) -> Self {
        Self::new(Self::CHARGE_SCOPE, charge.as_str())
    }

    pub fn as_charge(&self) -> Option<ProviderRef> {
        (self.scope.as_str() == Self::CHARGE_SCOPE).then(|| ProviderRef::new(self.key.as_str()))
    }

    /// Creates the id of an idempotency record from a scope and an idempotency key.
    pub fn new(scope: impl Into<String>, key: impl Into<String>) -> Self {
        Self {
            scope: Scope::new(scope),
            key: Key::new(key),
        }
    }
}

impl fmt::Display for RecordId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.scope, self.key)
    }
}

/// What the idempotency records of one payment have in common. Tenants may number their payments alike.
pub type SharedPayment = (Scope, PaymentId, Option<OrderId>);

/// A record at a specific version, as referenced by cursors, plans and actions.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct VersionedRecordId {
    pub id: RecordId,
    pub version: Version,
}

macro_rules! number_id {
    ($($(#[$doc:meta])* $name:ident: $prefix:literal;)*) => {$(
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
        #[serde(transparent)]
        pub struct $name(pub i64);

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                write!(f, "{}{}", $prefix, self.0)
            }
        }
    )*};
}

number_id! {
    /// The number of times that an idempotency record's lease has been taken. It is the fencing token of the final
    /// write.
    Attempt: "";
    /// The id of a row of the audit log.
    LogId: "au_";
    /// The id of a request for approval.
    ApprovalId: "ap_";
    /// The id of a resume decision or retry request for the payment service's recovery worker.
    ResumeId: "hb_";
    /// The id of a stored provider lookup.
    EvidenceId: "ev_";
}

impl EvidenceId {
    /// Returns the name on screens, such as `lookup 8`.
    pub fn in_words(self) -> String {
        format!("lookup {}", self.0)
    }
}

impl ResumeId {
    /// Returns the name on screens, such as `decision 6`. A retry request is a decision too.
    pub fn in_words(self) -> String {
        format!("decision {}", self.0)
    }
}
