//! What one poll saw: one picture of one moment. It is replaced whole, so one frame never mixes two truths.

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

/// A signal of the first screen.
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
    /// Records still `processing` well past their lease.
    Stuck,
    /// Payments whose charge has an unknown outcome.
    Unknown,
    /// Payments pending for long.
    Pending,
    /// Events that should have been published.
    Outbox,
    /// Provider events received and not applied.
    Webhooks,
    /// Records handed over and not taken up.
    HandedOver,
    /// The oldest running transaction: when it is old, polls get slow and this says why.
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

    /// The word in `get_pulse` and in `[normal]`.
    pub fn word(self) -> &'static str {
        self.into()
    }

    pub fn title(self) -> &'static str {
        match self {
            Self::Stuck => "Stuck records",
            Self::Unknown => "Unknown payments",
            Self::Pending => "Long pending payments",
            Self::Outbox => "Outbox not published",
            Self::Webhooks => "Webhooks not applied",
            Self::HandedOver => "Escalated, unclaimed",
            Self::Xmin => "Oldest open transaction",
        }
    }
}

/// One signal of one poll, over all currencies.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Pulse {
    pub signal: Signal,
    pub count: Count,
    /// How much money, by currency; empty when the signal has none.
    pub money: Totals,
    /// Since when the oldest one is so.
    pub oldest: Option<Instant>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderHealth {
    pub provider: ProviderName,
    pub calls: u64,
    /// How many timed out.
    pub timeouts: u64,
    /// How many failed otherwise.
    pub errors: u64,
    /// The 95th percentile of the answer time, in milliseconds.
    pub p95_ms: Option<u64>,
    /// Payments of it that are UNKNOWN now.
    pub unknown: u64,
}

/// What the service's own recoverer does.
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
    /// The key; absent when it stands for several.
    pub key: Option<Key>,
    pub conflicts: u64,
    pub mismatches: u64,
    pub last_at: Instant,
}

/// A deploy, a sweeper run, an operator's action around the start.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WhatChanged {
    pub at: Instant,
    /// deploy, sweeper, recoverer, config.
    pub kind: String,
    pub what: String,
    pub who: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HandedOver {
    pub id: RecordId,
    /// To whom; absent = to whoever takes it.
    pub owner: Option<Operator>,
    pub by: Operator,
    pub at: Instant,
    pub note: String,
}

/// What the poll itself cost, shown on the screen: the console cannot be the incident.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Cost {
    pub queries: u32,
    /// Milliseconds from BEGIN to COMMIT.
    pub millis: u64,
}

/// A reason why a picture may look calm though something is wrong: rows our role does not see, data that is old.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Doubt {
    /// What is not known, and why.
    pub what: String,
    pub next: String,
}

/// How closely a database is watched.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Attention {
    #[default]
    Close,
    /// On the screen, and nobody has pressed a key for a while.
    Unattended,
    /// One of many, and not on the screen.
    Distant,
}

impl Attention {
    /// The time between two polls.
    pub fn poll_every(self, usual: Seconds) -> Seconds {
        if self == Self::Distant {
            usual.max(Seconds(10))
        } else {
            usual
        }
    }
}

/// What one poll saw.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// The database's clock when the transaction began.
    pub db_now: Instant,
    /// How much older than that the data is: a standby shows what its primary was some time ago.
    #[serde(default)]
    pub behind: Seconds,
    /// Why the whole picture may be calmer than the truth.
    #[serde(default)]
    pub doubts: Vec<Doubt>,
    /// What is said beside the picture and raises no alarm: guesses of the mapping, a list of changes that failed.
    pub remarks: Vec<String>,
    /// The signals. One that is neither here nor in `signals_off` is not known.
    pub pulse: Answer<Vec<Pulse>>,
    /// Signals that this schema has no table for, each with what the profile says.
    #[serde(default)]
    pub signals_off: BTreeMap<Signal, String>,
    /// The money of everything stuck and unknown, each payment once. `None`: only the signals' own sums are known.
    #[serde(default)]
    pub at_risk: Option<AtRisk>,
    /// The late open payments that are no money at risk. `None` without a comparison with a provider.
    #[serde(default)]
    pub set_aside: Option<SetAside>,
    /// Each provider's live reconciliation. Its findings are among the rules too.
    #[serde(default)]
    pub live: Vec<Summary>,
    pub stuck: Arc<Answer<Vec<Record>>>,
    /// The oldest unresolved payments.
    pub unknown: Arc<Answer<Vec<Record>>>,
    /// The last hour of requests.
    pub rates: Answer<Rates>,
    pub providers: Answer<Vec<ProviderHealth>>,
    pub recoverer: Answer<Recoverer>,
    pub offenders: Answer<Vec<Offender>>,
    pub changes: Answer<Vec<WhatChanged>>,
    pub rules: Vec<RuleReport>,
    /// The newest rows of the action log, newest first.
    pub log: Answer<Vec<LogEntry>>,
    pub handed_over: Answer<Vec<HandedOver>>,
    /// Plans that wait, or waited, for a second person, newest first.
    pub approvals: Answer<Vec<ApprovalRequest>>,
    /// What was handed back to the service's recoverer, newest first.
    pub resumes: Answer<Vec<ResumeRequest>>,
    /// Where the settlement reports and our books disagree. A recording from before it was asked has none.
    #[serde(default = "not_asked")]
    pub reconciliation: Answer<Reconciliation>,
    pub cost: Cost,
}

/// What a picture without the question says of it.
fn not_asked() -> Answer<Reconciliation> {
    Answer::off("it was not asked about settlement reports")
}

impl Snapshot {
    /// One signal, when the pulse is known and has it.
    pub fn pulse_of(&self, signal: Signal) -> Option<&Pulse> {
        self.pulse
            .value()?
            .iter()
            .find(|pulse| pulse.signal == signal)
    }

    /// Every question that was asked and not answered: what it is about, and why there is no answer.
    pub fn unanswered(&self) -> Vec<(&'static str, &str)> {
        let mut all: Vec<(&str, &str)> = [
            ("The signals", self.pulse.unanswered()),
            ("The list of stuck records", self.stuck.unanswered()),
            ("The list of unknown payments", self.unknown.unanswered()),
            ("Answers per minute", self.rates.unanswered()),
            ("Calls to providers", self.providers.unanswered()),
            ("The recoverer", self.recoverer.unanswered()),
            ("Who causes 409 and 422", self.offenders.unanswered()),
            ("What changed", self.changes.unanswered()),
            ("The action log", self.log.unanswered()),
            ("What was escalated", self.handed_over.unanswered()),
            ("What waits for approval", self.approvals.unanswered()),
            ("What was left to the service", self.resumes.unanswered()),
            ("The settlement reports", self.reconciliation.unanswered()),
        ]
        .into_iter()
        .filter_map(|(what, why)| Some((what, why?)))
        .collect();
        if self.pulse.value().is_some() {
            let missing = Signal::ALL.into_iter().filter(|signal| {
                // Whose transaction is the oldest explains slow polls. Without it nothing about money is less known.
                *signal != Signal::Xmin
                    && self.pulse_of(*signal).is_none()
                    && !self.signals_off.contains_key(signal)
            });
            all.splice(
                0..0,
                missing.map(|signal| (signal.title(), "get_pulse gave no row for it")),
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
