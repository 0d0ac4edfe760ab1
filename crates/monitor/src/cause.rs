//! Groups unresolved payments by cause. A cause is named only if the snapshot holds evidence for
//! it.
//!
//! A lock is not the cause of a payment that last changed well before the lock's transaction began. It is then still
//! mentioned, because it holds up a resume. The provider or the service's 5xx are named if the errors were at least
//! three, and at least 5 % of the calls or responses, when the payment stopped.

mod facts;
mod service_errors;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fmt;
use std::sync::Arc;

use super::alarm::decided;
use crate::locks::{Locks, Session, TableLock};
use crate::rates::start_of_minute;
use crate::snapshot::{ChangeEvent, Signal, Snapshot};
use payments::ids::{Key, ProviderName, RecordId, Scope};
use payments::money::ExactOrCappedCount;
use payments::money::Totals;
use payments::payment::PaymentStatus;
use payments::record::{ErrorCodes, Record, RecoveryPoint};
use payments::time::{Instant, Seconds};
use reconcile::WebhookCause;
use reconcile::rule::{RuleReport, RuleViolation};

/// Words in the description of a change event that indicate that a worker process has exited.
const WORKER_EXIT_KEYWORDS: &[&str] = &[
    "killed",
    "crash",
    "out of memory",
    "oom",
    "evicted",
    "exit code",
    "restarted",
    "died",
];

/// The phrases with which a change event begins when the payment service's recovery worker was
/// turned off.
const RECOVERY_WORKER_OFF_PHRASES: &[&str] = &[
    "switched off",
    "turned off",
    "disabled",
    "stopped",
    "paused",
    "scaled to 0",
    "not running",
];

/// A deploy or other change is shown as possibly related if it happened at most this long before
/// the first unresolved record.
const RELATED_CHANGE_WINDOW: Seconds = Seconds(600);

/// The time after a record's last change in which its worker would have written again. It allows for a slow call to the
/// provider. A transaction that began later has not stopped the record.
const NEXT_WRITE_WITHIN: Seconds = Seconds(120);

pub const ONE_DAY: Seconds = Seconds(86_400);

/// What the snapshot shows about why a record is unresolved. It is displayed as a sentence without a full stop.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    AwaitingService,
    LockedTable(TableLock),
    LockedRow(Session),
    /// The provider's deliveries show that its webhook did not arrive, for this reason.
    UndeliveredWebhook(String),
    /// The service has stored an error with these codes.
    ServiceError(Option<ErrorCodes>),
    /// The lease holder has exited, as the change `event` says.
    WorkerExit {
        event: String,
        after_calling: Option<ProviderName>,
    },
    ShortLease,
    OlderThanDay,
    SlowProvider(ProviderName),
    FailingProvider(ProviderName),
    ServerErrors,
    /// Nothing shows why. The group's description says when and where its records stopped.
    Stopped,
}

/// The order in which causes are named.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Rank {
    Lock,
    Webhook,
    ServiceError,
    Failure,
    Description,
    NeedsNoOperator,
}

impl Cause {
    /// Whether this says why the records are unresolved, and does not only describe them.
    pub fn is_explanation(&self) -> bool {
        self.rank() < Rank::Description
    }

    fn may_follow_from_lock(&self) -> bool {
        match self {
            Self::AwaitingService
            | Self::LockedTable(_)
            | Self::LockedRow(_)
            | Self::UndeliveredWebhook(_)
            | Self::ServiceError(_)
            | Self::ServerErrors
            | Self::Stopped => true,
            Self::WorkerExit { .. }
            | Self::ShortLease
            | Self::OlderThanDay
            | Self::SlowProvider(_)
            | Self::FailingProvider(_) => false,
        }
    }

    fn rank(&self) -> Rank {
        match self {
            Self::LockedTable(_) | Self::LockedRow(_) => Rank::Lock,
            Self::UndeliveredWebhook(_) => Rank::Webhook,
            Self::ServiceError(_) => Rank::ServiceError,
            Self::WorkerExit { .. }
            | Self::ShortLease
            | Self::SlowProvider(_)
            | Self::FailingProvider(_)
            | Self::ServerErrors => Rank::Failure,
            Self::OlderThanDay | Self::Stopped => Rank::Description,
            Self::AwaitingService => Rank::NeedsNoOperator,
        }
    }

    fn describe(&self, records: &[&Record], now: Instant) -> String {
        match self {
            Self::LockedTable(lock) => format!("{self}{}", lock.details(now)),
            Self::LockedRow(holder) => format!("{self}{}", holder.age_clause(now)),
            Self::ServiceError(_) => {
                format!("{self}{}", service_errors::describe_shared_text(records))
            }
            Self::ServerErrors => format!("{self}; {}", facts::describe_stops(records, now)),
            Self::Stopped => facts::describe_stops(records, now),
            Self::AwaitingService
            | Self::UndeliveredWebhook(_)
            | Self::WorkerExit { .. }
            | Self::ShortLease
            | Self::OlderThanDay
            | Self::SlowProvider(_)
            | Self::FailingProvider(_) => self.to_string(),
        }
    }
}

impl fmt::Display for Cause {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AwaitingService => f.write_str("decided, and waiting for your service"),
            Self::UndeliveredWebhook(why) => f.write_str(why),
            Self::ServiceError(Some(codes)) => write!(f, "the service stored an error ({codes})"),
            Self::ServiceError(None) => f.write_str("the service stored an error"),
            Self::WorkerExit {
                event,
                after_calling: Some(provider),
            } => write!(f, "{event}, after calling {provider}"),
            Self::WorkerExit { event, .. } => f.write_str(event),
            Self::ShortLease => f.write_str("the lease is shorter than the provider's timeout"),
            Self::OlderThanDay => f.write_str("open for more than a day"),
            Self::SlowProvider(provider) => write!(f, "{provider} responded late or not at all"),
            Self::FailingProvider(provider) => write!(f, "calls to {provider} failed at that time"),
            Self::ServerErrors => f.write_str("the service responded with 5xx at that time"),
            Self::LockedTable(lock) => {
                write!(f, "table {} is locked by {}", lock.table, lock.holder)
            }
            Self::LockedRow(holder) => write!(f, "row locked by {holder}"),
            Self::Stopped => f.write_str("stopped without a known error"),
        }
    }
}

/// Unresolved records that share a cause.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct RecordsWithSameCause {
    pub cause: Cause,
    /// The cause with its times and counts. These change from poll to poll, so only `cause` identifies the group.
    pub description: String,
    pub records: Vec<RecordId>,
    pub money: Totals,
    /// The creation time of the oldest unresolved record in the group.
    pub since: Instant,
    /// The number of unresolved payments that the database poll counted but did not read. They may have the same cause
    /// as this group.
    unlisted: u64,
}

impl RecordsWithSameCause {
    pub(crate) fn new(cause: Cause, records: &[&Record], now: Instant) -> Option<Self> {
        Some(Self {
            since: records.iter().map(|record| record.created_at).min()?,
            money: records.iter().map(|record| record.money.as_ref()).collect(),
            description: cause.describe(records, now),
            records: records.iter().map(|record| record.id.clone()).collect(),
            cause,
            unlisted: 0,
        })
    }

    /// A lock that has not stopped these records still keeps a resume from writing.
    fn mention_later_lock(&mut self, locks: &Locks) {
        if self.cause.rank() == Rank::Lock {
            return;
        }
        let mut rows = locks.rows.iter();
        let (what, holder) = if let Some(lock) = &locks.table {
            (format!("table {}", lock.table), &lock.holder)
        } else if let Some(lock) = rows.find(|lock| self.records.contains(&lock.id)) {
            ("a row".to_owned(), &lock.holder)
        } else {
            return;
        };
        self.description = format!(
            "{}; {what} is now also locked by {holder}",
            self.description
        );
    }

    pub fn is_single(&self) -> bool {
        self.records.len() == 1 && self.unlisted == 0
    }

    /// Formats the size of the group, such as `41`, or `200+` if some unresolved payments were not
    /// listed.
    pub fn count_label(&self) -> String {
        format!(
            "{}{}",
            self.records.len(),
            if self.unlisted > 0 { "+" } else { "" }
        )
    }
}

/// Returns the change events that may relate to an incident, without the routine runs of background
/// jobs.
pub fn non_routine_change_events(snapshot: &Snapshot) -> impl Iterator<Item = &ChangeEvent> {
    snapshot
        .changes
        .value()
        .into_iter()
        .flatten()
        .filter(|change| !is_routine_job_run(change))
}

/// Whether a change event is a routine run of a background job.
pub fn is_routine_job_run(change: &ChangeEvent) -> bool {
    ["recoverer", "sweeper"].contains(&change.kind.as_str()) && !is_worker_switch_off_event(change)
}

fn worker_exit_events(snapshot: &Snapshot) -> impl Iterator<Item = &ChangeEvent> {
    let changes = snapshot.changes.value().into_iter().flatten();
    changes.filter(|change| is_worker_exit(change))
}

/// A job's account of its run is never quoted as a cause, because it can contain a payment's error.
pub(crate) fn is_worker_exit(change: &ChangeEvent) -> bool {
    let what = change.what.to_lowercase();
    !is_routine_job_run(change) && WORKER_EXIT_KEYWORDS.iter().any(|word| what.contains(word))
}

/// Returns the time, the worker's name and the reason for each exit of a worker process.
pub fn worker_exit_times_and_reasons(snapshot: &Snapshot) -> Vec<(Instant, String, String)> {
    worker_exit_events(snapshot)
        .filter_map(|change| {
            let (who, how) = change.what.split_once(' ')?;
            Some((
                change.at,
                who.to_owned(),
                how.trim_start_matches("was ").to_owned(),
            ))
        })
        .collect()
}

/// Returns the event that switched the payment service's recovery worker off, if it is still off.
pub fn recovery_worker_off_event(snapshot: &Snapshot) -> Option<&ChangeEvent> {
    let recoverer = snapshot
        .changes
        .value()?
        .iter()
        .filter(|change| change.kind == "recoverer");
    recoverer
        .max_by_key(|change| change.at)
        .filter(|change| is_worker_switch_off_event(change))
}

fn is_worker_switch_off_event(change: &ChangeEvent) -> bool {
    let what = change.what.to_lowercase();
    RECOVERY_WORKER_OFF_PHRASES
        .iter()
        .any(|word| what.starts_with(word))
}

/// Returns true if two snapshots have the same causes, so that the grouping need not be computed
/// again. This requires that both share the same record lists in memory, which also means that they
/// are close in time.
pub(crate) fn has_same_causes(old: &Snapshot, new: &Snapshot) -> bool {
    Arc::ptr_eq(&old.stuck, &new.stuck)
        && Arc::ptr_eq(&old.unknown, &new.unknown)
        && (&old.at_risk, old.changes.value(), old.providers.value())
            == (&new.at_risk, new.changes.value(), new.providers.value())
        && decided::record_ids_awaiting_service(old) == decided::record_ids_awaiting_service(new)
        && short_lease_violations(old).eq(short_lease_violations(new))
        && webhook_causes(old) == webhook_causes(new)
        && old.locks.is_empty()
        && new.locks.is_empty()
        && facts::minutes_with_server_errors(old) == facts::minutes_with_server_errors(new)
}

/// Returns the causes that Stripe's deliveries show for the charges that are not recorded.
pub(crate) fn webhook_causes(snapshot: &Snapshot) -> Vec<WebhookCause<'_>> {
    snapshot
        .live
        .iter()
        .filter_map(|summary| {
            summary
                .webhooks
                .cause(summary.open_findings(), snapshot.db_now)
        })
        .collect()
}

fn short_lease_violations(snapshot: &Snapshot) -> impl Iterator<Item = &RuleViolation> {
    snapshot
        .rules
        .iter()
        .filter(|report| report.rule.id == "I7")
        .flat_map(RuleReport::violations)
}

/// Groups unresolved records by cause. Locks come first, then webhooks, stored errors, other failures and plain facts, each by size.
pub fn group_records_by_cause(
    snapshot: &Snapshot,
    waiting: &[&Record],
) -> Vec<RecordsWithSameCause> {
    let mut by_cause: BTreeMap<Cause, Vec<&Record>> = BTreeMap::new();
    let exit_events: Vec<_> = worker_exit_events(snapshot).collect();
    let decided = decided::record_ids_awaiting_service(snapshot);
    let short_leases = short_lease_violations(snapshot)
        .filter_map(|breach| breach.scope.as_ref().zip(breach.key.as_ref()))
        .collect();
    let webhooks = webhook_causes(snapshot);
    let mut undelivered: BTreeMap<&RecordId, &str> = BTreeMap::new();
    let mut rowless = Vec::new();
    for cause in &webhooks {
        for finding in &cause.findings {
            if let Some(id) = &finding.record {
                undelivered.insert(id, &cause.why);
            } else {
                rowless.push((&cause.why, finding.to_listed_record()));
            }
        }
    }
    let error_minutes = facts::minutes_with_server_errors(snapshot);
    for record in waiting {
        let cause = if decided.contains(&record.id) {
            Cause::AwaitingService
        } else if let Some(why) = undelivered.get(&record.id) {
            Cause::UndeliveredWebhook((*why).to_owned())
        } else if let Some(error) = &record.service_error {
            Cause::ServiceError(error.codes())
        } else {
            let ended = exit_events
                .iter()
                .copied()
                .find(|change| is_exit_of_lease_holder(change, record));
            most_specific_cause(record, ended, &error_minutes, &short_leases, snapshot)
        };
        let cause = lock_as_cause(&snapshot.locks, record, &cause).unwrap_or(cause);
        by_cause.entry(cause).or_default().push(record);
    }
    for (why, record) in &rowless {
        by_cause
            .entry(Cause::UndeliveredWebhook((*why).clone()))
            .or_default()
            .push(record);
    }
    let counted = snapshot
        .at_risk
        .as_ref()
        .and_then(|all| all.count)
        .map_or(0, ExactOrCappedCount::lower_bound);
    let unlisted = counted.saturating_sub(u64::try_from(waiting.len()).unwrap_or(u64::MAX));
    let mut groups: Vec<RecordsWithSameCause> = by_cause
        .into_iter()
        .filter_map(|(cause, records)| RecordsWithSameCause::new(cause, &records, snapshot.db_now))
        .map(|group| RecordsWithSameCause { unlisted, ..group })
        .collect();
    for group in &mut groups {
        group.mention_later_lock(&snapshot.locks);
    }
    groups.sort_by_key(|group| (group.cause.rank(), Reverse(group.records.len())));
    groups
}

/// Returns the lock that has stopped a record, which takes the place of its `other` cause.
fn lock_as_cause(locks: &Locks, record: &Record, other: &Cause) -> Option<Cause> {
    let next_write = NEXT_WRITE_WITHIN.after(record.changed_at);
    let has_stopped_it = |holder: &Session| match holder.since {
        Some(since) => since <= next_write,
        // A lock of a hidden age may be new, so it gives way to a cause that no lock brings about.
        None => other.may_follow_from_lock(),
    };
    if let Some(lock) = &locks.table
        && has_stopped_it(&lock.holder)
    {
        return Some(Cause::LockedTable(lock.clone()));
    }
    let mut rows = locks.rows.iter();
    let lock = rows.find(|lock| lock.id == record.id && has_stopped_it(&lock.holder))?;
    Some(Cause::LockedRow(lock.holder.clone()))
}

/// Returns the list positions of the payments that are stuck or have an unknown outcome, each only once however many
/// records it has. If the mapped tables have no status for an unknown outcome, every overdue open payment is included.
pub fn unresolved_record_list_indexes(snapshot: &Snapshot, late: Seconds) -> Vec<usize> {
    let lacks_unknown = snapshot.signals_off.contains_key(&Signal::Pending);
    let stuck_count = snapshot.stuck.value().map_or(0, Vec::len);
    let (stuck, mut open): (Vec<_>, Vec<_>) = enumerate_stuck_and_unknown_records(snapshot)
        .partition(|(position, _)| *position < stuck_count);
    open.retain(|(_, record)| {
        record.payment_status == Some(PaymentStatus::Unknown)
            || (lacks_unknown && late.after(record.created_at) < snapshot.db_now)
    });
    let keyless = (open
        .iter()
        .filter(|(_, record)| record.id.is_keyless_payment()))
    .count();
    let (first, second) = if lacks_unknown {
        (open, stuck)
    } else {
        (stuck, open)
    };
    let (mut ids, mut payments) = (HashSet::new(), HashSet::new());
    let (mut positions, mut unlinked) = (Vec::new(), Vec::new());
    for (position, record) in first.into_iter().chain(second) {
        let payment = record.shared_payment();
        if !ids.insert(&record.id) || payment.is_some_and(|payment| !payments.insert(payment)) {
            continue;
        }
        match record.payment_status {
            Some(_) => positions.push(position),
            None => unlinked.push(position),
        }
    }
    // A record without a payment may be that of a payment without a record, unless the database has counted it apart.
    let counted = snapshot.at_risk.as_ref().and_then(|at_risk| at_risk.count);
    let counted = counted.map_or(0, |count| {
        usize::try_from(count.lower_bound()).unwrap_or(usize::MAX)
    });
    let surplus = (positions.len() + unlinked.len()).saturating_sub(counted);
    positions.extend(unlinked.into_iter().skip(surplus.min(keyless)));
    positions.sort_unstable();
    positions
}

pub fn unresolved_records_by_index<'s>(
    snapshot: &'s Snapshot,
    positions: &[usize],
) -> Vec<&'s Record> {
    let mut positions = positions.iter().peekable();
    enumerate_stuck_and_unknown_records(snapshot)
        .filter_map(|(position, record)| positions.next_if_eq(&&position).and(Some(record)))
        .collect()
}

/// Iterates over the stuck records and then the payments with an unknown outcome, numbering them
/// consecutively.
fn enumerate_stuck_and_unknown_records(
    snapshot: &Snapshot,
) -> impl Iterator<Item = (usize, &Record)> {
    snapshot.listed_records().enumerate()
}

/// Returns the most specific cause of an unresolved payment for which the snapshot has evidence.
fn most_specific_cause(
    record: &Record,
    ended: Option<&ChangeEvent>,
    error_minutes: &BTreeSet<Instant>,
    short_leases: &HashSet<(&Scope, &Key)>,
    snapshot: &Snapshot,
) -> Cause {
    let was_called = matches!(
        record.recovery_point,
        Some(RecoveryPoint::ProviderCalled | RecoveryPoint::Charged)
    );
    let times_out = |provider| {
        let mut all = snapshot.providers.value().into_iter().flatten();
        record.payment_status == Some(PaymentStatus::Unknown)
            && all.any(|health| &health.provider == provider && health.timeouts > 0)
    };
    let has_short_lease = short_leases.contains(&(&record.id.scope, &record.id.key));
    match (ended, &record.provider) {
        (Some(change), provider) => Cause::WorkerExit {
            event: change.what.clone(),
            after_calling: if was_called { provider.clone() } else { None },
        },
        _ if has_short_lease => Cause::ShortLease,
        _ if ONE_DAY.after(record.created_at) < snapshot.db_now => Cause::OlderThanDay,
        (_, Some(provider)) if times_out(provider) => Cause::SlowProvider(provider.clone()),
        _ => match facts::failing_provider(record, snapshot) {
            Some(provider) => Cause::FailingProvider(provider.clone()),
            None if error_minutes.contains(&start_of_minute(record.changed_at)) => {
                Cause::ServerErrors
            }
            None => Cause::Stopped,
        },
    }
}

/// Returns true if the event, such as a process exit, names the worker that holds the record's lease and happened
/// between the record's creation and the lease's expiry.
fn is_exit_of_lease_holder(change: &ChangeEvent, record: &Record) -> bool {
    let Some((holder, until)) = record.lease.holder.as_ref().zip(record.lease.until) else {
        return false;
    };
    let mut words = change
        .what
        .split(|c: char| c.is_whitespace() || c == ':' || c == ',');
    (record.created_at..=until).contains(&change.at)
        && words.any(|word| word.eq_ignore_ascii_case(holder.as_str()))
}

/// Returns the deploys and other changes that happened shortly before `moment`, newest first. They
/// are shown as context, not as causes.
pub fn change_events_before_incident(moment: Instant, snapshot: &Snapshot) -> Vec<&ChangeEvent> {
    let before = non_routine_change_events(snapshot)
        .filter(|change| (RELATED_CHANGE_WINDOW.before(moment)..=moment).contains(&change.at));
    let mut before: Vec<_> = before.filter(|change| change.kind != "recoverer").collect();
    before.sort_by_key(|change| Reverse(change.at));
    before
}
