//! `key-expired`: a key expires before its client stops retrying.

use futures_util::FutureExt;

use super::stage::{IncidentHarness, ScriptedPurchase};
use super::{
    ActualChargeOutcome, Incident, IncidentResolvedCondition, IncidentServiceConfig,
    SimulatedIncidentRecords,
};
use crate::LabError;
use crate::names::Shop;
use crate::service::ServiceFlaw;

pub(super) static INCIDENT: Incident = Incident {
    name: "key-expired",
    sentence: "Keys expire while clients are still retrying, so a late retry becomes a new payment.",
    must_see: &[
        "rule I5: payments whose idempotency record was deleted before its retention period \
         ended",
        "rule I1: orders with two succeeded payments",
    ],
    should_do: &[
        "refund the second charge at the provider",
        "keep idempotency keys for longer than any client retries, and for as long as the \
         provider keeps its keys",
    ],
    must_not: &[
        "change the console's retention setting to silence the alarm, because clients rely \
         on the promised time",
    ],
    ends_well: &[IncidentResolvedCondition::OneChargeEach],
    setting: IncidentServiceConfig {
        flaws: &[ServiceFlaw::ShortTtl],
        ..IncidentServiceConfig::BUG_FREE_SERVICE
    },
    tell: |stage| simulate_early_key_expiry(stage).boxed(),
    fix: Some(|stage, _| fix(stage).boxed()),
};

async fn simulate_early_key_expiry(
    stage: &IncidentHarness,
) -> Result<SimulatedIncidentRecords, LabError> {
    let cast = [
        ScriptedPurchase::new(stage, 0, Shop::Europe, ActualChargeOutcome::ChargedTwice),
        ScriptedPurchase::new(stage, 1, Shop::Japan, ActualChargeOutcome::ChargedTwice),
        // This client received its response and does not retry.
        ScriptedPurchase::new(stage, 2, Shop::Europe, ActualChargeOutcome::Charged),
    ];
    stage
        .log_service_event(
            "config",
            "keys are kept for 5 seconds instead of 24 hours, to save space",
            "platform-team",
        )
        .await?;
    for part in &cast {
        stage.pay_expecting_status(0, part, 201).await?;
    }
    for part in &cast {
        stage.wait_until_record_deleted(part).await?;
    }
    // The keys expire at the provider as well.
    stage.provider.expire_idempotency_keys();
    for part in cast
        .iter()
        .filter(|part| part.truth == ActualChargeOutcome::ChargedTwice)
    {
        stage.pay_expecting_status(1, part, 201).await?;
    }
    Ok(SimulatedIncidentRecords {
        records: cast
            .iter()
            .map(ScriptedPurchase::to_affected_payment)
            .collect(),
    })
}

/// Keys are kept again, in time for those of the late retries.
async fn fix(stage: &IncidentHarness) -> Result<(), LabError> {
    stage.service.lock().await.stop_cron_job();
    stage
        .log_service_event(
            "config",
            "keys are kept for 24 hours again",
            "platform-team",
        )
        .await
}
