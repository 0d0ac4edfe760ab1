//! The status of a payment.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The status of a payment. `UNKNOWN` means that the provider call had no known outcome.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize, strum::EnumString)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "snake_case")]
pub enum PaymentStatus {
    /// The row exists, and the provider has not been called.
    Created,
    /// The call to the provider is in progress.
    Pending,
    /// The customer was charged. This status is final.
    Succeeded,
    /// The provider declined the payment. This status is final.
    Failed,
    /// The provider was called and gave no final response.
    Unknown,
    /// A status that unstuck does not recognise. It is shown unchanged and never acted on.
    #[strum(default)]
    Unrecognised(String),
}

impl PaymentStatus {
    /// Stands for CREATED, PENDING or UNKNOWN where only a row's state was read.
    pub const NOT_FINAL: &str = "not final";

    /// Whether the status can no longer change.
    pub fn is_final(&self) -> bool {
        matches!(self, Self::Succeeded | Self::Failed)
    }
}

impl fmt::Display for PaymentStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Self::Created => "CREATED",
            Self::Pending => "PENDING",
            Self::Succeeded => "SUCCEEDED",
            Self::Failed => "FAILED",
            Self::Unknown => "UNKNOWN",
            Self::Unrecognised(word) => word,
        })
    }
}
