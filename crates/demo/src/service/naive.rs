//! Flawed services that do not claim the key before charging. They only check for it first, or
//! store nothing at all.

use axum::http::StatusCode;
use serde_json::{Value, json};

use super::answer::ServiceResponse;
use super::flaw::ServiceFlaw;
use super::flow::PaymentFlow;
use super::gateway::ProviderCallResult;
use super::records::{IncomingPayment, StoredPaymentOutcome};

/// Handles a payment request with the deliberate bugs that are turned on in this service.
pub(super) async fn handle_payment_with_injected_bugs(
    flow: &PaymentFlow,
    intent: &IncomingPayment,
) -> Result<ServiceResponse, sqlx::Error> {
    let conduct = flow.records.conduct;
    if conduct.has_flaw(ServiceFlaw::NoKey) {
        return charge_without_idempotency_record(flow, intent)
            .await
            .map(|outcome| response_for_outcome(outcome, intent));
    }
    let (looks, stored_after) = (
        conduct.has_flaw(ServiceFlaw::CheckThenAct),
        conduct.has_flaw(ServiceFlaw::StoredAfter),
    );
    if !looks && !stored_after {
        return flow.handle_request(intent).await;
    }
    // This imitates `if (existing) return existing.response`, which is empty for an unfinished
    // record.
    if let Some(seen) = flow.records.see(&intent.scope, &intent.key).await? {
        let (code, body) = seen.done.unwrap_or((StatusCode::OK, Value::Null));
        return Ok(ServiceResponse::replay_stored_response(
            code,
            body,
            seen.payment,
        ));
    }
    // Wait here until the concurrent requests have passed the same check.
    flow.options.meetings.wait_at_barrier(&intent.order).await;
    if stored_after {
        let outcome = charge_without_idempotency_record(flow, intent).await?;
        flow.records.store_done(intent, &outcome).await?;
        return Ok(response_for_outcome(outcome, intent));
    }
    insert_record_and_charge(flow, intent).await
}

fn response_for_outcome(
    outcome: StoredPaymentOutcome,
    intent: &IncomingPayment,
) -> ServiceResponse {
    ServiceResponse::for_newly_stored_outcome(outcome.code, outcome.body, &intent.payment)
}

/// Inserts the idempotency record, charges the customer and stores the outcome. A timeout is an error that leaves the
/// record unchanged.
async fn insert_record_and_charge(
    flow: &PaymentFlow,
    intent: &IncomingPayment,
) -> Result<ServiceResponse, sqlx::Error> {
    let Some(held) = flow.records.claim(intent).await? else {
        return Ok(ServiceResponse::in_progress_conflict(1));
    };
    let Ok(called) = flow.log_and_send_charge(&held).await? else {
        return Ok(ServiceResponse::in_progress_conflict(1));
    };
    let ProviderCallResult::Succeeded(charge) = called else {
        return Ok(ServiceResponse::error(
            StatusCode::INTERNAL_SERVER_ERROR,
            "internal",
            "ETIMEDOUT",
        ));
    };
    let body = json!({"id": charge.id, "amount": charge.amount, "currency": charge.currency});
    let (code, provider_ref) = (StatusCode::OK, Some(charge.id));
    let outcome = StoredPaymentOutcome {
        status: "succeeded",
        reason: None,
        provider_ref,
        code,
        body,
    };
    flow.records
        .store_final_payment_outcome(&held, &outcome)
        .await?;
    Ok(response_for_outcome(outcome, intent))
}

/// Charges without an idempotency record, and stores the outcome that the provider reports.
async fn charge_without_idempotency_record(
    flow: &PaymentFlow,
    intent: &IncomingPayment,
) -> Result<StoredPaymentOutcome, sqlx::Error> {
    let (held, call) = flow.records.open_bare(intent).await?;
    let called = flow.send_charge_request(&held).await;
    flow.records.call_ended(call, &called).await?;
    let provider_ref = called.charge_id().map(str::to_owned);
    let (code, status, reason) = match called {
        ProviderCallResult::Succeeded(_) => (StatusCode::CREATED, "succeeded", None),
        ProviderCallResult::Declined { code, .. } => {
            (StatusCode::PAYMENT_REQUIRED, "failed", Some(code))
        }
        ProviderCallResult::Open { .. }
        | ProviderCallResult::Absent
        | ProviderCallResult::TimedOut
        | ProviderCallResult::Broken { .. } => (
            StatusCode::INTERNAL_SERVER_ERROR,
            "unknown",
            Some("the provider reported no result".to_owned()),
        ),
    };
    let body = json!({
        "payment_id": held.payment, "order_id": held.order, "status": status,
        "amount": held.amount, "currency": held.currency, "charge_id": provider_ref,
    });
    let outcome = StoredPaymentOutcome {
        status,
        reason,
        provider_ref,
        code,
        body,
    };
    flow.records.close_bare(&held, &outcome).await?;
    Ok(outcome)
}
