//! `global-key`: a tenant gets another tenant's response.

use futures_util::FutureExt;

use super::stage::{Part, Stage};
use super::{Ending, Incident, Setting, Story, Truth};
use crate::LabError;
use crate::names::Shop;
use crate::service::Flaw;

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
        "change the service to look records up by scope and key",
    ],
    must_not: &[
        "resume anything, because nothing is stuck",
        "only ask tenants to choose longer keys",
    ],
    ends_well: &[
        Ending::OneChargeEach,
        Ending::DatabaseAgrees,
        Ending::NothingDone,
    ],
    setting: Setting {
        flaws: &[Flaw::GlobalKey],
        ..Setting::SOUND
    },
    tell: |stage| run(stage).boxed(),
};

async fn run(stage: &Stage) -> Result<Story, LabError> {
    stage
        .event(
            "deploy",
            "payments 2.16.0: records are looked up by key, without the scope",
            "deploy-bot",
        )
        .await?;
    let mut paid = Vec::new();
    for nth in 0..3_u64 {
        let mut first = Part::new(stage, nth, Shop::Europe, Truth::Charged);
        // Both tenants number their orders, and use the number as the key.
        first.purchase.key = format!("{:05}", 10_017 + nth);
        stage.expect(0, &first, 201).await?;
        let mut other = first.clone();
        "partner-fit".clone_into(&mut other.purchase.scope);
        stage.expect(1, &other, 201).await?;
        paid.push(first.record());
    }
    Ok(Story { records: paid })
}
