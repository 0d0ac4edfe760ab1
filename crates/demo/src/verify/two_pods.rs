//! Two requests with one key, five milliseconds apart, at two pods.

use std::time::Duration;

use futures_util::{FutureExt, StreamExt, stream::FuturesUnordered};

use super::client_response::{format_charge_count, format_distinct_responses};
use super::{ComparisonScenario, ScenarioExpectation, ScenarioFixture, ScenarioObservations};
use crate::LabError;
use crate::service::ServiceFlawSet;

pub(super) static SCENARIO: ComparisonScenario = ComparisonScenario {
    name: "two pods, same key, 5 ms apart",
    what: "The provider delays the first request until the second request has received its \
     response.",
    provider_timeout: Duration::from_mins(3),
    naive: None,
    correct: Some(ScenarioExpectation {
        conduct: ServiceFlawSet::CORRECT,
        expected: &["201, 409", "1 charge"],
    }),
    script: |stand| run_scenario(stand).boxed(),
};

async fn run_scenario(stand: &mut ScenarioFixture) -> Result<ScenarioObservations, LabError> {
    stand
        .provider_control()
        .block_charge_requests(stand.order_id());
    let mut waiting = FuturesUnordered::new();
    waiting.push(tokio::spawn(stand.send_default_payment(0)));
    tokio::time::sleep(Duration::from_millis(5)).await;
    waiting.push(tokio::spawn(stand.send_default_payment(1)));
    stand.wait_for_blocked_requests(1).await?;
    let mut responses = Vec::new();
    if let Some(Some(Ok(loser))) = stand.await_unless_duplicate_charge(waiting.next()).await {
        responses.push(loser);
    }
    stand.unblock_and_await_charge().await?;
    while let Some(Ok(answer)) = waiting.next().await {
        responses.push(answer);
    }
    Ok(ScenarioObservations(vec![
        format_distinct_responses(&responses),
        format_charge_count(
            stand
                .provider_control()
                .count_succeeded_or_open_charges(stand.order_id()),
        ),
    ]))
}
