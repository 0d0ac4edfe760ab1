//! What a client gets if it sends its request again with the same idempotency key.

use serde::Serialize;

use crate::record::RecordDetail;
use crate::recovery::RecoveryStep;
use crate::terms::{IdempotencyRecordWriteOnResume, IdempotencyRecords};
use crate::time::Instant;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum ClientRetry {
    StoredResponse,
    /// The record is open, and nothing in the mapping lets a retry take it over.
    Conflict,
    /// The record has expired or its lease is over.
    RunsAgain,
    /// No record is linked to this payment.
    NotKnown,
    /// The shop keeps no records, so there is nothing to say.
    #[serde(rename = "not_known")]
    WithoutRecords,
}

impl ClientRetry {
    /// What a retry gets while the rows stay as they are.
    pub fn at(detail: &RecordDetail, now: Instant) -> Self {
        let rows = &detail.rows;
        let lease = detail.worker_lease_end();
        let is_over = |end: Option<Instant>| end.is_some_and(|end| end <= now);
        if is_over(rows.expires_at) || (rows.is_record_open && is_over(lease)) {
            Self::RunsAgain
        } else if rows.is_record_open {
            Self::Conflict
        } else if rows.is_record_done {
            Self::StoredResponse
        } else if detail.mapping.records == IdempotencyRecords::NotMapped {
            Self::WithoutRecords
        } else {
            Self::NotKnown
        }
    }

    /// What a retry gets right after a step, before the service has acted on a decision. Returns `None` if the step
    /// changes nothing, or if the service's own retry decides that.
    pub fn after(step: &RecoveryStep, detail: &RecordDetail, now: Instant) -> Option<Self> {
        let mapping = &detail.mapping;
        let writes = if step.marks_paid() {
            mapping.adopt.row_writes()
        } else if step.ends_payment() {
            mapping.fail.row_writes()
        } else if *step == RecoveryStep::LetRetry && mapping.uncharged.retry_command.is_none() {
            None
        } else {
            return None;
        };
        if writes.is_some_and(|writes| writes.record != IdempotencyRecordWriteOnResume::None) {
            return Some(Self::StoredResponse);
        }
        Some(Self::at(detail, now))
    }

    /// A phrase that follows "the client's retry".
    pub fn phrase(self) -> Option<&'static str> {
        Some(match self {
            Self::StoredResponse => "gets the stored response",
            Self::Conflict => "still gets 409, until your service finishes the record",
            Self::RunsAgain => "runs your handler again, which may charge",
            Self::NotKnown => "gets an answer that is NOT KNOWN: no record is linked",
            Self::WithoutRecords => return None,
        })
    }
}
