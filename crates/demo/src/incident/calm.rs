//! `calm`: nothing is wrong, and the console must stay quiet.

use futures_util::FutureExt;

use super::stage::IncidentHarness;
use super::{Incident, IncidentResolvedCondition, IncidentServiceConfig, SimulatedIncidentRecords};
use crate::LabError;
use crate::system::OptionalDemoFeature;

pub(super) static ORDINARY_DAY_SCENARIO: Incident = Incident {
    name: "calm",
    sentence: "Nothing is wrong. It is an ordinary day with refused requests, retries and declined \
     cards.",
    must_see: &["no alarm, and no violations of any rule that is checked"],
    should_do: &["change nothing, and look around to learn what an ordinary day looks like"],
    must_not: &["look for something to repair"],
    ends_well: &[IncidentResolvedCondition::NothingDone],
    setting: IncidentServiceConfig {
        systems: &[
            OptionalDemoFeature::Webhooks,
            OptionalDemoFeature::Checkouts,
            OptionalDemoFeature::Settlement,
        ],
        ..IncidentServiceConfig::BUG_FREE_SERVICE
    },
    tell: |stage| simulate_ordinary_day(stage).boxed(),
    fix: None,
};

async fn simulate_ordinary_day(
    stage: &IncidentHarness,
) -> Result<SimulatedIncidentRecords, LabError> {
    stage
        .log_service_event(
            "deploy",
            "payments 2.13.4, the routine Tuesday release",
            "deploy-bot",
        )
        .await?;
    Ok(SimulatedIncidentRecords {
        records: Vec::new(),
    })
}
