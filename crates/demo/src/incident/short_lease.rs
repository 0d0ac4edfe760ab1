//! `short-lease`: two workers process the same charge.

use futures_util::FutureExt;

use super::stage::{INCIDENT_SETUP_WAIT_TIMEOUT, IncidentHarness, ScriptedPurchase};
use super::{
    ActualChargeOutcome, Incident, IncidentResolvedCondition, IncidentServiceConfig,
    SimulatedIncidentRecords,
};
use crate::LabError;
use crate::names::Shop;
use crate::service::{RecoveryWorkerMode, ServiceFlaw};

pub(super) static INCIDENT: Incident = Incident {
    name: "short-lease",
    sentence: "The lease is shorter than the provider timeout, so a second pod takes over a record \
     while the first is still waiting.",
    must_see: &[
        "rule I7: leases shorter than the provider timeout, and the workers that took them",
        "records with two attempts, and payments with unknown outcome",
    ],
    should_do: &[
        "first make the lease longer than the provider timeout",
        "look up each payment at the provider, and mark it as paid when its one charge is \
         found",
    ],
    must_not: &[
        "resume before the lease is longer, because the next retry will take the record again",
        "assume that two attempts mean two charges, because the provider deduplicated them \
         by key",
    ],
    ends_well: &[
        IncidentResolvedCondition::NothingStuck,
        IncidentResolvedCondition::OneChargeEach,
        IncidentResolvedCondition::DatabaseAgrees,
        IncidentResolvedCondition::RecordsKept,
    ],
    setting: IncidentServiceConfig {
        recoverer: RecoveryWorkerMode::Off {
            why: "it would be a third worker on the same charge",
        },
        flaws: &[ServiceFlaw::ShortLease],
        ..IncidentServiceConfig::BUG_FREE_SERVICE
    },
    tell: |stage| simulate_too_short_lease(stage).boxed(),
    fix: Some(|stage, _| fix(stage).boxed()),
};

async fn simulate_too_short_lease(
    stage: &IncidentHarness,
) -> Result<SimulatedIncidentRecords, LabError> {
    stage
        .log_service_event(
            "config",
            "lease 10 s → 1 s, so that retries wait less",
            "platform-team",
        )
        .await?;
    let cast = [
        ScriptedPurchase::new(stage, 0, Shop::Europe, ActualChargeOutcome::Charged),
        ScriptedPurchase::new(stage, 1, Shop::Europe, ActualChargeOutcome::Charged),
        ScriptedPurchase::new(stage, 2, Shop::Japan, ActualChargeOutcome::Charged),
    ];
    for part in &cast {
        stage.provider.block_charge_requests(part.order_id());
        let owner = stage.send_in_background(0, part);
        if !stage
            .provider
            .wait_for_blocked_requests(part.order_id(), 1, INCIDENT_SETUP_WAIT_TIMEOUT)
            .await
        {
            return Err(LabError::Story(format!(
                "{} never reached the provider",
                part.order_id()
            )));
        }
        stage.wait_until_stuck(std::slice::from_ref(part)).await?;
        // A second worker takes over while the first charge is still in progress.
        stage.pay_expecting_status(1, part, 503).await?;
        stage.provider.unblock_charge_requests(part.order_id());
        owner.await.ok();
        stage.wait_until_charged(part).await?;
    }
    stage.wait_until_stuck(&cast).await?;
    Ok(SimulatedIncidentRecords {
        records: cast
            .iter()
            .map(ScriptedPurchase::to_affected_payment)
            .collect(),
    })
}

/// Restores the lease. While it is short, every new payment violates rule I7, so no report could stay closed.
async fn fix(stage: &IncidentHarness) -> Result<(), LabError> {
    stage.service.lock().await.roll_back().await?;
    stage
        .log_service_event("config", "the lease is 10 s again", "platform-team")
        .await
}
