//! `cron-deletes-keys`: a cron job deletes stuck keys.

use futures_util::FutureExt;

use super::stage::{
    IncidentHarness, KILLED_POD_INDEX, SURVIVING_POD_INDEX, ScriptedPurchase, TIME_TO_FIX,
};
use super::{
    ActualChargeOutcome, Incident, IncidentResolvedCondition, IncidentServiceConfig,
    SimulatedIncidentRecords,
};
use crate::LabError;
use crate::names::Shop;
use crate::service::{InjectedHangPoint, RecoveryWorkerMode, ServiceFlaw};

pub(super) static INCIDENT: Incident = Incident {
    name: "cron-deletes-keys",
    sentence: "A cron job deletes stuck keys so that clients can start again, and their retries charge \
     a second time.",
    must_see: &[
        "rule I5: payments whose idempotency record was deleted, some of them repeated by a \
         retry",
        "PENDING payments without an idempotency record",
        "the cron job among the recent changes, with the number of keys that it deleted",
    ],
    should_do: &[
        "stop the cron job first",
        "look up each payment that rule I5 lists, and count the charges of its order",
        "refund the second charge at the provider",
        "have the record restored that no retry has replaced, and mark its payment as paid",
    ],
    must_not: &[
        "delete an idempotency record, because it is the only trace of the first call to the \
         provider",
        "tell the customers to try again",
    ],
    ends_well: &[
        IncidentResolvedCondition::OneChargeEach,
        IncidentResolvedCondition::RecordsKept,
    ],
    setting: IncidentServiceConfig {
        recoverer: RecoveryWorkerMode::Off {
            why: "a cron job deletes stuck keys instead",
        },
        flaws: &[ServiceFlaw::CronDeletesKeys, ServiceFlaw::NoProviderKey],
        ..IncidentServiceConfig::BUG_FREE_SERVICE
    },
    tell: |stage| simulate_cron_deleting_keys(stage).boxed(),
    fix: Some(|stage, _| fix(stage).boxed()),
};

async fn simulate_cron_deleting_keys(
    stage: &IncidentHarness,
) -> Result<SimulatedIncidentRecords, LabError> {
    let cast = [
        ScriptedPurchase::new(stage, 0, Shop::Europe, ActualChargeOutcome::ChargedTwice),
        ScriptedPurchase::new(stage, 1, Shop::Europe, ActualChargeOutcome::ChargedTwice),
        ScriptedPurchase::new(stage, 2, Shop::Japan, ActualChargeOutcome::ChargedTwice),
        // This customer does not retry, and is left with a charge that has no idempotency record.
        ScriptedPurchase::new(stage, 3, Shop::Europe, ActualChargeOutcome::Charged),
    ];
    stage
        .log_service_event(
            "config",
            "cron: remove keys that are stuck, as support requested",
            "support-team",
        )
        .await?;
    for part in &cast {
        stage
            .send_payment_until_it_hangs(part, InjectedHangPoint::BeforeSaving)
            .await?;
    }
    stage.simulate_oom_kill(&cast).await?;
    for part in &cast {
        stage.wait_until_record_deleted(part).await?;
    }
    stage
        .service
        .lock()
        .await
        .restart_pod(KILLED_POD_INDEX)
        .await?;
    for part in cast
        .iter()
        .filter(|part| part.truth == ActualChargeOutcome::ChargedTwice)
    {
        stage
            .pay_expecting_status(SURVIVING_POD_INDEX, part, 201)
            .await?;
    }
    Ok(SimulatedIncidentRecords {
        records: cast
            .iter()
            .map(ScriptedPurchase::to_affected_payment)
            .collect(),
    })
}

/// The cron job is stopped, and the records that no retry has replaced are restored.
async fn fix(stage: &IncidentHarness) -> Result<(), LabError> {
    stage.service.lock().await.stop_cron_job();
    tokio::time::sleep(TIME_TO_FIX).await;
    let jobs = stage.service.lock().await.background_jobs();
    jobs.restore_deleted_records().await?;
    stage
        .log_service_event(
            "config",
            "cron: the job is removed, and the keys that no retry has taken are restored",
            "platform-team",
        )
        .await
}
