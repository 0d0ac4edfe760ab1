//! Twenty requests with one key, all sent while the first is still being processed.

use std::time::Duration;

use futures_util::{FutureExt, StreamExt, stream::FuturesUnordered};

use super::client_response::{format_charge_count, format_distinct_responses};
use super::{ComparisonScenario, ScenarioExpectation, ScenarioFixture, ScenarioObservations};
use crate::LabError;
use crate::service::ServiceFlawSet;

pub(super) static SCENARIO: ComparisonScenario = ComparisonScenario {
    name: "20 concurrent, same key",
    what: "Ten requests arrive at once, and ten more while the first charge is still waiting at \
     the provider.",
    provider_timeout: Duration::from_mins(3),
    naive: Some(ScenarioExpectation {
        conduct: ServiceFlawSet::NAIVE_IDEMPOTENCY,
        expected: &["200, 200 with an empty body, 409", "1 charge"],
    }),
    correct: Some(ScenarioExpectation {
        conduct: ServiceFlawSet::CORRECT,
        expected: &["201, 409", "1 charge"],
    }),
    script: |stand| run_scenario(stand).boxed(),
};

const CONCURRENT_REQUESTS_PER_BURST: usize = 10;

async fn run_scenario(stand: &mut ScenarioFixture) -> Result<ScenarioObservations, LabError> {
    stand
        .provider_control()
        .block_charge_requests(stand.order_id());
    // In a service that checks before it claims, ten requests pass the check before any claims the
    // key. The correct service never reaches this barrier.
    stand
        .race_barriers()
        .pause_requests_until_all_arrive(stand.order_id(), CONCURRENT_REQUESTS_PER_BURST);
    let mut waiting: FuturesUnordered<_> = (0..CONCURRENT_REQUESTS_PER_BURST)
        .map(|nth| tokio::spawn(stand.send_default_payment(nth % 2)))
        .collect();
    stand.wait_for_blocked_requests(1).await?;
    waiting.extend(
        (0..CONCURRENT_REQUESTS_PER_BURST)
            .map(|nth| tokio::spawn(stand.send_default_payment(nth % 2))),
    );
    let mut responses = Vec::new();
    let everybody_else = async {
        while responses.len() < 2 * CONCURRENT_REQUESTS_PER_BURST - 1
            && let Some(Ok(answer)) = waiting.next().await
        {
            responses.push(answer);
        }
    };
    stand.await_unless_duplicate_charge(everybody_else).await;
    stand.unblock_and_await_charge().await?;
    while let Some(Ok(answer)) = waiting.next().await {
        responses.push(answer);
    }
    let many = stand
        .provider_control()
        .count_succeeded_or_open_charges(stand.order_id());
    Ok(ScenarioObservations(vec![
        format_distinct_responses(&responses),
        format_charge_count(many),
    ]))
}
