//! The webhook inbox: `POST /webhooks/labpay`.
//!
//! Every delivery is recorded, but only one with a valid signature is trusted. An event is applied
//! once, however often and to whichever pods it is delivered. An event that cannot be applied yet,
//! because its payment is missing or leased, gets a 200 and is applied later by the `inbox` job.

mod apply;

use std::sync::Arc;

use axum::Router;
use axum::body::Bytes;
use axum::extract::{DefaultBodyLimit, State};
use axum::http::{HeaderMap, StatusCode};
use axum::routing::post;
use serde::Deserialize;
use serde_json::{Value, json};
use sqlx::postgres::PgConnection;

use super::answer::ServiceResponse;
use super::flow::PaymentFlow;
use super::gateway::Charge;
use super::options::DEMO_PROVIDER_NAME;
use crate::{clock, sign};

pub(super) use apply::Applied;

/// The table of webhook bodies, and the unique index that keeps an event from being applied twice.
pub(super) const WEBHOOK_TABLES_SQL: &str = "
CREATE TABLE webhook_bodies (
  provider text  NOT NULL,
  event_id text  NOT NULL,
  body     jsonb NOT NULL,
  PRIMARY KEY (provider, event_id)
);
CREATE UNIQUE INDEX uq_webhook_applied ON webhook_events (provider, event_id) WHERE applied_at IS NOT NULL;";

/// The maximum size of a webhook body in bytes.
const MAX_BODY_BYTES: usize = 64 * 1024;
/// The maximum number of characters that are stored of each field of a webhook event whose signature is not valid.
const MAX_UNVERIFIED_WEBHOOK_FIELD_CHARS: usize = 80;

/// The body of a webhook event, as the provider sends it to the demo service.
#[derive(Debug, Clone, Deserialize)]
pub(super) struct IncomingWebhookEvent {
    pub(super) id: String,
    #[serde(rename = "type")]
    kind: String,
    data: WebhookEventData,
}

#[derive(Debug, Clone, Deserialize)]
struct WebhookEventData {
    object: Charge,
}

pub(super) fn router() -> Router<Arc<PaymentFlow>> {
    Router::new()
        .route("/webhooks/labpay", post(receive_webhook))
        .layer(DefaultBodyLimit::max(MAX_BODY_BYTES))
}

async fn receive_webhook(
    State(flow): State<Arc<PaymentFlow>>,
    headers: HeaderMap,
    body: Bytes,
) -> ServiceResponse {
    let header = headers
        .get(sign::SIGNATURE_HEADER)
        .and_then(|value| value.to_str().ok());
    let verdict = sign::verify_webhook_signature(
        sign::WEBHOOK_SECRET,
        header,
        &body,
        clock::now().timestamp(),
    );
    let work = async {
        match (
            verdict,
            serde_json::from_slice::<IncomingWebhookEvent>(&body),
        ) {
            (sign::SignatureVerdict::Good, Ok(event)) => {
                flow.handle_verified_webhook(&event, &body).await
            }
            (sign::SignatureVerdict::Good, Err(_)) => Ok(ServiceResponse::error(
                StatusCode::BAD_REQUEST,
                "not_an_event",
                "the request body is not a webhook event",
            )),
            (
                sign::SignatureVerdict::Missing
                | sign::SignatureVerdict::Stale
                | sign::SignatureVerdict::Forged,
                parsed,
            ) => {
                flow.record_unverified_webhook(parsed.ok().as_ref()).await?;
                Ok(ServiceResponse::error(
                    StatusCode::BAD_REQUEST,
                    "bad_signature",
                    "the webhook's signature is missing, expired or invalid",
                ))
            }
        }
    };
    // A 500 makes the provider retry the delivery.
    work.await
        .unwrap_or_else(|error: sqlx::Error| ServiceResponse::internal_error(&error))
}

impl PaymentFlow {
    /// Records a webhook delivery whose signature is not valid, for inspection. It is never applied.
    async fn record_unverified_webhook(
        &self,
        event: Option<&IncomingWebhookEvent>,
    ) -> Result<(), sqlx::Error> {
        let clip = |text: &str| {
            text.chars()
                .take(MAX_UNVERIFIED_WEBHOOK_FIELD_CHARS)
                .filter(|letter| *letter != '\0')
                .collect::<String>()
        };
        let field = |of: fn(&IncomingWebhookEvent) -> &str| {
            event.map_or("unreadable".to_owned(), |event| clip(of(event)))
        };
        sqlx::query(
            "INSERT INTO webhook_events (event_id, provider, type, provider_ref, signature_ok, received_at)
             VALUES ($1, $2, $3, $4, false, clock_timestamp())",
        )
        .bind(field(|event| &event.id))
        .bind(DEMO_PROVIDER_NAME)
        .bind(field(|event| &event.kind))
        .bind(event.map(|event| clip(&event.data.object.id)))
        .execute(&self.records.pool)
        .await?;
        Ok(())
    }

    async fn handle_verified_webhook(
        &self,
        event: &IncomingWebhookEvent,
        body: &[u8],
    ) -> Result<ServiceResponse, sqlx::Error> {
        let body: Value =
            serde_json::from_slice(body).map_err(|error| sqlx::Error::Decode(error.into()))?;
        let mut tx = self.records.pool.begin().await?;
        sqlx::query(
            "INSERT INTO webhook_events (event_id, provider, type, provider_ref, signature_ok, received_at)
             VALUES ($1, $2, $3, $4, true, clock_timestamp())",
        )
        .bind(&event.id)
        .bind(DEMO_PROVIDER_NAME)
        .bind(&event.kind)
        .bind(&event.data.object.id)
        .execute(&mut *tx)
        .await?;
        sqlx::query("INSERT INTO webhook_bodies (provider, event_id, body) VALUES ($1, $2, $3) ON CONFLICT DO NOTHING")
            .bind(DEMO_PROVIDER_NAME)
            .bind(&event.id)
            .bind(&body)
            .execute(&mut *tx)
            .await?;
        let before: bool = sqlx::query_scalar(
            "SELECT EXISTS (SELECT 1 FROM webhook_events WHERE provider = $1 AND event_id = $2 AND applied_at IS NOT NULL)",
        )
        .bind(DEMO_PROVIDER_NAME)
        .bind(&event.id)
        .fetch_one(&mut *tx)
        .await?;
        tx.commit().await?;
        if before {
            return Ok(acknowledgement_response("seen before"));
        }
        let applied = self.apply(event).await?;
        if let Applied::Kept(why) = applied {
            return Ok(acknowledgement_response(&format!("kept: {why}")));
        }
        let mut connection = self.records.pool.acquire().await?;
        mark_event_applied(&mut connection, &event.id).await?;
        Ok(acknowledgement_response(if applied == Applied::Changed {
            "applied"
        } else {
            "nothing to change"
        }))
    }
}

/// Marks the first verified delivery of a webhook event as applied, unless one is already marked.
pub(super) async fn mark_event_applied(
    connection: &mut PgConnection,
    event: &str,
) -> Result<(), sqlx::Error> {
    let marked = sqlx::query(
        "UPDATE webhook_events SET applied_at = clock_timestamp()
         WHERE id = (SELECT min(w.id) FROM webhook_events w WHERE w.provider = $1 AND w.event_id = $2 AND w.signature_ok)
           AND applied_at IS NULL",
    )
    .bind(DEMO_PROVIDER_NAME)
    .bind(event)
    .execute(connection)
    .await;
    match marked {
        // Another delivery of the event was marked concurrently.
        Err(sqlx::Error::Database(error)) if error.is_unique_violation() => Ok(()),
        other => other.map(drop),
    }
}

fn acknowledgement_response(outcome: &str) -> ServiceResponse {
    ServiceResponse::new(
        StatusCode::OK,
        json!({"received": true, "outcome": outcome}),
    )
}
