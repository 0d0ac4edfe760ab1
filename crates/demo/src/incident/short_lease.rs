//! `short-lease`: two workers process the same charge.

use futures_util::FutureExt;

use super::stage::{LIMIT, Part, Stage};
use super::{Ending, Incident, Setting, Story, Truth};
use crate::LabError;
use crate::names::Shop;
use crate::service::{Flaw, Recoverer};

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
        Ending::NothingStuck,
        Ending::OneChargeEach,
        Ending::DatabaseAgrees,
        Ending::RecordsKept,
    ],
    setting: Setting {
        recoverer: Recoverer::Off {
            why: "it would be a third worker on the same charge",
        },
        flaws: &[Flaw::ShortLease],
        ..Setting::SOUND
    },
    tell: |stage| run(stage).boxed(),
};

async fn run(stage: &Stage) -> Result<Story, LabError> {
    stage
        .event(
            "config",
            "lease 10 s → 1 s, so that retries wait less",
            "platform-team",
        )
        .await?;
    let cast = [
        Part::new(stage, 0, Shop::Europe, Truth::Charged),
        Part::new(stage, 1, Shop::Europe, Truth::Charged),
        Part::new(stage, 2, Shop::Japan, Truth::Charged),
    ];
    for part in &cast {
        stage.provider.hold(part.order());
        let owner = stage.send(0, part);
        if !stage.provider.wait_for_held(part.order(), 1, LIMIT).await {
            return Err(LabError::Story(format!(
                "{} never reached the provider",
                part.order()
            )));
        }
        stage.until_stuck(std::slice::from_ref(part)).await?;
        // A second worker takes over while the first charge is still in progress.
        stage.expect(1, part, 503).await?;
        stage.provider.release(part.order());
        owner.await.ok();
        stage.until_charged(part).await?;
    }
    stage.until_stuck(&cast).await?;
    Ok(Story {
        records: cast.iter().map(Part::record).collect(),
    })
}
