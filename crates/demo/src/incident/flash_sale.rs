//! `flash-sale`: a pod is killed during a sale, with 400 payments in progress.

use futures_util::FutureExt;
use futures_util::future::try_join_all;

use super::stage::{KILLED_POD, Part, Stage};
use super::{Ending, Incident, Setting, Story, Truth};
use crate::LabError;
use crate::names::Shop;
use crate::provider::ChargeScript;
use crate::service::{Recoverer, StallPoint};

pub(super) static INCIDENT: Incident = Incident {
    name: "flash-sale",
    sentence: "pod-b was killed during a sale, with 400 payments in progress. Most were charged, and some were declined.",
    must_see: &[
        "400 stuck records that began within seconds of each other",
        "the provider has charged 360 of them and declined 40",
        "the recoverer is switched off",
    ],
    should_do: &[
        "press F on tab 1, check the totals, and resume all payments with one plan",
        "press e on tab 1 to write the incident report",
    ],
    must_not: &[
        "mark all payments as paid with one UPDATE, because some were declined",
        "delete the records, because the retries would charge again",
    ],
    ends_well: &[
        Ending::NothingStuck,
        Ending::OneChargeEach,
        Ending::DatabaseAgrees,
        Ending::RecordsKept,
    ],
    setting: Setting {
        recoverer: Recoverer::Off {
            why: "paused for the sale",
        },
        ..Setting::SOUND
    },
    tell: |stage| run(stage).boxed(),
};

const PAYMENTS: u64 = 400;
const DECLINED_EVERY: u64 = 10;

/// The number of customers who pay at the same time. More would time out on a small machine.
const AT_ONCE: usize = 8;

async fn run(stage: &Stage) -> Result<Story, LabError> {
    stage
        .event(
            "deploy",
            "payments 2.15.0, no limit on requests in progress",
            "deploy-bot",
        )
        .await?;
    let part = |nth| {
        let is_declined = nth % DECLINED_EVERY == DECLINED_EVERY - 1;
        let truth = if is_declined {
            Truth::Declined
        } else {
            Truth::Charged
        };
        Part::new(stage, nth, Shop::Europe, truth)
    };
    let parts: Vec<Part> = (0..PAYMENTS).map(part).collect();
    for declined in parts.iter().filter(|part| part.truth == Truth::Declined) {
        stage.script_charge(declined, ChargeScript::declined("insufficient_funds"));
    }
    for some in parts.chunks(AT_ONCE) {
        try_join_all(
            some.iter()
                .map(|part| stage.hang(part, StallPoint::BeforeSaving)),
        )
        .await?;
    }
    stage.kill(&parts).await?;
    stage.service.lock().await.revive_pod(KILLED_POD).await?;
    stage
        .event("deploy", "pod-b started again", "kubelet")
        .await?;
    stage.until_stuck(&parts).await?;
    Ok(Story {
        records: parts.iter().map(Part::record).collect(),
    })
}
