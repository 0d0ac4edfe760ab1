//! The outbox relay. The demo has no consumers, so it only marks events as published.

use std::time::Duration;

use futures_util::FutureExt;

use super::{JobDefinition, JobRunSummary};
use crate::LabError;
use crate::service::flow::PaymentFlow;

pub(super) const OUTBOX_RELAY_JOB: JobDefinition = JobDefinition {
    name: "relay",
    every: Duration::from_millis(500),
    pass: |flow| publish_outbox_events(flow).boxed(),
};

async fn publish_outbox_events(flow: &PaymentFlow) -> Result<JobRunSummary, LabError> {
    let publish = sqlx::query(
        "UPDATE outbox SET published_at = clock_timestamp() WHERE published_at IS NULL",
    );
    Ok(JobRunSummary::from_changed_row_count(
        publish.execute(&flow.records.pool).await?.rows_affected(),
    ))
}
