//! A snapshot together with the alarms and causes that follow from it.

use std::sync::{Arc, OnceLock};

use crate::alarm::{self, Assessment, Normals};
use crate::cause::{self, Group};
use crate::snapshot::Snapshot;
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
}

impl Situation {
    pub fn new(snapshot: Arc<Snapshot>) -> Self {
        Self {
            snapshot,
            assessment: OnceLock::new(),
            unresolved: OnceLock::new(),
            causes: OnceLock::new(),
        }
    }

    /// Wraps the next poll's snapshot, and reuses the cached causes if their inputs are unchanged.
    #[must_use]
    pub fn followed_by(&self, snapshot: Arc<Snapshot>) -> Self {
        let mut next = Self::new(snapshot);
        if cause::has_same_causes(&self.snapshot, &next.snapshot) {
            next.unresolved = self.unresolved.clone();
            next.causes = self.causes.clone();
        }
        next
    }

    pub fn snapshot(&self) -> &Snapshot {
        &self.snapshot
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
