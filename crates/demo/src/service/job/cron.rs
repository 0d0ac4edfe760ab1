//! The job that deletes records. It is a deliberate mistake, which [`ServiceFlaw`] explains.

use std::time::Duration;

use futures_util::FutureExt;

use super::{JobDefinition, JobRunSummary};
use crate::LabError;
use crate::service::flaw::ServiceFlaw;
use crate::service::flow::PaymentFlow;

pub(super) const RECORD_DELETION_JOB: JobDefinition = JobDefinition {
    name: "cron",
    every: Duration::from_secs(1),
    pass: |flow| delete_old_idempotency_records(flow).boxed(),
};

/// The SQL that deletes idempotency records that have been stuck for 8 seconds, and logs a service event.
const DELETE_STUCK_RECORDS_SQL: &str = "
    WITH removed AS (
      DELETE FROM idempotency_keys
      WHERE status = 'processing' AND greatest(locked_until, updated_at) <= clock_timestamp() - interval '8 seconds' RETURNING 1
    ), noted AS (
      INSERT INTO service_events (at, kind, what, who)
      SELECT clock_timestamp(), 'sweeper', 'removed ' || count(*) || ' stuck keys', 'cron' FROM removed HAVING count(*) > 0
    )
    SELECT count(*) FROM removed";
/// The SQL that deletes idempotency records that have been complete for 5 seconds.
const DELETE_FINISHED_RECORDS_SQL: &str = "
    WITH removed AS (
      DELETE FROM idempotency_keys WHERE status = 'done' AND updated_at <= clock_timestamp() - interval '5 seconds' RETURNING 1
    )
    SELECT count(*) FROM removed";

async fn delete_old_idempotency_records(flow: &PaymentFlow) -> Result<JobRunSummary, LabError> {
    let mut removed = 0;
    for (flaw, remove) in [
        (ServiceFlaw::CronDeletesKeys, DELETE_STUCK_RECORDS_SQL),
        (ServiceFlaw::ShortTtl, DELETE_FINISHED_RECORDS_SQL),
    ] {
        if flow.records.conduct.has_flaw(flaw) {
            let rows: i64 = sqlx::query_scalar(remove)
                .fetch_one(&flow.records.pool)
                .await?;
            removed += rows.unsigned_abs();
        }
    }
    Ok(JobRunSummary::from_changed_row_count(removed))
}
