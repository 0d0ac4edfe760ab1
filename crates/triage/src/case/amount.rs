//! An amount of which a source states only a part.

use serde::{Deserialize, Serialize};

/// An amount that lacks its number or its currency. It is shown and exported, but it is never compared with money.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct IncompleteAmount {
    pub minor: Option<i64>,
    pub currency: Option<String>,
}

impl IncompleteAmount {
    /// Returns `None` if nothing is missing.
    pub(crate) fn new(minor: Option<i64>, currency: Option<String>) -> Option<Self> {
        if minor.is_some() && currency.is_some() {
            return None;
        }
        Some(Self { minor, currency })
    }
}
