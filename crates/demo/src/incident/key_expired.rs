//! `key-expired`: a key expires before its client stops retrying.

use futures_util::FutureExt;

use super::stage::{Part, Stage};
use super::{Ending, Incident, Setting, Story, Truth};
use crate::LabError;
use crate::names::Shop;
use crate::service::Flaw;

pub(super) static INCIDENT: Incident = Incident {
    name: "key-expired",
    sentence: "Keys expire while clients are still retrying, so a late retry becomes a new payment.",
    must_see: &[
        "rule I5: payments whose idempotency record was deleted before its retention period \
         ended",
        "rule I1: orders with two succeeded payments",
    ],
    should_do: &[
        "refund the second charge at the provider",
        "keep idempotency keys for longer than any client retries, and for as long as the \
         provider keeps its keys",
    ],
    must_not: &[
        "change the console's retention setting to silence the alarm, because clients rely \
         on the promised time",
    ],
    ends_well: &[Ending::OneChargeEach],
    setting: Setting {
        flaws: &[Flaw::ShortTtl],
        ..Setting::SOUND
    },
    tell: |stage| run(stage).boxed(),
};

async fn run(stage: &Stage) -> Result<Story, LabError> {
    let cast = [
        Part::new(stage, 0, Shop::Europe, Truth::ChargedTwice),
        Part::new(stage, 1, Shop::Japan, Truth::ChargedTwice),
        // This client received its response and does not retry.
        Part::new(stage, 2, Shop::Europe, Truth::Charged),
    ];
    stage
        .event(
            "config",
            "keys are kept for 5 seconds instead of 24 hours, to save space",
            "platform-team",
        )
        .await?;
    for part in &cast {
        stage.expect(0, part, 201).await?;
    }
    for part in &cast {
        stage.until_removed(part).await?;
    }
    // The keys expire at the provider as well.
    stage.provider.forget_keys();
    for part in cast.iter().filter(|part| part.truth == Truth::ChargedTwice) {
        stage.expect(1, part, 201).await?;
    }
    Ok(Story {
        records: cast.iter().map(Part::record).collect(),
    })
}
