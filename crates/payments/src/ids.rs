//! Identifier types. Each is a newtype, so that a key cannot be passed where a scope is expected.
//!
//! The text is kept exactly as the database or provider returned it. It is escaped only for
//! display, so that comparisons use the stored value.

use std::fmt;

use compact_str::CompactString;
use serde::{Deserialize, Serialize};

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

            /// Returns the full text.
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
    /// The namespace of a key: tenant, user or client.
    Scope;
    /// The client's id for one business operation. Unique within a [`Scope`], never globally.
    Key;
    /// The order a payment is for.
    OrderId;
    /// One payment of ours.
    PaymentId;
    /// The provider's id for a charge.
    ProviderRef;
    /// The key the provider is sent: identical on every retry and recovery.
    ProviderKey;
    /// The account at the provider that holds a charge, such as a connected account of Stripe Connect.
    ProviderAccount;
    /// The name of a provider as the service writes it.
    ProviderName;
    /// The holder of a lease: a pod, the recoverer, or an operator (`operator:NAME`).
    Holder;
    /// The person at the console.
    Operator;
    /// The SHA-256 of the record and payment rows. A plan is valid for one version only.
    Version;
    /// The SHA-256 of everything that a plan depends on.
    PlanHash;
}

/// Returns a prefix of a hash that is short enough to compare by eye.
fn short(hash: &str) -> String {
    hash.chars().take(6).collect()
}

impl Version {
    pub fn short(&self) -> String {
        short(&self.0)
    }
}

impl PlanHash {
    pub fn short(&self) -> String {
        short(&self.0)
    }
}

impl Key {
    /// The last six letters or digits, in order: the part of the key a person types.
    /// `None` when the key has none.
    pub fn tail(&self) -> Option<String> {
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
    /// Returns the lease holder for an operator's hold. The prefix distinguishes it from a pod.
    pub fn of_operator(operator: &Operator) -> Self {
        Self::new(format!("operator:{operator}"))
    }

    /// Whether a person holds the lease.
    pub fn is_person(&self) -> bool {
        self.0.starts_with("operator:")
    }
}

/// The identity of a record. It includes the scope, because a key is unique only within its scope.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct RecordId {
    pub scope: Scope,
    pub key: Key,
}

impl RecordId {
    /// Creates an id from a scope and a key.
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

/// A record at a specific version, as referenced by cursors, plans and actions.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Target {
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
    /// The number of times that the lease has been taken. It is the fencing token of the final
    /// write.
    Attempt: "";
    /// One row of the audit log.
    LogId: "au_";
    /// One request for approval.
    ApprovalId: "ap_";
    /// One decision or retry request for the service's recoverer.
    ResumeId: "hb_";
    /// One stored piece of evidence.
    EvidenceId: "ev_";
}
