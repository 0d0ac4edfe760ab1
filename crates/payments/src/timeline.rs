//! The timeline of a payment, with one entry for each event.

use serde::{Deserialize, Serialize};

use super::money::Money;
use super::time::Instant;

/// The words that mark a failure in a status or an event name. Each service has its own vocabulary.
const FAILURE_WORDS: [&str; 8] = [
    "timeout",
    "time-out",
    "timed out",
    "failed",
    "error",
    "refused",
    "crash",
    "lost",
];

/// One line of a timeline. `lane`, `what` and `detail` are only shown, and `event` has the facts behind them.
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
    /// `None` for a line that is only shown, such as the creation of a record.
    pub event: Option<TimelineEvent>,
}

/// What happened, with the values that the database stores about it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case", tag = "kind")]
pub enum TimelineEvent {
    /// The client sent a request. `target` is its method and route.
    Request {
        target: String,
        pod: Option<String>,
    },
    Response {
        status: Option<i64>,
        is_replayed: bool,
        pod: Option<String>,
    },
    /// The service called the provider.
    CallSent {
        purpose: String,
        key: Option<String>,
        pod: Option<String>,
    },
    CallEnded {
        status: Option<String>,
        pod: Option<String>,
    },
    LeaseTaken {
        attempt: Option<i64>,
        worker: Option<String>,
    },
    LeaseExpired,
    /// A payment, a refund or a checkout step got a new status.
    Change {
        to: Option<String>,
        by: Option<String>,
    },
    /// The service wrote or published an event of its own.
    Outbox {
        name: Option<String>,
    },
    /// A webhook arrived or was applied. Without a valid signature it is shown and never believed.
    Webhook {
        name: Option<String>,
        is_verified: bool,
    },
    /// A line of a settlement report. `movement` is its kind, such as `refund`.
    Settled {
        movement: String,
    },
    Logged(LoggedEvent),
}

/// A row of the audit log.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LoggedEvent {
    pub action: String,
    pub entry: String,
    pub result: Option<String>,
    pub operator: Option<String>,
    /// The row's reason, ticket and detail.
    pub note: Option<String>,
}

impl TimelineEntry {
    /// Whether the stored status or name of the event reports a failure.
    pub fn is_error(&self) -> bool {
        let outcome = self.event.as_ref().and_then(TimelineEvent::outcome);
        let outcome = outcome.unwrap_or_default().to_lowercase();
        FAILURE_WORDS.iter().any(|word| outcome.contains(word))
    }

    pub fn logged(&self) -> Option<&LoggedEvent> {
        match &self.event {
            Some(TimelineEvent::Logged(logged)) => Some(logged),
            Some(_) | None => None,
        }
    }
}

impl TimelineEvent {
    fn outcome(&self) -> Option<&str> {
        match self {
            Self::CallEnded { status, .. } | Self::Change { to: status, .. } => status.as_deref(),
            Self::Outbox { name } | Self::Webhook { name, .. } => name.as_deref(),
            Self::Logged(logged) => logged.result.as_deref(),
            Self::Request { .. }
            | Self::Response { .. }
            | Self::CallSent { .. }
            | Self::LeaseTaken { .. }
            | Self::LeaseExpired
            | Self::Settled { .. } => None,
        }
    }
}
