//! The features that the provider supports. Real providers differ, and a service has to allow for
//! that.

use std::time::Duration;

use serde::{Deserialize, Serialize};

/// Whether the provider supports idempotency keys.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Keys {
    /// Requests with the same key create only one charge.
    #[default]
    Honoured,
    /// The header is ignored, so every request creates a charge.
    Ignored,
}

/// The fields by which charges can be looked up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Lookup {
    /// By provider id, idempotency key, our reference or order id.
    #[default]
    Full,
    /// Only by provider id, which the service does not know if the response was lost.
    OwnIdOnly,
}

/// When a settlement report is closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Settles {
    /// By [`super::ProviderControl::close_report`].
    #[default]
    OnRequest,
    /// When reports are requested and the latest one is at least this old.
    Every(Duration),
}

/// The features of a provider. The default supports idempotency keys and every look-up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct ProviderFeatures {
    pub keys: Keys,
    pub lookup: Lookup,
    pub settles: Settles,
}

impl ProviderFeatures {
    /// A provider that ignores idempotency keys.
    pub fn without_keys() -> Self {
        Self {
            keys: Keys::Ignored,
            ..Self::default()
        }
    }

    /// A provider whose charges can only be looked up by provider id.
    pub fn without_lookup() -> Self {
        Self {
            lookup: Lookup::OwnIdOnly,
            ..Self::default()
        }
    }
}
