//! `tight-fingerprint`: the fingerprint covers something that changes.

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
    name: "tight-fingerprint",
    sentence: "The request fingerprint includes a timestamp, so valid retries get 422 and clients pay \
     again with new keys.",
    must_see: &[
        "rule I15: retries that were refused although order, amount and currency are the same",
        "rules I1 and I9: orders that were paid again with a new key after a refused retry",
        "422 responses for every client, on tab 4",
    ],
    should_do: &[
        "limit the fingerprint to method, path, account and body, without anything that \
         changes between retries",
        "refund the second charge at the provider",
    ],
    must_not: &[
        "turn the fingerprint check off, because a different request would get the first \
         one's response",
        "tell the clients it is their bug",
    ],
    ends_well: &[IncidentResolvedCondition::OneChargeEach],
    setting: IncidentServiceConfig {
        flaws: &[ServiceFlaw::TightFingerprint],
        ..IncidentServiceConfig::BUG_FREE_SERVICE
    },
    tell: |stage| simulate_changing_request_fingerprint(stage).boxed(),
    fix: Some(|stage, _| fix(stage).boxed()),
};

/// The number of attempts that a client makes before it generates a new idempotency key.
const TRIES_BEFORE_NEW_KEY: usize = 4;

async fn simulate_changing_request_fingerprint(
    stage: &IncidentHarness,
) -> Result<SimulatedIncidentRecords, LabError> {
    stage
        .log_service_event(
            "deploy",
            "payments 2.17.0: the fingerprint covers the whole request",
            "deploy-bot",
        )
        .await?;
    let cast = [
        ScriptedPurchase::new(stage, 0, Shop::Europe, ActualChargeOutcome::ChargedTwice),
        ScriptedPurchase::new(stage, 1, Shop::Japan, ActualChargeOutcome::ChargedTwice),
        ScriptedPurchase::new(stage, 2, Shop::Partner, ActualChargeOutcome::Charged),
    ];
    for (part, nth) in cast.iter().zip(0_u64..) {
        // The answer gets lost on the way to the client, so it asks again.
        stage.pay_expecting_status(0, part, 201).await?;
        for _ in 0..TRIES_BEFORE_NEW_KEY {
            stage.pay_expecting_status(1, part, 422).await?;
        }
        if part.truth == ActualChargeOutcome::ChargedTwice {
            let again = part.with_idempotency_key(
                ScriptedPurchase::new(stage, 20 + nth, Shop::Europe, part.truth)
                    .purchase
                    .key,
            );
            stage.pay_expecting_status(0, &again, 201).await?;
        }
    }
    Ok(SimulatedIncidentRecords {
        records: cast
            .iter()
            .map(ScriptedPurchase::to_affected_payment)
            .collect(),
    })
}

async fn fix(stage: &IncidentHarness) -> Result<(), LabError> {
    stage.service.lock().await.roll_back().await?;
    stage
        .log_service_event("deploy", "payments 2.17.0 is rolled back", "deploy-bot")
        .await
}
