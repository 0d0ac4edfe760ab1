//! The job that deletes records. It is a deliberate mistake, which [`Flaw`] explains.

use std::time::Duration;

use futures_util::FutureExt;

use super::{JobReport, Routine};
use crate::LabError;
use crate::service::flaw::Flaw;
use crate::service::flow::Flow;

pub(super) const JOB: Routine = Routine {
    name: "cron",
    every: Duration::from_secs(1),
    pass: |flow| pass(flow).boxed(),
};

/// Deletes records that have been stuck for 8 seconds, and logs a service event.
const STUCK: &str = "
    WITH removed AS (
      DELETE FROM idempotency_keys
      WHERE status = 'processing' AND greatest(locked_until, updated_at) <= clock_timestamp() - interval '8 seconds' RETURNING 1
    ), noted AS (
      INSERT INTO service_events (at, kind, what, who)
      SELECT clock_timestamp(), 'sweeper', 'removed ' || count(*) || ' stuck keys', 'cron' FROM removed HAVING count(*) > 0
    )
    SELECT count(*) FROM removed";
/// Deletes records that have been finished for 5 seconds.
const FINISHED: &str = "
    WITH removed AS (
      DELETE FROM idempotency_keys WHERE status = 'done' AND updated_at <= clock_timestamp() - interval '5 seconds' RETURNING 1
    )
    SELECT count(*) FROM removed";

async fn pass(flow: &Flow) -> Result<JobReport, LabError> {
    let mut removed = 0;
    for (flaw, remove) in [(Flaw::CronDeletesKeys, STUCK), (Flaw::ShortTtl, FINISHED)] {
        if flow.records.conduct.has(flaw) {
            let rows: i64 = sqlx::query_scalar(remove)
                .fetch_one(&flow.records.pool)
                .await?;
            removed += rows.unsigned_abs();
        }
    }
    Ok(JobReport::changed(removed))
}
