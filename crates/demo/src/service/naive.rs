//! Flawed services that do not claim the key before charging. They only check for it first, or
//! store nothing at all.

use axum::http::StatusCode;
use serde_json::{Value, json};

use super::answer::Answer;
use super::flaw::Flaw;
use super::flow::Flow;
use super::gateway::Called;
use super::records::{Intent, Outcome};

/// Handles a request according to the service's flaws.
pub(super) async fn answer(flow: &Flow, intent: &Intent) -> Result<Answer, sqlx::Error> {
    let conduct = flow.records.conduct;
    if conduct.has(Flaw::NoKey) {
        return pay(flow, intent)
            .await
            .map(|outcome| client_response(outcome, intent));
    }
    let (looks, stored_after) = (
        conduct.has(Flaw::CheckThenAct),
        conduct.has(Flaw::StoredAfter),
    );
    if !looks && !stored_after {
        return flow.answer(intent).await;
    }
    // This imitates `if (existing) return existing.response`, which is empty for an unfinished
    // record.
    if let Some(seen) = flow.records.see(&intent.scope, &intent.key).await? {
        let (code, body) = seen.done.unwrap_or((StatusCode::OK, Value::Null));
        return Ok(Answer::replay(code, body, seen.payment));
    }
    // Wait here until the concurrent requests have passed the same check.
    flow.options.meetings.attend(&intent.order).await;
    if stored_after {
        let outcome = pay(flow, intent).await?;
        flow.records.store_done(intent, &outcome).await?;
        return Ok(client_response(outcome, intent));
    }
    insert_and_charge(flow, intent).await
}

fn client_response(outcome: Outcome, intent: &Intent) -> Answer {
    Answer::stored(outcome.code, outcome.body, &intent.payment)
}

/// Inserts, charges and stores. A timeout is an error that leaves the record unchanged.
async fn insert_and_charge(flow: &Flow, intent: &Intent) -> Result<Answer, sqlx::Error> {
    let Some(held) = flow.records.claim(intent).await? else {
        return Ok(Answer::in_progress(1));
    };
    let Ok(called) = flow.call(&held).await? else {
        return Ok(Answer::in_progress(1));
    };
    let Called::Succeeded(charge) = called else {
        return Ok(Answer::error(
            StatusCode::INTERNAL_SERVER_ERROR,
            "internal",
            "ETIMEDOUT",
        ));
    };
    let body = json!({"id": charge.id, "amount": charge.amount, "currency": charge.currency});
    let (code, provider_ref) = (StatusCode::OK, Some(charge.id));
    let outcome = Outcome {
        status: "succeeded",
        reason: None,
        provider_ref,
        code,
        body,
    };
    flow.records.finish(&held, &outcome).await?;
    Ok(client_response(outcome, intent))
}

/// Charges without an idempotency record, and stores the outcome that the provider reports.
async fn pay(flow: &Flow, intent: &Intent) -> Result<Outcome, sqlx::Error> {
    let (held, call) = flow.records.open_bare(intent).await?;
    let called = flow.send(&held).await;
    flow.records.call_ended(call, &called).await?;
    let provider_ref = called.charge().map(str::to_owned);
    let (code, status, reason) = match called {
        Called::Succeeded(_) => (StatusCode::CREATED, "succeeded", None),
        Called::Declined { code, .. } => (StatusCode::PAYMENT_REQUIRED, "failed", Some(code)),
        Called::Open { .. } | Called::Absent | Called::TimedOut | Called::Broken { .. } => (
            StatusCode::INTERNAL_SERVER_ERROR,
            "unknown",
            Some("the provider reported no result".to_owned()),
        ),
    };
    let body = json!({
        "payment_id": held.payment, "order_id": held.order, "status": status,
        "amount": held.amount, "currency": held.currency, "charge_id": provider_ref,
    });
    let outcome = Outcome {
        status,
        reason,
        provider_ref,
        code,
        body,
    };
    flow.records.close_bare(&held, &outcome).await?;
    Ok(outcome)
}
