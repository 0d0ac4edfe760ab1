//! A client reuses a key for a different amount.

use std::time::Duration;

use futures_util::FutureExt;

use super::client_response::{format_charge_count, format_response_sequence};
use super::test_run::SendIdempotencyKey;
use super::{ComparisonScenario, ScenarioExpectation, ScenarioFixture, ScenarioObservations};
use crate::LabError;
use crate::service::ServiceFlawSet;

pub(super) static SCENARIO: ComparisonScenario = ComparisonScenario {
    name: "same key, other payload",
    what: "The client sends a payment of 100, and then one of 250 with the same key.",
    provider_timeout: Duration::from_mins(1),
    naive: Some(ScenarioExpectation {
        conduct: ServiceFlawSet::NAIVE_IDEMPOTENCY,
        expected: &["200, then 200 with amount 100", "1 charge"],
    }),
    correct: Some(ScenarioExpectation {
        conduct: ServiceFlawSet::CORRECT,
        expected: &["201, then 422", "1 charge"],
    }),
    script: |stand| reuse_key_with_different_amount(stand).boxed(),
};

async fn reuse_key_with_different_amount(
    stand: &mut ScenarioFixture,
) -> Result<ScenarioObservations, LabError> {
    let first = stand
        .send_payment_request(0, SendIdempotencyKey::Yes, 100)
        .await;
    let second = stand
        .send_payment_request(1, SendIdempotencyKey::Yes, 250)
        .await;
    let many = stand
        .provider_control()
        .count_succeeded_or_open_charges(stand.order_id());
    Ok(ScenarioObservations(vec![
        format_response_sequence(&[first.to_string(), second.describe_with_amount()]),
        format_charge_count(many),
    ]))
}
