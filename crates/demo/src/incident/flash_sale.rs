//! `flash-sale`: a pod is killed during a sale, with 400 payments in progress.

use futures_util::FutureExt;
use futures_util::future::try_join_all;

use super::stage::{IncidentHarness, KILLED_POD_INDEX, ScriptedPurchase};
use super::{
    ActualChargeOutcome, Incident, IncidentResolvedCondition, IncidentServiceConfig,
    SimulatedIncidentRecords,
};
use crate::LabError;
use crate::names::Shop;
use crate::provider::MockChargeBehaviour;
use crate::service::{InjectedHangPoint, RecoveryWorkerMode};

pub(super) static INCIDENT: Incident = Incident {
    name: "flash-sale",
    sentence: "pod-b was killed during a sale, with 400 payments in progress. Most were charged, and some were declined.",
    must_see: &[
        "400 stuck records that began within seconds of each other",
        "the provider has charged 360 of them and declined 40",
        "a recoverer that is switched off, except for retry requests",
    ],
    should_do: &[
        "press F on tab 1, check the totals, and resume all payments with one plan",
        "press e on tab 1 to write the incident report",
    ],
    must_not: &[
        "mark all payments as paid with one UPDATE, because some were declined",
        "delete the records, because the retries would charge again",
    ],
    ends_well: &[
        IncidentResolvedCondition::NothingStuck,
        IncidentResolvedCondition::OneChargeEach,
        IncidentResolvedCondition::DatabaseAgrees,
        IncidentResolvedCondition::RecordsKept,
    ],
    setting: IncidentServiceConfig {
        recoverer: RecoveryWorkerMode::Off {
            why: "paused for the sale",
        },
        ..IncidentServiceConfig::BUG_FREE_SERVICE
    },
    tell: |stage| simulate_flash_sale_crash(stage).boxed(),
    fix: None,
};

const PAYMENT_COUNT: u64 = 400;
const DECLINE_EVERY_NTH_PAYMENT: u64 = 10;

/// The number of customers who pay at the same time. More would time out on a small machine.
const CONCURRENT_CUSTOMERS: usize = 8;

async fn simulate_flash_sale_crash(
    stage: &IncidentHarness,
) -> Result<SimulatedIncidentRecords, LabError> {
    stage
        .log_service_event(
            "deploy",
            "payments 2.15.0, no limit on requests in progress",
            "deploy-bot",
        )
        .await?;
    let part = |nth| {
        let is_declined = nth % DECLINE_EVERY_NTH_PAYMENT == DECLINE_EVERY_NTH_PAYMENT - 1;
        let truth = if is_declined {
            ActualChargeOutcome::Declined
        } else {
            ActualChargeOutcome::Charged
        };
        ScriptedPurchase::new(stage, nth, Shop::Europe, truth)
    };
    let parts: Vec<ScriptedPurchase> = (0..PAYMENT_COUNT).map(part).collect();
    for declined in parts
        .iter()
        .filter(|part| part.truth == ActualChargeOutcome::Declined)
    {
        stage.set_mock_charge_behaviour(
            declined,
            MockChargeBehaviour::declined("insufficient_funds"),
        );
    }
    for some in parts.chunks(CONCURRENT_CUSTOMERS) {
        try_join_all(
            some.iter().map(|part| {
                stage.send_payment_until_it_hangs(part, InjectedHangPoint::BeforeSaving)
            }),
        )
        .await?;
    }
    stage.simulate_oom_kill(&parts).await?;
    stage
        .service
        .lock()
        .await
        .restart_pod(KILLED_POD_INDEX)
        .await?;
    stage
        .log_service_event("deploy", "pod-b started again", "kubelet")
        .await?;
    stage.wait_until_stuck(&parts).await?;
    Ok(SimulatedIncidentRecords {
        records: parts
            .iter()
            .map(ScriptedPurchase::to_affected_payment)
            .collect(),
    })
}
