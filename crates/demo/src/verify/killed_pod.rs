//! A pod is killed after the provider charged and before anything of it was saved.

use std::time::Duration;

use futures_util::FutureExt;

use super::client_response::{format_charge_count, format_response_sequence};
use super::{ComparisonScenario, ScenarioExpectation, ScenarioFixture, ScenarioObservations};
use crate::LabError;
use crate::service::{InjectedHangPoint, ServiceFlawSet};

pub(super) static SCENARIO: ComparisonScenario = ComparisonScenario {
    name: "pod killed after the charge, before saving",
    what: "The client retries against the other pod, once before the lease expires and once after.",
    provider_timeout: Duration::from_mins(1),
    naive: None,
    correct: Some(ScenarioExpectation {
        conduct: ServiceFlawSet::CORRECT,
        expected: &[
            "no response, then 409, then 201",
            "the same charge",
            "1 charge",
        ],
    }),
    script: |stand| run_scenario(stand).boxed(),
};

async fn run_scenario(stand: &mut ScenarioFixture) -> Result<ScenarioObservations, LabError> {
    let dead = stand
        .pay_and_kill_pod(InjectedHangPoint::BeforeSaving)
        .await?;
    let live = stand.send_default_payment(0).await;
    stand.backdate_record_one_hour().await?;
    let after = stand.send_default_payment(0).await;
    let mut seen = vec![format_response_sequence(&[
        dead.to_string(),
        live.to_string(),
        after.to_string(),
    ])];
    seen.extend(stand.describe_response_charge_match(&after));
    seen.push(format_charge_count(
        stand
            .provider_control()
            .count_succeeded_or_open_charges(stand.order_id()),
    ));
    Ok(ScenarioObservations(seen))
}
