//! The data that one poll reads from a database. Each snapshot fully replaces the previous one, so
//! the screen never mixes two polls.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::checking::FirstRead;
use crate::locks::Locks;
use crate::outcomes::RecentOutcomes;
use crate::rates::ResponseCountsPerMinute;
use crate::remark::Remark;
use crate::responses::ErrorStatus;
use crate::store_error::StoreError;
use guard::approval::request::{ApprovalRequest, ResumeRequest};
use guard::log::LogEntry;
use payments::answer::DatabaseQueryOutcome;
use payments::ids::{Key, Operator, OrderId, ProviderName, RecordId, Scope};
use payments::money::{ExactOrCappedCount, MoneyAtRisk, Totals};
use payments::names::PaymentDisplayInfo;
use payments::record::Record;
use payments::terms::OrderPaymentModel;
use payments::time::{Instant, Seconds};
use reconcile::rule::RuleReport;
use reconcile::settlement::{Reconciliation, SettlementBreak};
use reconcile::shared::Shared;
use reconcile::{LiveReconciliationSummary, OpenPaymentCountsWithoutRisk, ReconciliationFinding};

/// A kind of problem that is counted in every poll and shown on the Overview screen.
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
    /// Counts the payments for which it is not known whether the provider charged the customer.
    Unknown,
    /// Payments that have been pending for too long.
    Pending,
    /// Outbox events that should have been published by now.
    Outbox,
    /// Provider events that were received but not applied.
    Webhooks,
    /// Records that were escalated to a person, but that nobody has claimed yet.
    #[serde(rename = "handed_over")]
    #[strum(serialize = "handed_over")]
    Escalated,
    /// The oldest open database transaction. A long-running transaction can explain slow polls.
    Xmin,
}

impl Signal {
    /// All signals, in the order in which the Overview screen shows them.
    pub const ALL: [Self; 7] = [
        Self::Unknown,
        Self::Stuck,
        Self::Pending,
        Self::Outbox,
        Self::Webhooks,
        Self::Escalated,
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
            Self::Escalated => "Escalated, unclaimed",
            Self::Xmin => "Oldest open transaction",
        }
    }
}

/// The number of rows with one kind of problem, their total amount, and the age of the oldest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignalCount {
    pub signal: Signal,
    pub count: ExactOrCappedCount,
    /// The money affected, by currency. It is empty for signals without amounts.
    pub money: Totals,
    /// The time at which the oldest counted row entered its current state.
    pub oldest: Option<Instant>,
}

/// How far back the statistics of the calls to providers go.
pub const PROVIDER_STATS_WINDOW: Seconds = Seconds(600);

/// Statistics about the payment service's recent calls to one provider.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProviderHealth {
    pub provider: ProviderName,
    pub calls: u64,
    /// The number of the payment service's calls to this provider that timed out.
    pub timeouts: u64,
    /// The number of calls to the provider that failed for a reason other than a timeout.
    pub errors: u64,
    /// The 95th percentile of the response time, in milliseconds.
    pub p95_ms: Option<u64>,
    /// The number of this provider's payments whose outcome is unknown now.
    pub unknown: u64,
}

/// The times of the last and the next run of the payment service's recovery worker.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RecoveryWorkerStatus {
    pub last_at: Option<Instant>,
    pub last_what: Option<String>,
    pub next_at: Option<Instant>,
}

/// How far back the list of rejected clients goes, whatever the source of the responses.
pub const REJECTED_CLIENTS_WINDOW: Seconds = Seconds(900);

/// A client whose requests were refused with HTTP 409 or 422, with the count of each.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RejectedClient {
    pub scope: Scope,
    pub route: String,
    /// The idempotency key, or `None` if this row sums up several keys.
    pub key: Option<Key>,
    pub conflicts: u64,
    pub mismatches: u64,
    pub last_at: Instant,
}

impl RejectedClient {
    /// The scope of the row that sums up the clients that are not listed.
    pub const OTHERS: &str = "(others)";
    /// This many 422 responses for one key raise an alarm, whatever their share is.
    pub(crate) const REUSED_KEY_MISMATCHES: u64 = 5;

    /// Returns the scope, unless it is a placeholder.
    pub fn name(&self) -> Option<&Scope> {
        (!["-", Self::OTHERS].contains(&self.scope.as_str())).then_some(&self.scope)
    }

    pub fn count(&self, status: ErrorStatus) -> u64 {
        match status {
            ErrorStatus::Conflict => self.conflicts,
            ErrorStatus::Mismatch => self.mismatches,
            ErrorStatus::ServerError => 0,
        }
    }

    pub fn has_reused_key(&self) -> bool {
        self.key.is_some() && self.mismatches >= Self::REUSED_KEY_MISMATCHES
    }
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

/// A record that an operator has escalated for someone else to handle.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EscalatedRecord {
    pub id: RecordId,
    /// The person to whom the record was escalated, or `None` if anyone may claim the record.
    pub owner: Option<Operator>,
    pub by: Operator,
    pub at: Instant,
    pub note: String,
}

/// The load that a poll put on the database.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PollCost {
    pub queries: u32,
    /// The time that the database spent on the poll's queries, in milliseconds.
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

/// What is wrong with the open items and the progress that are kept between runs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StorageFaults {
    /// The open items that cannot be read. Each may be a problem that no other alarm shows.
    pub unreadable: Vec<DataWarning>,
    pub is_unsaved: bool,
}

/// How closely an operator is watching a database in the console. It determines how often that database is polled.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum OperatorAttentionLevel {
    #[default]
    Close,
    /// The console is showing this database, but nobody has pressed a key for a while.
    Unattended,
    /// The operator is not looking at this database: the console is connected to several, and this one is not on the
    /// screen.
    Distant,
}

impl OperatorAttentionLevel {
    /// Returns the interval between two polls. It is the configured interval `usual`, but at least 10 seconds when the
    /// operator's attention is `Distant`.
    pub fn poll_interval(self, usual: Seconds) -> Seconds {
        if self == Self::Distant {
            usual.max(Seconds(10))
        } else {
            usual
        }
    }
}

/// The part of a database snapshot that only the interactive console needs. It is read in the background, so it can be
/// older than the rest of the snapshot.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsoleOnlySnapshotData {
    /// The newest of the open payments that put no money at risk. [`Snapshot::set_aside`] counts all of them.
    pub set_aside: Vec<Record>,
    /// The display details of each order that the snapshot mentions, by order id.
    pub orders: BTreeMap<OrderId, PaymentDisplayInfo>,
    pub work: crate::work::RecentWork,
}

/// Everything that one poll has read from a database.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Snapshot {
    /// The database's clock when the transaction began.
    pub db_now: Instant,
    /// The replication lag, if the database is a standby. The data is this much older than
    /// `db_now`.
    pub behind: Seconds,
    /// The reasons why this snapshot may miss problems.
    pub warnings: Vec<DataWarning>,
    /// Notes that raise no alarm, for example that part of the table mapping was guessed or that
    /// the `[changes]` command failed.
    pub remarks: Vec<Remark>,
    /// Whether the mapping is undecided as a whole, so that no alarm is certain.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_mapping_undecided: bool,
    /// What is still being read for the first time.
    pub checking: BTreeSet<FirstRead>,
    /// When the rows were last searched for, if no index lets each poll find them.
    pub scanned_at: Option<Instant>,
    /// How the newest payments have ended, or `None` if that was not read.
    pub outcomes: Option<RecentOutcomes>,
    pub locks: Locks,
    /// What the mapping gives no way to judge, such as `refunds`.
    #[serde(skip)]
    pub comparison_gaps: Vec<String>,
    pub storage: StorageFaults,
    /// Whether a resume would work. Only `check` adds it, so it keeps no incident open.
    #[serde(skip)]
    pub readiness: Option<crate::readiness::Readiness>,
    /// The count of each monitored signal, such as stuck payments. If a signal is missing from both this list and
    /// `signals_off`, its count is not known.
    pub signals: DatabaseQueryOutcome<Vec<SignalCount>>,
    /// The signals that cannot be counted because no table is mapped for them, each with the
    /// reason.
    pub signals_off: BTreeMap<Signal, String>,
    /// Says whether the payments of one order are one purchase.
    pub order_model: OrderPaymentModel,
    /// The setting with which the signals were counted.
    pub stuck_after: Seconds,
    /// The money of the purchases that are stuck or have an unknown outcome.
    /// If it is `None`, only the separate sums in `signals` are known.
    pub at_risk: Option<MoneyAtRisk>,
    /// The overdue open payments that put no money at risk, such as abandoned checkouts. It is
    /// `None` if live reconciliation is off.
    pub set_aside: Option<OpenPaymentCountsWithoutRisk>,
    /// The state of live reconciliation with each provider. The mismatches also appear as
    /// violations in `rules`.
    pub live: Vec<LiveReconciliationSummary>,
    /// The findings among the breaks of providers that have no adapter. Their alarm is that of the breaks.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub exported: Vec<Shared<ReconciliationFinding>>,
    /// The results of the provider lookups that the console makes in the background, or `None` if it makes none.
    pub survey: Option<Arc<crate::survey::Survey>>,
    pub details: Arc<ConsoleOnlySnapshotData>,
    pub stuck: Arc<DatabaseQueryOutcome<Vec<Record>>>,
    /// The oldest unresolved payments.
    pub unknown: Arc<DatabaseQueryOutcome<Vec<Record>>>,
    /// The payment service's HTTP response counts for each minute of the last hour.
    pub rates: DatabaseQueryOutcome<ResponseCountsPerMinute>,
    pub providers: DatabaseQueryOutcome<Vec<ProviderHealth>>,
    pub recoverer: DatabaseQueryOutcome<RecoveryWorkerStatus>,
    pub offenders: DatabaseQueryOutcome<Vec<RejectedClient>>,
    pub changes: DatabaseQueryOutcome<Vec<ChangeEvent>>,
    pub rules: Vec<RuleReport>,
    /// The most recent rows of the audit log, newest first.
    pub log: DatabaseQueryOutcome<Vec<LogEntry>>,
    pub escalated: DatabaseQueryOutcome<Vec<EscalatedRecord>>,
    /// The open and recent requests for approval, newest first.
    pub approvals: DatabaseQueryOutcome<Vec<ApprovalRequest>>,
    /// The operators' decisions and retry requests that were sent to the payment service, newest
    /// first.
    pub resumes: DatabaseQueryOutcome<Vec<ResumeRequest>>,
    /// The loaded settlement reports, and the differences (breaks) between them and the database.
    pub reconciliation: DatabaseQueryOutcome<Reconciliation>,
    pub cost: PollCost,
}

impl Snapshot {
    /// Returns the stuck records and then the open payments. An operation may be in both lists.
    pub fn listed_records(&self) -> impl Iterator<Item = &Record> {
        let lists = self.stuck.value().into_iter().chain(self.unknown.value());
        lists.flatten()
    }

    /// Returns the findings of live reconciliation and of loaded reports that nobody has acknowledged.
    pub fn open_findings(&self) -> impl Iterator<Item = &ReconciliationFinding> {
        self.live
            .iter()
            .flat_map(LiveReconciliationSummary::open_findings)
            .chain(self.exported.iter().map(|finding| &**finding))
    }

    /// Returns the open breaks of the loaded reports that are not among the findings.
    pub fn breaks_without_finding(&self) -> Vec<&SettlementBreak> {
        let found: BTreeSet<_> = (self.exported.iter())
            .map(|finding| finding.acknowledgement_key())
            .collect();
        let reports = self.reconciliation.value().into_iter();
        let breaks = reports.flat_map(|reports| &reports.breaks);
        (breaks.filter(|open| !found.contains(&open.acknowledgement_key()))).collect()
    }

    /// Returns the count of one health signal, such as stuck records, or `None` if the signal is disabled or could not
    /// be read.
    pub fn signal_count(&self, signal: Signal) -> Option<&SignalCount> {
        self.signals
            .value()?
            .iter()
            .find(|counted| counted.signal == signal)
    }

    /// Returns a description and the error message of every query that failed.
    pub fn failed_queries(&self) -> Vec<(&'static str, &str)> {
        let mut all: Vec<(&str, &str)> = [
            ("The signal counts", self.signals.not_known_reason()),
            ("The list of stuck records", self.stuck.not_known_reason()),
            (
                "The list of unknown payments",
                self.unknown.not_known_reason(),
            ),
            ("The responses per minute", self.rates.not_known_reason()),
            ("The calls to providers", self.providers.not_known_reason()),
            ("The recoverer's status", self.recoverer.not_known_reason()),
            (
                "The clients that get 409 and 422",
                self.offenders.not_known_reason(),
            ),
            ("The recent changes", self.changes.not_known_reason()),
            ("The audit log", self.log.not_known_reason()),
            ("The escalated records", self.escalated.not_known_reason()),
            ("The approval requests", self.approvals.not_known_reason()),
            (
                "The decisions for the service",
                self.resumes.not_known_reason(),
            ),
            (
                "The settlement reports",
                self.reconciliation.not_known_reason(),
            ),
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

/// The result of one poll of the database, which is a snapshot or an error.
#[derive(Debug, Clone)]
pub struct SnapshotPollResult {
    /// The sequence number of the poll, by which an outdated result can be recognised.
    pub generation: u64,
    pub result: Result<Arc<Snapshot>, StoreError>,
    /// The time of the next attempt to poll the database, after a failure.
    pub next_try: Option<Instant>,
}
