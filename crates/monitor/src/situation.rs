//! A snapshot together with the alarms and causes that follow from it.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use crate::alarm::{self, Assessment, Normals};
use crate::cause::{self, Group};
use crate::snapshot::Snapshot;
use payments::ids::RecordId;
use payments::live::Finding;
use payments::record::Record;
use payments::time::Seconds;

/// A snapshot with its alarms and causes. They are computed on first use and cached, because the
/// console needs them for every frame.
///
/// Because of the cache, every call must pass the same thresholds.
#[derive(Debug, Clone)]
pub struct Situation {
    snapshot: Arc<Snapshot>,
    assessment: OnceLock<Assessment>,
    unresolved: OnceLock<Vec<usize>>,
    causes: OnceLock<Arc<[Group]>>,
    /// The index of each record in the stuck list followed by the unknown list.
    positions: OnceLock<Arc<HashMap<RecordId, usize>>>,
    /// The findings of live reconciliation about each record.
    findings: OnceLock<HashMap<RecordId, Vec<Finding>>>,
}

impl Situation {
    pub fn new(snapshot: Arc<Snapshot>) -> Self {
        Self {
            snapshot,
            assessment: OnceLock::new(),
            unresolved: OnceLock::new(),
            causes: OnceLock::new(),
            positions: OnceLock::new(),
            findings: OnceLock::new(),
        }
    }

    /// Wraps the next poll's snapshot, and reuses the cached causes if their inputs are unchanged.
    #[must_use]
    pub fn followed_by(&self, snapshot: Arc<Snapshot>) -> Self {
        let mut next = Self::new(snapshot);
        if cause::has_same_causes(&self.snapshot, &next.snapshot) {
            next.unresolved = self.unresolved.clone();
            next.causes = self.causes.clone();
            next.positions = self.positions.clone();
        }
        next
    }

    pub fn snapshot(&self) -> &Snapshot {
        &self.snapshot
    }

    /// Returns a record of any list.
    pub fn record(&self, id: &RecordId) -> Option<&Record> {
        let set_aside = &self.snapshot.details.set_aside;
        self.polled_record(id)
            .or_else(|| set_aside.iter().find(|record| record.id == *id))
    }

    /// Returns the listed open payments that put no money at risk.
    pub fn set_aside(&self) -> Vec<&Record> {
        let listed = self.snapshot.details.set_aside.iter();
        listed
            .filter(|record| self.polled_record(&record.id).is_none())
            .collect()
    }

    /// Returns the finding of live reconciliation about a record, unless it has several.
    pub fn only_finding(&self, id: &RecordId) -> Option<&Finding> {
        let findings = self.findings.get_or_init(|| {
            let mut by_record: HashMap<RecordId, Vec<Finding>> = HashMap::new();
            for finding in self.snapshot.live.iter().flat_map(|one| &one.findings) {
                let of_record = by_record.entry(finding.record_id()).or_default();
                of_record.push(finding.clone());
            }
            by_record
        });
        match findings.get(id)?.as_slice() {
            [only] => Some(only),
            _ => None,
        }
    }

    fn polled_record(&self, id: &RecordId) -> Option<&Record> {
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

    /// Returns the alarms and the overall level.
    pub fn assessment(&self, normals: &Normals) -> &Assessment {
        self.assessment
            .get_or_init(|| alarm::assess(&self.snapshot, normals))
    }

    /// Returns the listed records that are stuck or have an unknown outcome, without duplicates.
    pub fn unresolved(&self, stuck_after: Seconds) -> Vec<&Record> {
        let positions = self
            .unresolved
            .get_or_init(|| cause::unresolved_positions(&self.snapshot, stuck_after));
        cause::records_at(&self.snapshot, positions)
    }

    /// Returns the unresolved records grouped by cause, the largest group first.
    pub fn causes(&self, stuck_after: Seconds) -> &[Group] {
        self.causes
            .get_or_init(|| cause::groups(&self.snapshot, &self.unresolved(stuck_after)).into())
    }
}
