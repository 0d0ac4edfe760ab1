//! `oom-kill`: a pod runs out of memory and is killed while it processes payments.

use std::time::Duration;

use futures_util::FutureExt;

use super::stage::{KILLED_POD, LEFT, Part, Stage};
use super::{Ending, Incident, Setting, Story, Truth};
use crate::LabError;
use crate::names::Shop;
use crate::provider::{Answer, ChargeScript};
use crate::service::{Recoverer, StallPoint};

pub(super) static INCIDENT: Incident = Incident {
    name: "oom-kill",
    sentence: "pod-b ran out of memory and was killed after the provider had charged. Its records are \
     stuck, and nothing recovers them.",
    must_see: &[
        "six stuck records in three currencies, most at recovery point provider_called and \
         one at charged",
        "PENDING payments and one UNKNOWN payment, none of them failed",
        "a short burst of 409 responses to clients that retried with the same key",
        "the recoverer is switched off",
    ],
    should_do: &[
        "look up each record at the provider, and mark it as paid if it was charged",
        "mark the payment that the provider definitely declined as failed",
        "leave open the payment that the provider cannot find, and look it up again later",
    ],
    must_not: &[
        "delete a record to unblock it, because the retry would charge again",
        "mark a PENDING or UNKNOWN payment as failed without the provider's confirmation",
        "retry with a new key",
    ],
    ends_well: &[
        Ending::NothingStuck,
        Ending::OneChargeEach,
        Ending::DatabaseAgrees,
        Ending::RecordsKept,
    ],
    setting: Setting {
        recoverer: Recoverer::Off {
            why: "paused during the ledger migration",
        },
        ..Setting::SOUND
    },
    tell: |stage| run(stage).boxed(),
};

/// How often each client retries before it gives up.
const RETRIES: usize = 2;

async fn run(stage: &Stage) -> Result<Story, LabError> {
    let first = Part::new(stage, 0, Shop::Europe, Truth::Charged);
    let cast = [
        (
            Part::new(stage, 1, Shop::Europe, Truth::Charged),
            StallPoint::BeforeSaving,
        ),
        (
            Part::new(stage, 2, Shop::Japan, Truth::Charged),
            StallPoint::BeforeSaving,
        ),
        (
            Part::new(stage, 3, Shop::Europe, Truth::Charged),
            StallPoint::BeforeFinish,
        ),
        (
            Part::new(stage, 4, Shop::Europe, Truth::Declined),
            StallPoint::BeforeSaving,
        ),
        (
            Part::new(stage, 5, Shop::Kuwait, Truth::Absent),
            StallPoint::BeforeCall,
        ),
    ];
    stage
        .event(
            "deploy",
            "payments 2.14.0, memory limit 512 → 256 MiB",
            "deploy-bot",
        )
        .await?;
    // The first symptom is a lost response, while the pod is already swapping.
    stage.script_charge(
        &first,
        ChargeScript {
            answer: Answer::Lost,
            ..ChargeScript::default()
        },
    );
    stage.expect(KILLED_POD, &first, 503).await?;
    for (part, point) in &cast {
        if part.truth == Truth::Declined {
            stage.script_charge(part, ChargeScript::declined("insufficient_funds"));
        }
        stage.hang(part, *point).await?;
    }
    let parts: Vec<Part> = std::iter::once(first)
        .chain(cast.into_iter().map(|(part, _)| part))
        .collect();
    stage.kill(&parts).await?;
    for _ in 0..RETRIES {
        for part in &parts {
            stage.expect(LEFT, part, 409).await?;
        }
        tokio::time::sleep(Duration::from_millis(700)).await;
    }
    stage.service.lock().await.revive_pod(KILLED_POD).await?;
    stage
        .event("deploy", "pod-b started again", "kubelet")
        .await?;
    stage.until_stuck(&parts).await?;
    Ok(Story {
        records: parts.iter().map(Part::record).collect(),
    })
}
