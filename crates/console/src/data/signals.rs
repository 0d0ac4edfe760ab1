//! The four signals. A tile, the sign of its tab and the headline of that tab all read them here, so they cannot differ.
//!
//! With idempotency records, Stuck and Unknown are the signals of those names. Without them, every late open payment is
//! stuck, and it is unknown as long as the provider has not said what happened to it.

use super::ConsoleData;
use monitor::alarm::{self, Level};
use monitor::checking::FirstRead;
use monitor::rates::ResponseCountsPerMinute;
use monitor::responses::{ErrorStatus, JudgedRate};
use monitor::snapshot::{Signal, Snapshot};
use payments::answer::DatabaseQueryOutcome;
use payments::balance::PaymentState;
use payments::money::{ExactOrCappedCount, Totals};
use payments::payment::PaymentStatus;
use payments::record::Record;
use payments::time::Instant;
use reconcile::rule::{RuleState, Severity};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reading<T> {
    NotConfigured,
    /// The first read has not ended.
    Checking,
    NotKnown,
    Known(Level, T),
}

impl<T> Reading<T> {
    /// Returns the level of the reading. A signal that is not configured raises no alarm.
    pub fn level(&self) -> Level {
        match self {
            Self::NotConfigured => Level::Ok,
            Self::Checking | Self::NotKnown => Level::NotKnown,
            Self::Known(level, _) => *level,
        }
    }
}

/// One of the two signals that count payments, and its list.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum RecordListKind {
    #[default]
    Stuck,
    Unknown,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaymentCount {
    pub count: ExactOrCappedCount,
    /// What is counted, in the singular.
    noun: &'static str,
    /// Empty if the amounts are not known.
    pub money: Totals,
    pub oldest: Option<Instant>,
}

impl PaymentCount {
    /// Returns the count with its noun, as in `6 records`.
    pub fn label(&self) -> String {
        let plural = if self.count.lower_bound() == 1 {
            ""
        } else {
            "s"
        };
        format!("{} {}{plural}", self.count.format_compact(), self.noun)
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct InvariantCounts {
    pub violated: usize,
    pub not_known: usize,
    pub checking: usize,
    pub passed: usize,
}

impl ConsoleData {
    /// Returns the poll's signal from which a list and its count come.
    pub(crate) fn signal_behind(&self, which: RecordListKind) -> Signal {
        if which == RecordListKind::Stuck && self.has_idempotency_table() {
            Signal::Stuck
        } else {
            Signal::Unknown
        }
    }

    pub(crate) fn polled_list<'s>(
        &self,
        which: RecordListKind,
        snapshot: &'s Snapshot,
    ) -> &'s DatabaseQueryOutcome<Vec<Record>> {
        if self.signal_behind(which) == Signal::Stuck {
            &snapshot.stuck
        } else {
            &snapshot.unknown
        }
    }

    /// Whether this list also has the payments that are pending too long, which are counted apart.
    pub(crate) fn lists_pending(&self, which: RecordListKind) -> bool {
        (which == RecordListKind::Unknown) == self.has_idempotency_table()
    }

    /// Returns the rows of a tab. A payment that is still in flight is in neither.
    pub(crate) fn listed_records(&self, which: RecordListKind) -> Vec<&Record> {
        if !self.lists_pending(which) {
            return self.counted_records(which);
        }
        let Some(snapshot) = self.snapshot() else {
            return Vec::new();
        };
        let late = self
            .setup
            .context
            .policy
            .stuck_after
            .before(snapshot.db_now);
        let open = snapshot.unknown.value().into_iter().flatten();
        open.filter(|record| has_unknown_status(record) || record.created_at < late)
            .collect()
    }

    /// Returns the listed rows that a signal counts.
    pub(crate) fn counted_records(&self, which: RecordListKind) -> Vec<&Record> {
        let Some(snapshot) = self.snapshot() else {
            return Vec::new();
        };
        if self.signal_behind(which) == Signal::Stuck {
            return snapshot.stuck.value().into_iter().flatten().collect();
        }
        let mut records = self.unresolved_records();
        if self.has_idempotency_table() {
            let counts_late = snapshot.signals_off.contains_key(&Signal::Pending);
            records = self.listed_records(which);
            records.retain(|record| counts_late || has_unknown_status(record));
        } else if which == RecordListKind::Unknown {
            records.retain(|record| has_unknown_status(record) || !self.is_answered(record));
        }
        records
    }

    fn is_answered(&self, record: &Record) -> bool {
        self.payment_state_at_provider(record)
            .is_some_and(|state| state != PaymentState::NotKnown)
    }

    pub(crate) fn payment_signal(&self, which: RecordListKind) -> Reading<PaymentCount> {
        let Some((snapshot, assessment)) = self.snapshot_with_alarms() else {
            return self.reading_without_snapshot();
        };
        let signal = self.signal_behind(which);
        if snapshot.signals_off.contains_key(&signal) {
            return Reading::NotConfigured;
        }
        let Some(polled) = snapshot.signal_count(signal) else {
            if snapshot.checking.contains(&FirstRead::Scan) {
                return Reading::Checking;
            }
            return Reading::NotKnown;
        };
        let mut counted = PaymentCount {
            count: polled.count,
            noun: if signal == Signal::Stuck {
                "record"
            } else {
                "payment"
            },
            money: polled.money.clone(),
            oldest: polled.oldest,
        };
        if which == RecordListKind::Unknown && !self.has_idempotency_table() {
            self.leave_out_answered(&mut counted);
        }
        let alarm = assessment
            .alarms
            .iter()
            .find(|alarm| alarm.signal == Some(signal));
        let level = match (counted.count.lower_bound(), alarm) {
            // A count of zero is not trusted while rows may be hidden or stale.
            (0, _) if !snapshot.warnings.is_empty() => return Reading::NotKnown,
            (0, _) => Level::Ok,
            // Payments that wait for the service raise no alarm of this signal, but are still open.
            (_, None) => alarm::signal_alarm_level(polled, &self.setup.normals).min(Level::Caution),
            // Late payments may yet turn out to be unpaid checkouts.
            _ if !self.has_idempotency_table() && self.awaits_first_answer() => Level::NotKnown,
            (_, Some(alarm)) => alarm.level,
        };
        Reading::Known(level, counted)
    }

    fn awaits_first_answer(&self) -> bool {
        self.asks_in_background()
            && self
                .unresolved_records()
                .iter()
                .all(|record| self.standing(record).is_none())
    }

    fn leave_out_answered(&self, counted: &mut PaymentCount) {
        let unknown = self.counted_records(RecordListKind::Unknown);
        let answered = u64::try_from(self.unresolved_records().len() - unknown.len()).unwrap_or(0);
        if answered == 0 {
            return;
        }
        let (ExactOrCappedCount::Exactly(count) | ExactOrCappedCount::MoreThan(count)) =
            &mut counted.count;
        *count = count
            .saturating_sub(answered)
            .max(u64::try_from(unknown.len()).unwrap_or(0));
        counted.oldest = unknown.iter().map(|record| record.created_at).min();
        counted.money = if usize::try_from(counted.count.lower_bound()) == Ok(unknown.len()) {
            unknown.iter().map(|record| record.money.as_ref()).collect()
        } else {
            Totals::default()
        };
    }

    /// Returns the rates of 409 and of 422, with the level of the worse one.
    pub(crate) fn response_signal(&self) -> Reading<[JudgedRate<'_>; 2]> {
        let Some(snapshot) = self.snapshot() else {
            return self.reading_without_snapshot();
        };
        let level = self
            .rate_level(ErrorStatus::Conflict)
            .max(self.rate_level(ErrorStatus::Mismatch));
        match &snapshot.rates {
            DatabaseQueryOutcome::Off { .. } => Reading::NotConfigured,
            _ if level == Level::Ok && snapshot.checking.contains(&FirstRead::Responses) => {
                Reading::Checking
            }
            DatabaseQueryOutcome::NotKnown { .. } => Reading::NotKnown,
            DatabaseQueryOutcome::Known { value, .. } => {
                let rates = ErrorStatus::REFUSALS.map(|status| {
                    JudgedRate::new(status, value, &self.setup.normals, snapshot.db_now)
                });
                Reading::Known(level, rates)
            }
        }
    }

    pub(crate) fn awaits_first_poll(&self) -> bool {
        self.snapshot().is_none() && self.latest_poll.errors.is_empty()
    }

    fn reading_without_snapshot<T>(&self) -> Reading<T> {
        if self.awaits_first_poll() {
            Reading::Checking
        } else {
            Reading::NotKnown
        }
    }

    /// Returns the level of a rate's alarm. 409 is also a caution while clients retry a stuck record.
    pub(crate) fn rate_level(&self, status: ErrorStatus) -> Level {
        let Some((snapshot, assessment)) = self.snapshot_with_alarms() else {
            return Level::NotKnown;
        };
        if status == ErrorStatus::Conflict && is_stuck_record_retried(snapshot) {
            return Level::Caution;
        }
        let alarm = assessment
            .alarms
            .iter()
            .find(|alarm| alarm.key == status.code());
        alarm.map_or(Level::Ok, |alarm| alarm.level)
    }

    pub(crate) fn is_rate_recovering(&self, status: ErrorStatus) -> bool {
        self.snapshot_with_alarms().is_some_and(|(_, assessment)| {
            (assessment.recovering.iter()).any(|rate| rate.status == status)
        })
    }

    pub(crate) fn invariant_signal(&self) -> Reading<InvariantCounts> {
        let Some(snapshot) = self
            .snapshot()
            .filter(|snapshot| !snapshot.rules.is_empty())
        else {
            return self.reading_without_snapshot();
        };
        let mut counts = InvariantCounts::default();
        let mut worst = Level::Ok;
        for report in &snapshot.rules {
            let (count, level) = match (&report.state, report.rule.severity) {
                (RuleState::Off { .. }, _) => continue,
                (RuleState::Holds { .. }, _) => (&mut counts.passed, Level::Ok),
                _ if snapshot.is_checking_rule(report) => (&mut counts.checking, Level::NotKnown),
                (RuleState::NotKnown { .. }, _) => (&mut counts.not_known, Level::NotKnown),
                (RuleState::Violated { .. }, Severity::Critical) => {
                    (&mut counts.violated, Level::Critical)
                }
                (RuleState::Violated { .. }, Severity::Caution) => {
                    (&mut counts.violated, Level::Caution)
                }
                (RuleState::Violated { .. }, Severity::Unclear) => {
                    (&mut counts.violated, Level::NotKnown)
                }
            };
            *count += 1;
            worst = worst.max(level);
        }
        if counts == InvariantCounts::default() {
            return Reading::NotConfigured;
        }
        if worst == Level::Ok && !snapshot.warnings.is_empty() {
            return Reading::NotKnown;
        }
        Reading::Known(worst, counts)
    }
}

fn has_unknown_status(record: &Record) -> bool {
    record.payment_status == Some(PaymentStatus::Unknown)
}

fn is_stuck_record_retried(snapshot: &Snapshot) -> bool {
    let recent = ResponseCountsPerMinute::RECENT_WINDOW.before(snapshot.db_now);
    let clients = snapshot.offenders.value().into_iter().flatten();
    clients
        .filter(|client| client.conflicts > 0 && client.last_at >= recent)
        .any(|client| {
            let mut stuck = snapshot.stuck.value().into_iter().flatten();
            stuck.any(|record| {
                client.key.as_ref() == Some(&record.id.key) && client.scope == record.id.scope
            })
        })
}
