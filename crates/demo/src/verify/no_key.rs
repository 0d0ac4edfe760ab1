//! No key at all: two attempts, two charges.

use std::time::Duration;

use futures_util::FutureExt;

use super::client_response::{format_charge_count, format_response_sequence};
use super::test_run::SendIdempotencyKey;
use super::{
    ClientResponse, ComparisonScenario, ScenarioExpectation, ScenarioFixture, ScenarioObservations,
};
use crate::LabError;
use crate::service::{ServiceFlaw, ServiceFlawSet};

pub(super) static SCENARIO: ComparisonScenario = ComparisonScenario {
    name: "no key at all",
    what: "The client times out after 500 ms because the provider is slower, and then retries once.",
    provider_timeout: Duration::from_mins(1),
    naive: Some(ScenarioExpectation {
        conduct: ServiceFlawSet(&[ServiceFlaw::NoKey]),
        expected: &["timeout, then timeout", "2 charges"],
    }),
    correct: None,
    script: |stand| run_scenario(stand).boxed(),
};

const CLIENT_TIMEOUT: Duration = Duration::from_millis(500);

async fn run_scenario(stand: &mut ScenarioFixture) -> Result<ScenarioObservations, LabError> {
    stand
        .provider_control()
        .block_charge_requests(stand.order_id());
    let first = pay_with_client_timeout(stand, 0, 1).await?;
    let retry = pay_with_client_timeout(stand, 1, 2).await?;
    // The provider was only slower than the client's timeout, so both charges succeed now.
    stand.unblock_and_await_charge().await?;
    stand.wait_for_charge_count(2).await;
    let many = stand
        .provider_control()
        .count_succeeded_or_open_charges(stand.order_id());
    Ok(ScenarioObservations(vec![
        format_response_sequence(&[first.to_string(), retry.to_string()]),
        format_charge_count(many),
    ]))
}

/// Sends a payment request and gives up after the client's timeout, but not before the service's call has reached the
/// provider. Otherwise that call might never be sent.
async fn pay_with_client_timeout(
    stand: &ScenarioFixture,
    pod: usize,
    calls: usize,
) -> Result<ClientResponse, LabError> {
    let leave = async {
        tokio::time::sleep(CLIENT_TIMEOUT).await;
        stand.wait_for_blocked_requests(calls).await
    };
    tokio::select! {
        response = stand.send_payment_request(pod, SendIdempotencyKey::No, 100) => Ok(response),
        left = leave => left.map(|()| ClientResponse::GaveUp),
    }
}
