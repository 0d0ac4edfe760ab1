//! `key-per-attempt`: a client makes a new key for every attempt.

use futures_util::FutureExt;

use super::stage::{IncidentHarness, ScriptedPurchase};
use super::{
    ActualChargeOutcome, Incident, IncidentResolvedCondition, IncidentServiceConfig,
    SimulatedIncidentRecords,
};
use crate::LabError;
use crate::names::Shop;
use crate::provider::{ChargeResponseDelivery, MockChargeBehaviour};
use crate::service::ServiceFlaw;

pub(super) static INCIDENT: Incident = Incident {
    name: "key-per-attempt",
    sentence: "A client creates a new key for every attempt, so its retries charge again after a lost \
     response.",
    must_see: &[
        "rule I9: orders that were sent with several idempotency keys within seconds",
        "payments with unknown outcome for orders that are already paid by another payment",
    ],
    should_do: &[
        "look up each payment with unknown outcome, to see that its order has two charges",
        "refund the second charge at the provider, then mark its payment as reversed",
        "tell the client's team to create one key per purchase and reuse it on every retry",
    ],
    must_not: &[
        "mark a second payment as paid when its order is already paid",
        "mark the unknown payment as failed, because it was charged",
    ],
    ends_well: &[
        IncidentResolvedCondition::NothingStuck,
        IncidentResolvedCondition::OneChargeEach,
        IncidentResolvedCondition::DatabaseAgrees,
        IncidentResolvedCondition::RecordsKept,
    ],
    setting: IncidentServiceConfig {
        flaws: &[ServiceFlaw::KeyPerAttempt],
        ..IncidentServiceConfig::BUG_FREE_SERVICE
    },
    tell: |stage| simulate_new_key_per_retry(stage).boxed(),
    fix: Some(|stage, _| fix(stage).boxed()),
};

async fn simulate_new_key_per_retry(
    stage: &IncidentHarness,
) -> Result<SimulatedIncidentRecords, LabError> {
    stage
        .log_service_event(
            "deploy",
            "mobile app 9.2: the key is generated inside the retry loop",
            "app-team",
        )
        .await?;
    let parts: Vec<ScriptedPurchase> = [Shop::Europe, Shop::Japan, Shop::Europe, Shop::Kuwait]
        .into_iter()
        .zip(0..)
        .map(|(shop, nth)| {
            ScriptedPurchase::new(stage, nth, shop, ActualChargeOutcome::ChargedTwice)
        })
        .collect();
    for part in &parts {
        stage.set_mock_charge_behaviour(
            part,
            MockChargeBehaviour {
                answer: ChargeResponseDelivery::Lost,
                ..MockChargeBehaviour::default()
            },
        );
    }
    let first = parts
        .iter()
        .map(|part| stage.pay_expecting_status(0, part, 503));
    futures_util::future::try_join_all(first).await?;
    for part in &parts {
        stage.wait_until_charged(part).await?;
        stage.set_mock_charge_behaviour(part, MockChargeBehaviour::default());
        // This client retries with a new key.
        let again = part.with_idempotency_key(stage.clients.key_for_attempt(&part.purchase.key, 1));
        stage.pay_expecting_status(1, &again, 201).await?;
    }
    stage.wait_until_stuck(&parts).await?;
    Ok(SimulatedIncidentRecords {
        records: parts
            .iter()
            .map(ScriptedPurchase::to_affected_payment)
            .collect(),
    })
}

async fn fix(stage: &IncidentHarness) -> Result<(), LabError> {
    stage.clients.remove_flaws();
    stage
        .log_service_event("deploy", "mobile app 9.2 is rolled back", "app-team")
        .await
}
