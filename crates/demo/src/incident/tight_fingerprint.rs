//! `tight-fingerprint`: the fingerprint covers something that changes.

use futures_util::FutureExt;

use super::stage::{Part, Stage};
use super::{Ending, Incident, Setting, Story, Truth};
use crate::LabError;
use crate::names::Shop;
use crate::service::Flaw;

pub(super) static INCIDENT: Incident = Incident {
    name: "tight-fingerprint",
    sentence: "The request fingerprint includes a timestamp, so valid retries get 422 and clients pay \
     again with new keys.",
    must_see: &[
        "rule I15: retries that were refused although order, amount and currency are the same",
        "rules I1 and I9: orders that were paid again with a new key after a refused retry",
        "422 responses for every client, on tab 4",
    ],
    should_do: &[
        "limit the fingerprint to method, path, account and body, without anything that \
         changes between retries",
        "refund the second charge at the provider",
    ],
    must_not: &[
        "turn the fingerprint check off, because a different request would get the first \
         one's response",
        "tell the clients it is their bug",
    ],
    ends_well: &[Ending::OneChargeEach],
    setting: Setting {
        flaws: &[Flaw::TightFingerprint],
        ..Setting::SOUND
    },
    tell: |stage| run(stage).boxed(),
};

/// How often a client tries before it makes a new key.
const TRIES: usize = 4;

async fn run(stage: &Stage) -> Result<Story, LabError> {
    stage
        .event(
            "deploy",
            "payments 2.17.0: the fingerprint covers the whole request",
            "deploy-bot",
        )
        .await?;
    let cast = [
        Part::new(stage, 0, Shop::Europe, Truth::ChargedTwice),
        Part::new(stage, 1, Shop::Japan, Truth::ChargedTwice),
        Part::new(stage, 2, Shop::Partner, Truth::Charged),
    ];
    for (part, nth) in cast.iter().zip(0_u64..) {
        // The answer gets lost on the way to the client, so it asks again.
        stage.expect(0, part, 201).await?;
        for _ in 0..TRIES {
            stage.expect(1, part, 422).await?;
        }
        if part.truth == Truth::ChargedTwice {
            let again = part.keyed(
                Part::new(stage, 20 + nth, Shop::Europe, part.truth)
                    .purchase
                    .key,
            );
            stage.expect(0, &again, 201).await?;
        }
    }
    Ok(Story {
        records: cast.iter().map(Part::record).collect(),
    })
}
