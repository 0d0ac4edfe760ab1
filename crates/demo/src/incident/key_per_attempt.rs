//! `key-per-attempt`: a client makes a new key for every attempt.

use futures_util::FutureExt;

use super::stage::{Part, Stage};
use super::{Ending, Incident, Setting, Story, Truth};
use crate::LabError;
use crate::names::Shop;
use crate::provider::{Answer, ChargeScript};
use crate::service::Flaw;

pub(super) static INCIDENT: Incident = Incident {
    name: "key-per-attempt",
    sentence: "A client creates a new key for every attempt, so its retries charge again after a lost \
     response.",
    must_see: &[
        "rule I9: orders that were sent with several idempotency keys within seconds",
        "payments with unknown outcome for orders that are already paid by another payment",
    ],
    should_do: &[
        "look up each payment with unknown outcome, to see that its order has two charges",
        "refund the second charge at the provider, then mark its payment as reversed",
        "tell the client's team to create one key per purchase and reuse it on every retry",
    ],
    must_not: &[
        "mark a second payment as paid when its order is already paid",
        "mark the unknown payment as failed, because it was charged",
    ],
    ends_well: &[
        Ending::NothingStuck,
        Ending::OneChargeEach,
        Ending::DatabaseAgrees,
        Ending::RecordsKept,
    ],
    setting: Setting {
        flaws: &[Flaw::KeyPerAttempt],
        ..Setting::SOUND
    },
    tell: |stage| run(stage).boxed(),
};

async fn run(stage: &Stage) -> Result<Story, LabError> {
    stage
        .event(
            "deploy",
            "mobile app 9.2: the key is generated inside the retry loop",
            "app-team",
        )
        .await?;
    let parts: Vec<Part> = [Shop::Europe, Shop::Japan, Shop::Europe, Shop::Kuwait]
        .into_iter()
        .zip(0..)
        .map(|(shop, nth)| Part::new(stage, nth, shop, Truth::ChargedTwice))
        .collect();
    for part in &parts {
        stage.script_charge(
            part,
            ChargeScript {
                answer: Answer::Lost,
                ..ChargeScript::default()
            },
        );
    }
    let first = parts.iter().map(|part| stage.expect(0, part, 503));
    futures_util::future::try_join_all(first).await?;
    for part in &parts {
        stage.until_charged(part).await?;
        stage.script_charge(part, ChargeScript::default());
        // This client retries with a new key.
        let again = part.keyed(stage.clients.key(&part.purchase.key, 1));
        stage.expect(1, &again, 201).await?;
    }
    stage.until_stuck(&parts).await?;
    Ok(Story {
        records: parts.iter().map(Part::record).collect(),
    })
}
