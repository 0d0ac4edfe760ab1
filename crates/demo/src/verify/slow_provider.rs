//! The provider responds later than the service's timeout.

use std::time::Duration;

use futures_util::FutureExt;

use super::client_response::{format_charge_count, format_response_sequence};
use super::{ComparisonScenario, ScenarioExpectation, ScenarioFixture, ScenarioObservations};
use crate::LabError;
use crate::service::ServiceFlawSet;

pub(super) static SCENARIO: ComparisonScenario = ComparisonScenario {
    name: "provider slower than the timeout",
    what: "The service times out, but the provider still charges. The client retries after the \
     lease expires.",
    provider_timeout: Duration::from_secs(1),
    naive: Some(ScenarioExpectation {
        conduct: ServiceFlawSet::NAIVE_IDEMPOTENCY,
        expected: &[
            "500, then 200 with an empty body",
            "record processing",
            "1 charge",
        ],
    }),
    correct: Some(ScenarioExpectation {
        conduct: ServiceFlawSet::CORRECT,
        expected: &[
            "503, then 201",
            "the same charge",
            "record done",
            "1 charge",
        ],
    }),
    script: |stand| run_scenario(stand).boxed(),
};

async fn run_scenario(stand: &mut ScenarioFixture) -> Result<ScenarioObservations, LabError> {
    stand
        .provider_control()
        .block_charge_requests(stand.order_id());
    let first = stand.send_default_payment(0).await;
    // The call must reach the provider, or this would test another case.
    stand.wait_for_blocked_requests(1).await?;
    stand.unblock_and_await_charge().await?;
    stand.backdate_record_one_hour().await?;
    let retry = stand.send_default_payment(1).await;
    let mut seen = vec![format_response_sequence(&[
        first.to_string(),
        retry.to_string(),
    ])];
    seen.extend(stand.describe_response_charge_match(&retry));
    seen.push(stand.describe_record_status().await?);
    seen.push(format_charge_count(
        stand
            .provider_control()
            .count_succeeded_or_open_charges(stand.order_id()),
    ));
    Ok(ScenarioObservations(seen))
}
