//! A snapshot together with the alarms and causes that follow from it.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use crate::alarm::{self, AlarmAssessment, AlarmThresholds};
use crate::cause::{self, RecordsWithSameCause};
use crate::incident::FindingsByPurchase;
use crate::snapshot::{Signal, Snapshot};
use payments::ids::RecordId;
use payments::record::Record;
use payments::time::{Instant, Seconds};

/// A snapshot with its alarms and causes. They are computed on first use and cached, because the
/// console needs them for every frame.
///
/// Because of the cache, every call must pass the same thresholds.
#[derive(Debug, Clone)]
pub struct SnapshotWithAlarms {
    snapshot: Arc<Snapshot>,
    assessment: OnceLock<AlarmAssessment>,
    console_assessment: OnceLock<AlarmAssessment>,
    /// The time of the last poll that found no payment stuck or unknown after one that did.
    cleared_at: Option<Instant>,
    unresolved: OnceLock<Vec<usize>>,
    causes: OnceLock<Arc<[RecordsWithSameCause]>>,
    /// The position of each record in the list of stuck records followed by the list of payments with an unknown
    /// outcome.
    positions: OnceLock<Arc<HashMap<RecordId, usize>>>,
    findings: OnceLock<FindingsByPurchase>,
}

impl SnapshotWithAlarms {
    pub fn new(snapshot: Arc<Snapshot>) -> Self {
        Self {
            snapshot,
            assessment: OnceLock::new(),
            console_assessment: OnceLock::new(),
            cleared_at: None,
            unresolved: OnceLock::new(),
            causes: OnceLock::new(),
            positions: OnceLock::new(),
            findings: OnceLock::new(),
        }
    }

    /// Builds the assessment of the next database poll's snapshot. The grouping of payments by cause is reused if its
    /// inputs have not changed.
    #[must_use]
    pub fn with_next_snapshot(&self, snapshot: Arc<Snapshot>) -> Self {
        let mut next = Self::new(snapshot);
        next.cleared_at = if self.has_open_payments() && !next.has_open_payments() {
            Some(next.snapshot.db_now)
        } else {
            self.cleared_at
        };
        if cause::has_same_causes(&self.snapshot, &next.snapshot) {
            next.unresolved = self.unresolved.clone();
            next.causes = self.causes.clone();
            next.positions = self.positions.clone();
        }
        next
    }

    fn has_open_payments(&self) -> bool {
        let mut counts = [Signal::Stuck, Signal::Unknown]
            .into_iter()
            .filter_map(|signal| self.snapshot.signal_count(signal));
        counts.any(|counted| counted.count.lower_bound() > 0)
    }

    pub fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    /// Finds a record by its id in the snapshot's lists of stuck payments, payments with an unknown outcome, and open
    /// payments that put no money at risk.
    pub fn find_record(&self, id: &RecordId) -> Option<&Record> {
        let set_aside = &self.snapshot.details.set_aside;
        self.find_stuck_or_unknown_record(id)
            .or_else(|| set_aside.iter().find(|record| record.id == *id))
    }

    /// Returns the listed open payments that put no money at risk.
    pub fn listed_payments_not_at_risk(&self) -> Vec<&Record> {
        let listed = self.snapshot.details.set_aside.iter();
        listed
            .filter(|record| self.find_stuck_or_unknown_record(&record.id).is_none())
            .collect()
    }

    pub fn findings(&self) -> &FindingsByPurchase {
        self.findings
            .get_or_init(|| FindingsByPurchase::open_in(self.snapshot()))
    }

    fn find_stuck_or_unknown_record(&self, id: &RecordId) -> Option<&Record> {
        let [stuck, unknown] = [&self.snapshot.stuck, &self.snapshot.unknown]
            .map(|list| list.value().map_or(&[][..], Vec::as_slice));
        let positions = self.positions.get_or_init(|| {
            let mut positions = HashMap::new();
            for (position, record) in stuck.iter().chain(unknown).enumerate() {
                positions.entry(record.id.clone()).or_insert(position);
            }
            Arc::new(positions)
        });
        let position = *positions.get(id)?;
        stuck
            .get(position)
            .or_else(|| unknown.get(position - stuck.len()))
    }

    /// Returns the snapshot's alarms and their overall severity level.
    pub fn alarm_assessment(&self, normals: &AlarmThresholds) -> &AlarmAssessment {
        self.assessment
            .get_or_init(|| alarm::compute_alarms_for_snapshot(&self.snapshot, normals))
    }

    /// Returns the alarms without the rates that are only falling back after an incident.
    pub fn console_assessment(&self, normals: &AlarmThresholds) -> &AlarmAssessment {
        self.console_assessment.get_or_init(|| {
            let all = self.alarm_assessment(normals).clone();
            all.for_console(&self.snapshot, normals, self.cleared_at)
        })
    }

    /// Returns the listed records that are stuck or have an unknown outcome, without duplicates.
    pub fn unresolved_records(&self, stuck_after: Seconds) -> Vec<&Record> {
        let positions = self
            .unresolved
            .get_or_init(|| cause::unresolved_record_list_indexes(&self.snapshot, stuck_after));
        cause::unresolved_records_by_index(&self.snapshot, positions)
    }

    /// Returns the unresolved records grouped by cause.
    pub fn records_by_cause(&self, stuck_after: Seconds) -> &[RecordsWithSameCause] {
        self.causes.get_or_init(|| {
            cause::group_records_by_cause(&self.snapshot, &self.unresolved_records(stuck_after))
                .into()
        })
    }
}
