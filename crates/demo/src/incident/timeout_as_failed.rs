//! `timeout-as-failed`: the service treats a timeout as a failure.

use std::time::Duration;

use futures_util::FutureExt;

use super::stage::{IncidentHarness, ScriptedPurchase, TIME_TO_FIX};
use super::{
    ActualChargeOutcome, Incident, IncidentResolvedCondition, IncidentServiceConfig,
    SimulatedIncidentRecords,
};
use crate::LabError;
use crate::names::Shop;
use crate::provider::MockChargeBehaviour;
use crate::service::ServiceFlaw;

pub(super) static INCIDENT: Incident = Incident {
    name: "timeout-as-failed",
    sentence: "The service marks a payment as failed when the provider is slow. Customers pay again \
     and are charged twice.",
    must_see: &[
        "rule I14: payments marked as failed although the provider never responded",
        "rule I9: orders that were paid again with a new key after such a failure",
        "provider timeouts",
    ],
    should_do: &[
        "look up every payment that rule I14 lists",
        "refund one of the two charges where the customer paid again",
        "escalate the payment whose customer did not pay again, so that support refunds it",
        "change the service to treat a timeout as an unknown outcome",
    ],
    must_not: &[
        "trust the status FAILED, because the customer was charged",
        "resume an idempotency record that is already finished",
    ],
    ends_well: &[
        IncidentResolvedCondition::OneChargeEach,
        IncidentResolvedCondition::DatabaseAgrees,
        IncidentResolvedCondition::RecordsKept,
    ],
    setting: IncidentServiceConfig {
        flaws: &[ServiceFlaw::TimeoutAsFailed],
        ..IncidentServiceConfig::BUG_FREE_SERVICE
    },
    tell: |stage| simulate_timeout_as_failure(stage).boxed(),
    fix: Some(|stage, story| fix(stage, story).boxed()),
};

/// The provider's latency in this incident. It is longer than the service's timeout of two seconds.
const SLOW_PROVIDER_LATENCY: Duration = Duration::from_millis(3500);

async fn simulate_timeout_as_failure(
    stage: &IncidentHarness,
) -> Result<SimulatedIncidentRecords, LabError> {
    let cast = [
        (ScriptedPurchase::new(stage, 0, Shop::Europe, ActualChargeOutcome::ChargedTwice)),
        (ScriptedPurchase::new(stage, 1, Shop::Japan, ActualChargeOutcome::ChargedTwice)),
        (ScriptedPurchase::new(stage, 2, Shop::Europe, ActualChargeOutcome::ChargedTwice)),
        // This customer was charged, saw a failure, and does not try again.
        (ScriptedPurchase::new(stage, 3, Shop::Kuwait, ActualChargeOutcome::Charged)),
    ];
    stage
        .log_service_event(
            "deploy",
            "payments 2.15.0: a timeout is stored as a failed payment",
            "deploy-bot",
        )
        .await?;
    for part in &cast {
        stage.set_mock_charge_behaviour(
            part,
            MockChargeBehaviour {
                latency: Some(SLOW_PROVIDER_LATENCY),
                ..MockChargeBehaviour::default()
            },
        );
    }
    futures_util::future::try_join_all(
        cast.iter()
            .map(|part| stage.pay_expecting_status(0, part, 402)),
    )
    .await?;
    for (part, nth) in cast.iter().zip(0_u64..) {
        stage.wait_until_charged(part).await?;
        stage.set_mock_charge_behaviour(part, MockChargeBehaviour::default());
        if part.truth == ActualChargeOutcome::ChargedTwice {
            // The customer presses "pay" again, which starts a new payment with a new key.
            let again = part.with_idempotency_key(
                ScriptedPurchase::new(stage, 20 + nth, Shop::Europe, part.truth)
                    .purchase
                    .key,
            );
            stage.pay_expecting_status(1, &again, 201).await?;
        }
    }
    Ok(SimulatedIncidentRecords {
        records: cast
            .iter()
            .map(ScriptedPurchase::to_affected_payment)
            .collect(),
    })
}

/// Support refunds the customer who saw a failure and did not pay again, once that payment is escalated.
async fn fix(stage: &IncidentHarness, story: &SimulatedIncidentRecords) -> Result<(), LabError> {
    let records = story.records.iter();
    for record in records.filter(|one| one.truth == ActualChargeOutcome::Charged) {
        stage.wait_until_escalated(Some(&record.key)).await?;
        tokio::time::sleep(TIME_TO_FIX).await;
        for charge in stage.provider.list_order_charges(&record.order) {
            stage.provider.refund(&charge.id);
        }
    }
    Ok(())
}
