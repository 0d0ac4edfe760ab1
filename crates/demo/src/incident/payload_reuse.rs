//! `payload-reuse`: a client uses one key for different requests.

use futures_util::FutureExt;

use super::stage::{IncidentHarness, ScriptedPurchase};
use super::{
    ActualChargeOutcome, Incident, IncidentResolvedCondition, IncidentServiceConfig,
    SimulatedIncidentRecords,
};
use crate::LabError;
use crate::names::Shop;

pub(super) static INCIDENT: Incident = Incident {
    name: "payload-reuse",
    sentence: "A client uses one key for a whole session, so every basket after the first is refused \
     with 422.",
    must_see: &[
        "a burst of 422 responses, nearly all for one client and a few keys",
        "no stuck records and no unknown outcomes",
        "no rule violated, because the service was right to refuse",
    ],
    should_do: &[
        "find the client and its keys on tab 4",
        "escalate it to the client's team, which has to create one key per purchase",
    ],
    must_not: &[
        "accept a different request under a key that was already used",
        "resume anything, because nothing is stuck",
    ],
    ends_well: &[
        IncidentResolvedCondition::OneChargeEach,
        IncidentResolvedCondition::DatabaseAgrees,
        IncidentResolvedCondition::NothingDone,
    ],
    setting: IncidentServiceConfig::BUG_FREE_SERVICE,
    tell: |stage| simulate_idempotency_key_reuse(stage).boxed(),
    fix: None,
};

/// The number of simulated shoppers. Each makes `EXTRA_PURCHASES_PER_SESSION` more purchases after the first.
const SHOPPER_SESSION_COUNT: u64 = 3;
const EXTRA_PURCHASES_PER_SESSION: u64 = 8;

async fn simulate_idempotency_key_reuse(
    stage: &IncidentHarness,
) -> Result<SimulatedIncidentRecords, LabError> {
    stage
        .log_service_event(
            "deploy",
            "partner-fit checkout 5.0: the session id is used as the key",
            "partner-fit",
        )
        .await?;
    let mut paid = Vec::new();
    for session in 0..SHOPPER_SESSION_COUNT {
        let first = ScriptedPurchase::new(
            stage,
            session * (EXTRA_PURCHASES_PER_SESSION + 1),
            Shop::Partner,
            ActualChargeOutcome::Charged,
        );
        stage.pay_expecting_status(0, &first, 201).await?;
        for basket in 1..=EXTRA_PURCHASES_PER_SESSION {
            let mut next = ScriptedPurchase::new(
                stage,
                session * (EXTRA_PURCHASES_PER_SESSION + 1) + basket,
                Shop::Partner,
                ActualChargeOutcome::Absent,
            );
            next.purchase.key.clone_from(&first.purchase.key);
            stage.pay_expecting_status(1, &next, 422).await?;
        }
        paid.push(first.to_affected_payment());
    }
    Ok(SimulatedIncidentRecords { records: paid })
}
