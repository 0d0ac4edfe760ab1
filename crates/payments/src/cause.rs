//! The known ways in which a service charges a customer twice.

use serde::{Deserialize, Serialize};
use strum::IntoEnumIterator as _;

/// The cause of a double charge. If several apply, the first in this order is reported.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Hash,
    Serialize,
    Deserialize,
    strum::EnumIter,
)]
#[serde(rename_all = "snake_case")]
pub enum DoubleChargeCause {
    /// The time between the payment attempts was at least the retention period of idempotency keys.
    KeyExpired,
    /// The idempotency record was deleted, so the retry charged the customer again.
    RecordDeleted,
    /// A timeout was treated as a failure, and the customer tried again.
    TimeoutMarkedFailed,
    /// Two workers charged at once, because the lease was shorter than the provider call.
    LeaseTooShort,
    /// One idempotency key was sent as two provider keys.
    UnstableProviderKey,
    NoProviderKey,
    NewKeyPerAttempt,
    ChargeWithoutPayment,
    /// The evidence shows none of the known causes of a double charge.
    Unknown,
    /// An idempotency key that was not scoped to a tenant let one tenant receive another's response. This is reported
    /// even if nobody was charged twice.
    GlobalKey,
}

impl DoubleChargeCause {
    /// Returns the causes that can be detected, and so searched for.
    pub fn detectable_causes() -> impl Iterator<Item = Self> {
        Self::iter().filter(|cause| *cause != Self::Unknown)
    }

    pub fn as_str(self) -> &'static str {
        match self {
            Self::KeyExpired => "the key had expired before the retry",
            Self::RecordDeleted => "the record was deleted and the retry charged again",
            Self::TimeoutMarkedFailed => "a timeout was treated as a failure",
            Self::LeaseTooShort => "the lease expired before the provider responded",
            Self::UnstableProviderKey => "one idempotency key was sent as two provider keys",
            Self::NoProviderKey => "the provider was called without a key",
            Self::NewKeyPerAttempt => "new key per attempt",
            Self::ChargeWithoutPayment => "a charge has no payment in our database",
            Self::Unknown => "not known",
            Self::GlobalKey => "keys are not scoped, so a response reached another tenant",
        }
    }

    /// Describes the cause in a sentence without ids.
    pub fn description(self) -> &'static str {
        match self {
            Self::KeyExpired => "the retry arrived after the key had expired",
            Self::RecordDeleted => "the record was deleted, and the retry charged again",
            Self::TimeoutMarkedFailed => {
                "a timeout was treated as a failure, and the payment was tried again"
            }
            Self::LeaseTooShort => "two workers charged the same payment at once",
            Self::UnstableProviderKey => "one payment was sent to the provider under two keys",
            Self::NoProviderKey => "the provider was called without a key",
            Self::NewKeyPerAttempt => "the client sent a new key with every attempt",
            Self::ChargeWithoutPayment => "a charge has no payment in our database",
            Self::Unknown => "the evidence does not show why",
            Self::GlobalKey => "a key without a scope let one client get another's response",
        }
    }
}
