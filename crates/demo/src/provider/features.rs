//! The features that the provider supports. Real providers differ, and a service has to allow for
//! that.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Whether the provider supports idempotency keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum IdempotencySupport {
    /// Requests with the same key create only one charge.
    #[default]
    Honoured,
    /// The provider ignores the idempotency key header, so every request creates a charge.
    Ignored,
}

/// The fields by which charges can be looked up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ChargeLookupSupport {
    /// Charges can be looked up by provider id, idempotency key, our reference or order id.
    #[default]
    Full,
    /// Charges can be looked up only by provider id, which the service does not know if the response was lost.
    OwnIdOnly,
}

/// The schedule on which the demo's provider closes a settlement report.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum SettlementSchedule {
    /// A report is closed only when [`super::ProviderControl::close_settlement_report`] is called.
    #[default]
    OnRequest,
    /// The provider closes a new settlement report when a client asks for reports and the latest one is at least this
    /// old.
    Every(Duration),
}

/// The features of the demo's provider. By default it supports idempotency keys and every way of looking up a charge.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ProviderFeatures {
    pub keys: IdempotencySupport,
    pub lookup: ChargeLookupSupport,
    pub settles: SettlementSchedule,
}

impl ProviderFeatures {
    /// A provider that ignores idempotency keys.
    pub fn without_idempotency_keys() -> Self {
        Self {
            keys: IdempotencySupport::Ignored,
            ..Self::default()
        }
    }

    /// A provider whose charges can only be looked up by provider id.
    pub fn with_id_lookup_only() -> Self {
        Self {
            lookup: ChargeLookupSupport::OwnIdOnly,
            ..Self::default()
        }
    }
}
