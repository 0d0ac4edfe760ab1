//! `slow-provider`: the provider responds later than the service's timeout.

use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::join_all;

use super::stage::{IncidentHarness, ScriptedPurchase, TIME_TO_FIX};
use super::{
    ActualChargeOutcome, Incident, IncidentResolvedCondition, IncidentServiceConfig,
    SimulatedIncidentRecords,
};
use crate::LabError;
use crate::names::Shop;
use crate::provider::{
    ChargeResponseDelivery, ChargeStatus, DefaultProviderBehaviour, MockChargeBehaviour,
};
use crate::service::RecoveryWorkerMode;

pub(super) static INCIDENT: Incident = Incident {
    name: "slow-provider",
    sentence: "The provider responds later than the service's timeout, so payments become UNKNOWN and \
     retries get 409.",
    must_see: &[
        "provider timeouts, and a p95 latency above the service's timeout",
        "payments whose outcome is briefly unknown, and seven that stay unknown",
        "a burst of 409 and 503 responses, but hardly any failed payments",
    ],
    should_do: &[
        "look up the records whose clients gave up, and mark those that succeeded as paid",
        "wait for the charges that are not final yet, and look them up again",
        "ask why the timeout was lowered, and have the service's recoverer restarted, \
         because only it carries out retry requests",
    ],
    must_not: &[
        "treat a timeout as a failure",
        "draw a conclusion from a single lookup that found nothing",
        "resume a record whose lease has not expired",
    ],
    ends_well: &[
        IncidentResolvedCondition::NothingStuck,
        IncidentResolvedCondition::OneChargeEach,
        IncidentResolvedCondition::DatabaseAgrees,
        IncidentResolvedCondition::RecordsKept,
    ],
    setting: IncidentServiceConfig {
        recoverer: RecoveryWorkerMode::Down {
            why: "stopped because its lookups added to the provider's load",
        },
        ..IncidentServiceConfig::BUG_FREE_SERVICE
    },
    tell: |stage| simulate_slow_provider(stage).boxed(),
    fix: Some(|stage, story| fix(stage, story).boxed()),
};

/// The provider's latency in this incident. It is longer than the service's timeout of two seconds, and shorter than
/// its lease of ten.
const SLOW_PROVIDER_LATENCY: Duration = Duration::from_millis(3500);

async fn simulate_slow_provider(
    stage: &IncidentHarness,
) -> Result<SimulatedIncidentRecords, LabError> {
    let late = |status| MockChargeBehaviour {
        status,
        latency: Some(SLOW_PROVIDER_LATENCY),
        ..MockChargeBehaviour::default()
    };
    let cast = [
        (
            ScriptedPurchase::new(stage, 0, Shop::Europe, ActualChargeOutcome::Charged),
            late(ChargeStatus::Succeeded),
        ),
        (
            ScriptedPurchase::new(stage, 1, Shop::Japan, ActualChargeOutcome::Charged),
            late(ChargeStatus::Succeeded),
        ),
        (
            ScriptedPurchase::new(stage, 2, Shop::Europe, ActualChargeOutcome::Declined),
            MockChargeBehaviour {
                latency: Some(SLOW_PROVIDER_LATENCY),
                ..MockChargeBehaviour::declined("card_declined")
            },
        ),
        (
            ScriptedPurchase::new(stage, 3, Shop::Europe, ActualChargeOutcome::Open),
            late(ChargeStatus::Pending),
        ),
        (
            ScriptedPurchase::new(stage, 4, Shop::Kuwait, ActualChargeOutcome::Charged),
            late(ChargeStatus::Succeeded),
        ),
        (
            ScriptedPurchase::new(stage, 5, Shop::Europe, ActualChargeOutcome::Open),
            late(ChargeStatus::Authorised),
        ),
        (
            ScriptedPurchase::new(stage, 6, Shop::Europe, ActualChargeOutcome::Absent),
            MockChargeBehaviour {
                answer: ChargeResponseDelivery::NeverArrived,
                ..MockChargeBehaviour::default()
            },
        ),
    ];
    stage
        .log_service_event("config", "provider timeout 30 s → 2 s", "platform-team")
        .await?;
    stage
        .provider
        .set_default_behaviour(DefaultProviderBehaviour {
            latency: SLOW_PROVIDER_LATENCY,
            ..DefaultProviderBehaviour::default()
        });
    let mut responses = Vec::new();
    for (nth, (part, fate)) in cast.iter().enumerate() {
        stage.set_mock_charge_behaviour(part, fate.clone());
        responses.push(stage.send_in_background(nth, part));
        // Wait for each record, so that they are created in the same order on every run.
        stage.wait_until_key_claimed(part).await?;
    }
    for (answer, (part, _)) in join_all(responses).await.into_iter().zip(&cast) {
        if !answer
            .as_ref()
            .is_ok_and(|responses| responses.http_status() == Some(503))
        {
            return Err(LabError::Story(format!(
                "{} got the response {answer:?} instead of 503",
                part.order_id()
            )));
        }
        stage.pay_expecting_status(0, part, 409).await?;
    }
    let parts: Vec<ScriptedPurchase> = cast.into_iter().map(|(part, _)| part).collect();
    for part in parts
        .iter()
        .filter(|part| part.truth != ActualChargeOutcome::Absent)
    {
        stage.wait_until_charged(part).await?;
    }
    stage.wait_until_stuck(&parts).await?;
    Ok(SimulatedIncidentRecords {
        records: parts
            .iter()
            .map(ScriptedPurchase::to_affected_payment)
            .collect(),
    })
}

/// The provider becomes fast again and decides its open charges, and the recoverer serves retry requests again.
async fn fix(stage: &IncidentHarness, story: &SimulatedIncidentRecords) -> Result<(), LabError> {
    tokio::time::sleep(TIME_TO_FIX).await;
    let provider = &stage.provider;
    provider.set_default_behaviour(DefaultProviderBehaviour::default());
    for record in &story.records {
        provider.set_mock_charge_behaviour(&record.order, MockChargeBehaviour::default());
        provider.resolve_open_charges(&record.order, ChargeStatus::Succeeded);
    }
    stage.service.lock().await.serve_retry_requests();
    stage
        .log_service_event(
            "recoverer",
            "started again, for retry requests only",
            "platform-team",
        )
        .await
}
