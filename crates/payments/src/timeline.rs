//! The timeline of a payment, with one entry for each event.

use serde::{Deserialize, Serialize};

use super::money::Money;
use super::time::Instant;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimelineEntry {
    pub at: Instant,
    /// The source of the timeline event, which is client, api, record, provider, webhook, settlement or operator.
    pub lane: String,
    pub what: String,
    pub detail: Option<String>,
    pub reference: Option<String>,
    /// The amount of the timeline entry's event, if that event involves money.
    pub money: Option<Money>,
    /// Whether the entry is a webhook without a valid signature, which is shown and never believed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_unverified: bool,
}

impl TimelineEntry {
    /// Whether the timeline entry's text reports a failure.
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
