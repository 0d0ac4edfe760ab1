//! The inbox job. It applies webhooks that arrived too early or while the record was leased.

use std::time::Duration;

use futures_util::FutureExt;
use sqlx::types::Json;

use super::{JobDefinition, JobRunSummary};
use crate::LabError;
use crate::service::flow::PaymentFlow;
use crate::service::options::DEMO_PROVIDER_NAME;
use crate::service::webhook::{self, Applied, IncomingWebhookEvent};

pub(super) const JOB: JobDefinition = JobDefinition {
    name: "inbox",
    every: Duration::from_millis(500),
    pass: |flow| apply_pending_webhooks(flow).boxed(),
};

async fn apply_pending_webhooks(flow: &PaymentFlow) -> Result<JobRunSummary, LabError> {
    let mut report = JobRunSummary::default();
    let mut after = 0_i64;
    loop {
        // The row stays locked while its event is applied: another worker goes on to the next one.
        let mut tx = flow.records.pool.begin().await?;
        let next: Option<(i64, Json<IncomingWebhookEvent>)> = sqlx::query_as(
            "SELECT w.id, b.body FROM webhook_events w JOIN webhook_bodies b ON b.provider = w.provider AND b.event_id = w.event_id
             WHERE w.provider = $1 AND w.id > $2 AND w.applied_at IS NULL AND w.signature_ok
               AND NOT EXISTS (SELECT 1 FROM webhook_events d WHERE d.provider = w.provider AND d.event_id = w.event_id AND d.id <> w.id
                                 AND d.signature_ok AND (d.applied_at IS NOT NULL OR d.id < w.id))
             ORDER BY w.id LIMIT 1 FOR UPDATE OF w SKIP LOCKED",
        )
        .bind(DEMO_PROVIDER_NAME)
        .bind(after)
        .fetch_optional(&mut *tx)
        .await?;
        let Some((id, Json(event))) = next else {
            return Ok(report);
        };
        after = id;
        report.seen += 1;
        match flow.apply(&event).await? {
            Applied::Kept(why) => tracing::debug!(
                event = event.id,
                why,
                "a webhook was not applied and stays in the inbox"
            ),
            Applied::Changed | Applied::Nothing => {
                webhook::mark_event_applied(&mut tx, &event.id).await?;
                tx.commit().await?;
                report.changed += 1;
            }
        }
    }
}
