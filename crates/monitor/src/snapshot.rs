//! The data that one poll reads. Each snapshot replaces the previous one whole, so a frame never
//! mixes two polls.

use std::collections::BTreeMap;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::store_error::StoreError;
use guard::approval::request::{ApprovalRequest, ResumeRequest};
use guard::log::LogEntry;
use payments::answer::Answer;
use payments::ids::{Key, Operator, ProviderName, RecordId, Scope};
use payments::live::{SetAside, Summary};
use payments::money::{AtRisk, Count, Totals};
use payments::rates::Rates;
use payments::record::Record;
use payments::rule::RuleReport;
use payments::settlement::Reconciliation;
use payments::time::{Instant, Seconds};

/// A kind of problem that every poll counts and the Overview shows.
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
    strum::EnumString,
    strum::IntoStaticStr,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum Signal {
    /// Records that are still `processing` long after their lease expired.
    Stuck,
    /// Payments whose charge has an unknown outcome.
    Unknown,
    /// Payments that have been pending for too long.
    Pending,
    /// Outbox events that should have been published by now.
    Outbox,
    /// Provider events that were received but not applied.
    Webhooks,
    /// Records that were escalated and that nobody has claimed.
    HandedOver,
    /// The oldest running transaction. An old one explains why polls are slow.
    Xmin,
}

impl Signal {
    /// Every signal, in the order of the Overview.
    pub const ALL: [Self; 7] = [
        Self::Unknown,
        Self::Stuck,
        Self::Pending,
        Self::Outbox,
        Self::Webhooks,
        Self::HandedOver,
        Self::Xmin,
    ];

    /// Returns the signal's name in `get_pulse.sql`, in `[normal]` and in metrics.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    pub fn title(self) -> &'static str {
        match self {
            Self::Stuck => "Stuck records",
            Self::Unknown => "Unknown payments",
            Self::Pending => "Payments pending too long",
            Self::Outbox => "Outbox backlog",
            Self::Webhooks => "Webhook backlog",
            Self::HandedOver => "Escalated, unclaimed",
            Self::Xmin => "Oldest open transaction",
        }
    }
}

/// The count, the money and the age of one signal in one poll.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignalCount {
    pub signal: Signal,
    pub count: Count,
    /// The money affected, by currency. It is empty for signals without amounts.
    pub money: Totals,
    /// The time since which the oldest row has been in this state.
    pub oldest: Option<Instant>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderHealth {
    pub provider: ProviderName,
    pub calls: u64,
    /// The number of calls that timed out.
    pub timeouts: u64,
    /// The number of calls that failed for another reason.
    pub errors: u64,
    /// The 95th percentile of the response time, in milliseconds.
    pub p95_ms: Option<u64>,
    /// The number of this provider's payments whose outcome is unknown now.
    pub unknown: u64,
}

/// The last and the next run of the service's own recoverer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Recoverer {
    pub last_at: Option<Instant>,
    pub last_what: Option<String>,
    pub next_at: Option<Instant>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Offender {
    pub scope: Scope,
    pub route: String,
    /// The idempotency key, or `None` if this row sums up several keys.
    pub key: Option<Key>,
    pub conflicts: u64,
    pub mismatches: u64,
    pub last_at: Instant,
}

/// An event that may explain an incident, such as a deploy or a configuration change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChangeEvent {
    pub at: Instant,
    /// The kind of event, such as `deploy`, `sweeper`, `recoverer` or `config`.
    pub kind: String,
    pub what: String,
    pub who: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Escalation {
    pub id: RecordId,
    /// The person it was escalated to, or `None` if anyone may claim it.
    pub owner: Option<Operator>,
    pub by: Operator,
    pub at: Instant,
    pub note: String,
}

/// The load that a poll put on the database. The Overview shows it, so that operators can rule out
/// the console as a cause.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cost {
    pub queries: u32,
    /// Milliseconds from BEGIN to COMMIT.
    pub millis: u64,
}

/// A reason why a snapshot may miss problems, such as rows hidden from our role or a lagging
/// standby.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DataWarning {
    /// A sentence that says which data is uncertain, and why.
    pub what: String,
    pub next: String,
}

/// Says how closely an operator is watching a database, which decides how often it is queried.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Attention {
    #[default]
    Close,
    /// The database is on the screen, but nobody has pressed a key for a while.
    Unattended,
    /// The database is one of several, and is not on the screen.
    Distant,
}

impl Attention {
    /// Returns the interval between two polls, given the configured one.
    pub fn poll_every(self, usual: Seconds) -> Seconds {
        if self == Self::Distant {
            usual.max(Seconds(10))
        } else {
            usual
        }
    }
}

/// Everything that one poll has read from a database.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// The database's clock when the transaction began.
    pub db_now: Instant,
    /// The replication lag of a standby, by which the data is older than `db_now`.
    #[serde(default)]
    pub behind: Seconds,
    /// The reasons why this snapshot may miss problems.
    #[serde(default)]
    pub warnings: Vec<DataWarning>,
    /// Notes that raise no alarm, such as a guess in the mapping or a failed `[changes]` command.
    pub remarks: Vec<String>,
    /// The count of each signal. A signal that is neither here nor in `signals_off` is not known.
    pub signals: Answer<Vec<SignalCount>>,
    /// The signals that the mapping has no table for, each with the reason.
    #[serde(default)]
    pub signals_off: BTreeMap<Signal, String>,
    /// The money of all stuck and unknown payments, counting each once. If it is `None`, only the
    /// sum of each signal is known.
    #[serde(default)]
    pub at_risk: Option<AtRisk>,
    /// The late open payments that put no money at risk. This is `None` without live
    /// reconciliation.
    #[serde(default)]
    pub set_aside: Option<SetAside>,
    /// The state of live reconciliation with each provider. Its findings also appear in `rules`.
    #[serde(default)]
    pub live: Vec<Summary>,
    pub stuck: Arc<Answer<Vec<Record>>>,
    /// The oldest unresolved payments.
    pub unknown: Arc<Answer<Vec<Record>>>,
    /// The counts of responses in each minute of the last hour.
    pub rates: Answer<Rates>,
    pub providers: Answer<Vec<ProviderHealth>>,
    pub recoverer: Answer<Recoverer>,
    pub offenders: Answer<Vec<Offender>>,
    pub changes: Answer<Vec<ChangeEvent>>,
    pub rules: Vec<RuleReport>,
    /// The most recent rows of the audit log, newest first.
    pub log: Answer<Vec<LogEntry>>,
    pub handed_over: Answer<Vec<Escalation>>,
    /// The open and recent requests for approval, newest first.
    pub approvals: Answer<Vec<ApprovalRequest>>,
    /// The decisions and retry requests for the service's recoverer, newest first.
    pub resumes: Answer<Vec<ResumeRequest>>,
    /// The loaded settlement reports, and the breaks between them and the database.
    #[serde(default = "not_asked")]
    pub reconciliation: Answer<Reconciliation>,
    pub cost: Cost,
}

/// Returns the value for a serialised snapshot that has no settlement reports.
fn not_asked() -> Answer<Reconciliation> {
    Answer::off("the settlement reports were not read")
}

impl Snapshot {
    /// Returns the count of one signal, or `None` if it is off or not known.
    pub fn signal_count(&self, signal: Signal) -> Option<&SignalCount> {
        self.signals
            .value()?
            .iter()
            .find(|counted| counted.signal == signal)
    }

    /// Returns the subject and the error of every query that failed.
    pub fn unanswered(&self) -> Vec<(&'static str, &str)> {
        let mut all: Vec<(&str, &str)> = [
            ("The signal counts", self.signals.unanswered()),
            ("The list of stuck records", self.stuck.unanswered()),
            ("The list of unknown payments", self.unknown.unanswered()),
            ("The responses per minute", self.rates.unanswered()),
            ("The calls to providers", self.providers.unanswered()),
            ("The recoverer's status", self.recoverer.unanswered()),
            (
                "The clients that get 409 and 422",
                self.offenders.unanswered(),
            ),
            ("The recent changes", self.changes.unanswered()),
            ("The audit log", self.log.unanswered()),
            ("The escalated records", self.handed_over.unanswered()),
            ("The approval requests", self.approvals.unanswered()),
            ("The decisions for the service", self.resumes.unanswered()),
            ("The settlement reports", self.reconciliation.unanswered()),
        ]
        .into_iter()
        .filter_map(|(what, why)| Some((what, why?)))
        .collect();
        if self.signals.value().is_some() {
            let missing = Signal::ALL.into_iter().filter(|signal| {
                // The oldest transaction only explains slow polls, and says nothing about money.
                *signal != Signal::Xmin
                    && self.signal_count(*signal).is_none()
                    && !self.signals_off.contains_key(signal)
            });
            all.splice(
                0..0,
                missing.map(|signal| {
                    (
                        signal.title(),
                        "get_pulse.sql returned no row for this signal",
                    )
                }),
            );
        }
        all
    }
}

/// The result of one poll.
#[derive(Debug, Clone)]
pub struct Polled {
    /// Grows by one with every poll, so that a late result can be recognised.
    pub generation: u64,
    pub result: Result<Arc<Snapshot>, StoreError>,
    /// The time of the next attempt, after a failure.
    pub next_try: Option<Instant>,
}
