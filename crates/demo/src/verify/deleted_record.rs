//! A clean-up job runs while a record is stuck.

use std::time::Duration;

use futures_util::FutureExt;

use super::client_response::format_charge_count;
use super::{ComparisonScenario, ScenarioExpectation, ScenarioFixture, ScenarioObservations};
use crate::LabError;
use crate::service::{BackgroundJob, InjectedHangPoint, ServiceFlawSet};

pub(super) static SCENARIO: ComparisonScenario = ComparisonScenario {
    name: "stuck record deleted, client retries",
    what: "A pod dies after the charge. The cleanup job for stuck keys runs, and then the client \
     retries.",
    provider_timeout: Duration::from_mins(1),
    naive: Some(ScenarioExpectation {
        conduct: ServiceFlawSet::NAIVE_WITH_KEY_DELETING_CRON,
        expected: &["record gone", "retry 200", "2 charges"],
    }),
    // In the correct service, the job runs but deletes nothing.
    correct: Some(ScenarioExpectation {
        conduct: ServiceFlawSet::CORRECT,
        expected: &[
            "record processing",
            "retry 201",
            "the same charge",
            "1 charge",
        ],
    }),
    script: |stand| run_scenario(stand).boxed(),
};

async fn run_scenario(stand: &mut ScenarioFixture) -> Result<ScenarioObservations, LabError> {
    stand
        .pay_and_kill_pod(InjectedHangPoint::BeforeSaving)
        .await?;
    stand.backdate_record_one_hour().await?;
    stand
        .service()
        .background_jobs()
        .run_once(BackgroundJob::Cron)
        .await?;
    let mut seen = vec![stand.describe_record_status().await?];
    let retry = stand.send_default_payment(0).await;
    seen.push(format!("retry {retry}"));
    let many = stand
        .provider_control()
        .count_succeeded_or_open_charges(stand.order_id());
    if many == 1 {
        seen.extend(stand.describe_response_charge_match(&retry));
    }
    seen.push(format_charge_count(many));
    Ok(ScenarioObservations(seen))
}
