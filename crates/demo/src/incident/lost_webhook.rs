//! `lost-webhook`: the provider's webhooks never reach the service.

use futures_util::FutureExt;

use super::stage::{IncidentHarness, ScriptedPurchase};
use super::{
    ActualChargeOutcome, Incident, IncidentResolvedCondition, IncidentServiceConfig,
    SimulatedIncidentRecords,
};
use crate::LabError;
use crate::names::Shop;
use crate::provider::{ChargeStatus, MockChargeBehaviour, WebhookDeliveryMode};
use crate::service::RecoveryWorkerMode;
use crate::system::OptionalDemoFeature;

pub(super) static INCIDENT: Incident = Incident {
    name: "lost-webhook",
    sentence: "The provider finished some payments later and its webhooks were lost, so they stay \
     UNKNOWN although money has moved.",
    must_see: &[
        "payments with unknown outcome whose lease has expired, and stuck records",
        "no webhook on the timelines of those payments, and no webhook waiting to be applied",
    ],
    should_do: &[
        "look up each payment at the provider, which already has its final result",
        "mark the succeeded charges as paid, and the declined ones as failed",
        "ask the provider to send the lost events again",
    ],
    must_not: &[
        "wait for webhooks that were lost",
        "mark the payments as failed because no webhook arrived",
    ],
    ends_well: &[
        IncidentResolvedCondition::NothingStuck,
        IncidentResolvedCondition::OneChargeEach,
        IncidentResolvedCondition::DatabaseAgrees,
        IncidentResolvedCondition::RecordsKept,
    ],
    setting: IncidentServiceConfig {
        recoverer: RecoveryWorkerMode::Off {
            why: "webhooks tell us everything",
        },
        systems: &[OptionalDemoFeature::Webhooks],
        ..IncidentServiceConfig::BUG_FREE_SERVICE
    },
    tell: |stage| simulate_lost_webhooks(stage).boxed(),
    fix: None,
};

async fn simulate_lost_webhooks(
    stage: &IncidentHarness,
) -> Result<SimulatedIncidentRecords, LabError> {
    let cast = [
        ScriptedPurchase::new(stage, 0, Shop::Europe, ActualChargeOutcome::Charged),
        ScriptedPurchase::new(stage, 1, Shop::Europe, ActualChargeOutcome::Charged),
        ScriptedPurchase::new(stage, 2, Shop::Japan, ActualChargeOutcome::Declined),
        ScriptedPurchase::new(stage, 3, Shop::Kuwait, ActualChargeOutcome::Charged),
    ];
    stage
        .log_service_event(
            "config",
            "the load balancer refuses /webhooks from the provider's new network",
            "network-team",
        )
        .await?;
    for part in &cast {
        let fate = MockChargeBehaviour {
            status: ChargeStatus::Pending,
            notice: Some(WebhookDeliveryMode::Lost),
            ..MockChargeBehaviour::default()
        };
        stage.set_mock_charge_behaviour(part, fate);
        stage.pay_expecting_status(0, part, 503).await?;
    }
    for part in &cast {
        let decided = if part.truth == ActualChargeOutcome::Declined {
            ChargeStatus::Failed
        } else {
            ChargeStatus::Succeeded
        };
        stage
            .provider
            .resolve_open_charges(part.order_id(), decided);
    }
    stage.wait_until_stuck(&cast).await?;
    Ok(SimulatedIncidentRecords {
        records: cast
            .iter()
            .map(ScriptedPurchase::to_affected_payment)
            .collect(),
    })
}
