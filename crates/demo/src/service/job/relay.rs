//! The outbox relay. The demo has no consumers, so it only marks events as published.

use std::time::Duration;

use futures_util::FutureExt;

use super::{JobReport, Routine};
use crate::LabError;
use crate::service::flow::Flow;

pub(super) const JOB: Routine = Routine {
    name: "relay",
    every: Duration::from_millis(500),
    pass: |flow| pass(flow).boxed(),
};

async fn pass(flow: &Flow) -> Result<JobReport, LabError> {
    let publish = sqlx::query(
        "UPDATE outbox SET published_at = clock_timestamp() WHERE published_at IS NULL",
    );
    Ok(JobReport::changed(
        publish.execute(&flow.records.pool).await?.rows_affected(),
    ))
}
