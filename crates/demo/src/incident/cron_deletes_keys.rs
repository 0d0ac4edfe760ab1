//! `cron-deletes-keys`: a cron job deletes stuck keys.

use futures_util::FutureExt;

use super::stage::{KILLED_POD, LEFT, Part, Stage};
use super::{Ending, Incident, Setting, Story, Truth};
use crate::LabError;
use crate::names::Shop;
use crate::service::{Flaw, Recoverer, StallPoint};

pub(super) static INCIDENT: Incident = Incident {
    name: "cron-deletes-keys",
    sentence: "A cron job deletes stuck keys so that clients can start again, and their retries charge \
     a second time.",
    must_see: &[
        "rule I5: payments whose idempotency record was deleted, some of them repeated by a \
         retry",
        "PENDING payments without an idempotency record",
        "the cron job among the recent changes, with the number of keys that it deleted",
    ],
    should_do: &[
        "stop the cron job first",
        "look up each payment that rule I5 lists, and count the charges of its order",
        "refund the second charge at the provider",
    ],
    must_not: &[
        "delete an idempotency record, because it is the only trace of the first call to the \
         provider",
        "tell the customers to try again",
    ],
    ends_well: &[Ending::OneChargeEach, Ending::RecordsKept],
    setting: Setting {
        recoverer: Recoverer::Off {
            why: "a cron job deletes stuck keys instead",
        },
        flaws: &[Flaw::CronDeletesKeys, Flaw::NoProviderKey],
        ..Setting::SOUND
    },
    tell: |stage| run(stage).boxed(),
};

async fn run(stage: &Stage) -> Result<Story, LabError> {
    let cast = [
        Part::new(stage, 0, Shop::Europe, Truth::ChargedTwice),
        Part::new(stage, 1, Shop::Europe, Truth::ChargedTwice),
        Part::new(stage, 2, Shop::Japan, Truth::ChargedTwice),
        // This customer does not retry, and is left with a charge that has no idempotency record.
        Part::new(stage, 3, Shop::Europe, Truth::Charged),
    ];
    stage
        .event(
            "config",
            "cron: remove keys that are stuck, as support requested",
            "support-team",
        )
        .await?;
    for part in &cast {
        stage.hang(part, StallPoint::BeforeSaving).await?;
    }
    stage.kill(&cast).await?;
    for part in &cast {
        stage.until_removed(part).await?;
    }
    stage.service.lock().await.revive_pod(KILLED_POD).await?;
    for part in cast.iter().filter(|part| part.truth == Truth::ChargedTwice) {
        stage.expect(LEFT, part, 201).await?;
    }
    Ok(Story {
        records: cast.iter().map(Part::record).collect(),
    })
}
