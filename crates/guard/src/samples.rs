//! Re-read records for tests of the guard.

use super::record_history::RecordWithHistory;
use payments::answer::DatabaseQueryOutcome;
use payments::evidence::Evidence;
use payments::record::RecordDetail;
use payments::samples::sample_now;

/// Builds a sample idempotency record with its provider lookups, as if it was read at [`sample_now`].
pub fn sample_record_with_look_ups(
    detail: RecordDetail,
    evidence: Vec<Evidence>,
) -> RecordWithHistory {
    RecordWithHistory {
        detail,
        evidence,
        timeline: DatabaseQueryOutcome::not_known("not read"),
        approvals: Vec::new(),
        resumes: Vec::new(),
        environment: Some("prod".to_owned()),
        at: sample_now(),
    }
}
