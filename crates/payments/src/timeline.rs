//! What happened around a payment, as one line a happening.

use serde::{Deserialize, Serialize};

use super::money::Money;
use super::time::Instant;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimelineEntry {
    pub at: Instant,
    /// Whose lane: client, api, record, provider, webhook, settlement, operator.
    pub lane: String,
    pub what: String,
    pub detail: Option<String>,
    pub reference: Option<String>,
    /// How much it is about, where it is about money.
    pub money: Option<Money>,
}

impl TimelineEntry {
    /// Whether its words tell that something went wrong.
    pub fn is_error(&self) -> bool {
        let what = self.what.to_lowercase();
        [
            "timeout",
            "time-out",
            "timed out",
            "failed",
            "error",
            "refused",
            "crash",
            "lost",
        ]
        .iter()
        .any(|word| what.contains(word))
    }
}
