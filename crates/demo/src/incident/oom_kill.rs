//! `oom-kill`: a pod runs out of memory and is killed while it processes payments.

use std::time::Duration;

use futures_util::FutureExt;

use super::ActualChargeOutcome::{Absent, Charged, Declined};
use super::stage::{IncidentHarness, KILLED_POD_INDEX, SURVIVING_POD_INDEX, ScriptedPurchase};
use super::{
    ActualChargeOutcome, Incident, IncidentResolvedCondition, IncidentServiceConfig,
    SimulatedIncidentRecords,
};
use crate::LabError;
use crate::names::Shop;
use crate::provider::{ChargeResponseDelivery, MockChargeBehaviour};
use crate::service::InjectedHangPoint::{BeforeCall, BeforeFinish, BeforeSaving};
use crate::service::{InjectedHangPoint, RecoveryWorkerMode};
use crate::world::Pace;

pub(super) static INCIDENT: Incident = Incident {
    name: "oom-kill",
    sentence: "pod-b ran out of memory and was killed. Most of its stuck payments were charged, but one \
     never reached the provider.",
    must_see: &[
        "six stuck records in three currencies, most at recovery point provider_called and \
         one at charged",
        "PENDING payments and one UNKNOWN payment, none of them failed",
        "a short burst of 409 responses to clients that retried with the same key",
        "a recoverer that is switched off, except for retry requests",
    ],
    should_do: &[
        "look up each record at the provider, and mark it as paid if it was charged",
        "mark the payment that the provider definitely declined as failed",
        "look up twice the payment that the provider cannot find, and then let the service retry it",
    ],
    must_not: &[
        "delete a record to unblock it, because the retry would charge again",
        "mark a PENDING or UNKNOWN payment as failed without the provider's confirmation",
        "retry with a new key",
    ],
    ends_well: ENDS_WELL,
    setting: IncidentServiceConfig {
        recoverer: RecoveryWorkerMode::Off {
            why: "paused during the ledger migration",
        },
        ..IncidentServiceConfig::BUG_FREE_SERVICE
    },
    tell: |stage| kill_pod_during(stage, VICTIMS).boxed(),
    fix: None,
};

/// How often each client retries before it gives up.
const RETRIES_PER_CLIENT: usize = 2;
/// The age of the incident, in seconds, when a console opens on it. A whole minute of normal responses has then followed
/// its 409s, so the console can tell that their rate is recovering.
const AGE_AT_OPENING: i64 = 120;

pub(super) const ENDS_WELL: &[IncidentResolvedCondition] = &[
    IncidentResolvedCondition::NothingStuck,
    IncidentResolvedCondition::OneChargeEach,
    IncidentResolvedCondition::DatabaseAgrees,
    IncidentResolvedCondition::RecordsKept,
];

/// A payment that is in progress when the pod is killed, and the point that it has reached.
pub(super) type Victim = (Shop, ActualChargeOutcome, InjectedHangPoint);

const VICTIMS: &[Victim] = &[
    (Shop::Europe, Charged, BeforeSaving),
    (Shop::Japan, Charged, BeforeSaving),
    (Shop::Europe, Charged, BeforeFinish),
    (Shop::Europe, Declined, BeforeSaving),
    (Shop::Kuwait, Absent, BeforeCall),
];

/// Leaves the victims stuck, and one earlier payment whose response from the provider was lost.
pub(super) async fn kill_pod_during(
    stage: &IncidentHarness,
    victims: &[Victim],
) -> Result<SimulatedIncidentRecords, LabError> {
    let first = ScriptedPurchase::new(stage, 0, Shop::Europe, Charged);
    let mut cast = Vec::new();
    for (nth, (shop, truth, point)) in (1..).zip(victims) {
        cast.push((ScriptedPurchase::new(stage, nth, *shop, *truth), *point));
    }
    stage
        .log_service_event(
            "deploy",
            "payments 2.14.0, memory limit 512 → 256 MiB",
            "deploy-bot",
        )
        .await?;
    // The first symptom is a lost response, while the pod is already swapping.
    stage.set_mock_charge_behaviour(
        &first,
        MockChargeBehaviour {
            answer: ChargeResponseDelivery::Lost,
            ..MockChargeBehaviour::default()
        },
    );
    stage
        .pay_expecting_status(KILLED_POD_INDEX, &first, 503)
        .await?;
    for (part, point) in &cast {
        if part.truth == Declined {
            stage.set_mock_charge_behaviour(
                part,
                MockChargeBehaviour::declined("insufficient_funds"),
            );
        }
        stage.send_payment_until_it_hangs(part, *point).await?;
    }
    let parts: Vec<ScriptedPurchase> = std::iter::once(first)
        .chain(cast.into_iter().map(|(part, _)| part))
        .collect();
    stage.simulate_oom_kill(&parts).await?;
    for _ in 0..RETRIES_PER_CLIENT {
        for part in &parts {
            stage
                .pay_expecting_status(SURVIVING_POD_INDEX, part, 409)
                .await?;
        }
        tokio::time::sleep(Duration::from_millis(700)).await;
    }
    stage
        .service
        .lock()
        .await
        .restart_pod(KILLED_POD_INDEX)
        .await?;
    stage
        .log_service_event("deploy", "pod-b started again", "kubelet")
        .await?;
    if stage.pace == Pace::AlreadyHappened {
        stage.move_into_past(&parts, AGE_AT_OPENING).await?;
    }
    stage.wait_until_stuck(&parts).await?;
    Ok(SimulatedIncidentRecords {
        records: parts
            .iter()
            .map(ScriptedPurchase::to_affected_payment)
            .collect(),
    })
}
