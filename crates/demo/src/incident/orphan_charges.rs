//! `orphan-charges`: the provider has charges that no order records.

use futures_util::FutureExt;

use super::stage::{IncidentHarness, ScriptedPurchase};
use super::{
    ActualChargeOutcome, Incident, IncidentResolvedCondition, IncidentServiceConfig,
    SimulatedIncidentRecords,
};
use crate::LabError;
use crate::names::Shop;
use crate::system::OptionalDemoFeature;

pub(super) static INCIDENT: Incident = Incident {
    name: "orphan-charges",
    sentence: "The settlement report lists charges that have no payment in our database. Customers \
     were charged, and no order shows it.",
    must_see: &[
        "rule I12: settled charges without a payment, with their provider ids and amounts",
        "no stuck records, because the service never saw these charges",
    ],
    should_do: &[
        "find the customer at the provider by the provider id",
        "find the order that the charge was made for, here in the old checkout, or else refund it",
        "acknowledge each charge, and say in the reason what became of it",
    ],
    must_not: &[
        "make up a payment row so that a charge has a match",
        "assume that these are all the unmatched charges, because the next settlement report \
         may list more",
    ],
    ends_well: &[IncidentResolvedCondition::NoOrphan],
    setting: IncidentServiceConfig {
        systems: &[OptionalDemoFeature::Settlement],
        ..IncidentServiceConfig::BUG_FREE_SERVICE
    },
    tell: |stage| simulate_orphan_charges(stage).boxed(),
    fix: None,
};

async fn simulate_orphan_charges(
    stage: &IncidentHarness,
) -> Result<SimulatedIncidentRecords, LabError> {
    stage
        .log_service_event(
            "deploy",
            "the old checkout was switched off, except in one shop",
            "platform-team",
        )
        .await?;
    let paid = ScriptedPurchase::new(stage, 0, Shop::Europe, ActualChargeOutcome::Charged);
    stage.pay_expecting_status(0, &paid, 201).await?;
    let orphans = [
        ScriptedPurchase::new(stage, 1, Shop::Europe, ActualChargeOutcome::Charged),
        ScriptedPurchase::new(stage, 2, Shop::Europe, ActualChargeOutcome::Charged),
        ScriptedPurchase::new(stage, 3, Shop::Japan, ActualChargeOutcome::Charged),
    ];
    for part in &orphans {
        stage.provider.create_orphan_charge(
            part.order_id(),
            part.purchase.amount,
            part.purchase.currency,
        );
    }
    stage.provider.close_settlement_report();
    for part in &orphans {
        for charge in stage.provider.list_order_charges(part.order_id()) {
            stage.wait_until_in_settlement_report(&charge.id).await?;
        }
    }
    Ok(SimulatedIncidentRecords {
        records: orphans
            .iter()
            .map(ScriptedPurchase::to_affected_payment)
            .collect(),
    })
}
