//! `shipment-down`: orders are paid, but the last step of their checkouts fails.

use futures_util::FutureExt;

use super::stage::{IncidentHarness, ScriptedPurchase, TIME_TO_FIX};
use super::{
    ActualChargeOutcome, Incident, IncidentResolvedCondition, IncidentServiceConfig,
    SimulatedIncidentRecords,
};
use crate::LabError;
use crate::names::Shop;
use crate::provider::EndpointAvailability;
use crate::system::OptionalDemoFeature;

pub(super) static INCIDENT: Incident = Incident {
    name: "shipment-down",
    sentence: "The carrier is down after customers were charged. The orders are paid, but their checkouts \
     do not finish.",
    must_see: &[
        "rule I13: checkouts that make no progress, and the step that they are waiting at",
        "no stuck records and no unknown outcomes, because the payments are fine",
    ],
    should_do: &[
        "escalate it to the team that can call the carrier, and let the service retry the step by itself",
        "tell support that the orders are paid and being prepared",
    ],
    must_not: &[
        "refund or cancel the orders, because they are paid and the service will still ship \
         them",
        "ship by hand while the service retries, because that sends two parcels",
    ],
    ends_well: &[
        IncidentResolvedCondition::Shipped,
        IncidentResolvedCondition::OneChargeEach,
        IncidentResolvedCondition::DatabaseAgrees,
    ],
    setting: IncidentServiceConfig {
        systems: &[OptionalDemoFeature::Checkouts],
        ..IncidentServiceConfig::BUG_FREE_SERVICE
    },
    tell: |stage| simulate_carrier_outage(stage).boxed(),
    fix: Some(|stage, _| fix(stage).boxed()),
};

async fn simulate_carrier_outage(
    stage: &IncidentHarness,
) -> Result<SimulatedIncidentRecords, LabError> {
    let Some(carrier) = &stage.carrier else {
        return Err(LabError::Story("there is no carrier".to_owned()));
    };
    carrier.set_availability(EndpointAvailability::Unavailable);
    let cast = [Shop::Europe, Shop::Europe, Shop::Japan, Shop::Kuwait]
        .into_iter()
        .zip(0..);
    let cast: Vec<ScriptedPurchase> = cast
        .map(|(shop, nth)| ScriptedPurchase::new(stage, nth, shop, ActualChargeOutcome::Charged))
        .collect();
    for part in &cast {
        stage.clients.send_checkout(0, &part.purchase).await;
    }
    stage.wait_until_captured(&cast).await?;
    Ok(SimulatedIncidentRecords {
        records: cast
            .iter()
            .map(ScriptedPurchase::to_affected_payment)
            .collect(),
    })
}

/// The shipping team has the carrier repaired, once it is told of any of the checkouts.
async fn fix(stage: &IncidentHarness) -> Result<(), LabError> {
    stage.wait_until_escalated(None).await?;
    tokio::time::sleep(TIME_TO_FIX).await;
    if let Some(carrier) = &stage.carrier {
        carrier.set_availability(EndpointAvailability::Up);
    }
    Ok(())
}
