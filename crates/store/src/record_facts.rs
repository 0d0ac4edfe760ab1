//! One record re-read whole.

use super::connect::Asking;
use super::postgres::PgStore;
use super::question::Question;
use super::reading::{Given, Reading};
use guard::approval::{ApprovalRequest, ResumeRequest};
use guard::record_facts::RecordFacts;
use guard::store_error::StoreError;
use payments::environment::Environment;
use payments::ids::RecordId;

/// How many look-ups of one record are read: enough for two that must agree, and their history.
const EVIDENCE: i64 = 50;

/// How many lines of a timeline are read, the latest.
const TIMELINE: i64 = 500;

/// How many requests for approval and hand backs are read, the latest of all records: more than half an hour of them.
const APPROVALS: i64 = 200;

impl PgStore {
    /// Re-reads one record whole. `None`: there is no such record.
    pub async fn record_facts(&self, id: &RecordId) -> Result<Option<RecordFacts>, StoreError> {
        let bound = self.bound().await?;
        let work = async |reading: &mut Reading| {
            read(
                &mut Asking {
                    bound: &bound,
                    reading,
                },
                id,
            )
            .await
        };
        self.at_desk(self.options.read_within, "the record", work)
            .await
    }
}

async fn read(asking: &mut Asking<'_>, id: &RecordId) -> Result<Option<RecordFacts>, StoreError> {
    let Some(detail) = asking
        .ask(Question::Record, &Given::record(id, 1))
        .await?
        .into_iter()
        .next()
    else {
        return Ok(None);
    };
    // Evidence that cannot be read is not "no evidence": that would let a plan go on without it.
    let evidence = asking
        .any(Question::Evidence, &Given::record(id, EVIDENCE))
        .await?;
    let environment = asking
        .any(Question::Environment, &[])
        .await?
        .pop()
        .map(|place: Environment| place.name);
    let mut approvals: Vec<ApprovalRequest> = known(
        asking
            .any(Question::Approvals, &[Given::Int(APPROVALS)])
            .await,
    )?;
    approvals.retain(|request| request.id == *id);
    let mut resumes: Vec<ResumeRequest> = known(
        asking
            .any(Question::Requests, &[Given::Int(APPROVALS)])
            .await,
    )?;
    resumes.retain(|resume| resume.id == *id);
    let at = asking.reading.now;
    let timeline = asking
        .panel(Question::Timeline, &Given::record(id, TIMELINE))
        .await;
    Ok(Some(RecordFacts {
        detail,
        evidence,
        timeline,
        approvals,
        resumes,
        environment,
        at,
    }))
}

/// Rows that cannot be read approve nothing: what needs approval is refused.
fn known<T>(asked: Result<Vec<T>, StoreError>) -> Result<Vec<T>, StoreError> {
    if matches!(asked, Err(StoreError::Contract { .. })) {
        Ok(Vec::new())
    } else {
        asked
    }
}
