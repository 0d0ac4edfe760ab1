//! `global-key`: a tenant gets another tenant's response.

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
    name: "global-key",
    sentence: "The service finds idempotency records by key alone, so when two tenants use the same \
     key, one sees the other's payment.",
    must_see: &[
        "rule I8: responses that belong to another tenant, with both tenants' scopes named",
        "no stuck records and no unknown outcomes",
    ],
    should_do: &[
        "treat it as a data leak, and find out who saw whose response",
        "tell the service's team, which has to look records up by scope and key",
        "acknowledge the leaked responses, with the ticket of that team",
    ],
    must_not: &[
        "resume anything, because nothing is stuck",
        "only ask tenants to choose longer keys",
    ],
    ends_well: &[
        IncidentResolvedCondition::OneChargeEach,
        IncidentResolvedCondition::DatabaseAgrees,
        IncidentResolvedCondition::NothingDone,
    ],
    setting: IncidentServiceConfig {
        flaws: &[ServiceFlaw::GlobalKey],
        ..IncidentServiceConfig::BUG_FREE_SERVICE
    },
    tell: |stage| simulate_cross_tenant_key_clash(stage).boxed(),
    fix: None,
};

async fn simulate_cross_tenant_key_clash(
    stage: &IncidentHarness,
) -> Result<SimulatedIncidentRecords, LabError> {
    stage
        .log_service_event(
            "deploy",
            "payments 2.16.0: records are looked up by key, without the scope",
            "deploy-bot",
        )
        .await?;
    let mut paid = Vec::new();
    for nth in 0..3_u64 {
        let mut first =
            ScriptedPurchase::new(stage, nth, Shop::Europe, ActualChargeOutcome::Charged);
        // Both tenants number their orders, and use the number as the key.
        first.purchase.key = format!("{:05}", 10_017 + nth);
        stage.pay_expecting_status(0, &first, 201).await?;
        let mut other = first.clone();
        "partner-fit".clone_into(&mut other.purchase.scope);
        stage.pay_expecting_status(1, &other, 201).await?;
        paid.push(first.to_affected_payment());
    }
    Ok(SimulatedIncidentRecords { records: paid })
}
