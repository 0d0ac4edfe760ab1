//! The alarms of a snapshot, with the default thresholds.

use monitor::alarm::{self, AlarmAssessment, AlarmThresholds};
use monitor::snapshot::Snapshot;

pub fn assess(snapshot: &Snapshot) -> AlarmAssessment {
    alarm::compute_alarms_for_snapshot(snapshot, &AlarmThresholds::new())
}

pub fn line(snapshot: &Snapshot) -> String {
    alarm::check_command_status_line(&assess(snapshot), snapshot.db_now)
}
