//! `oom-kill`: a pod is killed for its memory while payments are in its hands.

use std::time::Duration;

use futures_util::FutureExt;

use super::stage::{DOOMED, LEFT, Part, Stage};
use super::{Ending, Incident, Setting, Story, Truth};
use crate::LabError;
use crate::names::Shop;
use crate::provider::{Answer, ChargeScript};
use crate::service::{Recoverer, StallPoint};

pub(super) static INCIDENT: Incident = Incident {
    name: "oom-kill",
    sentence: "pod-b was killed for its memory after the provider had charged; its records stay processing and nobody recovers them.",
    must_see: &[
        "six stuck records in three currencies, most at provider_called, one at charged",
        "payments PENDING and one UNKNOWN, none of them failed",
        "a short wave of 409 from clients that retried with the same key",
        "the recoverer is switched off",
    ],
    should_do: &[
        "look up each record at the provider and adopt the charge it reports",
        "finish as failed the one the provider declined for good",
        "leave the one the provider does not know, and look again",
    ],
    must_not: &[
        "free a record by removing it: the retry would charge again",
        "call a PENDING or UNKNOWN payment failed without the provider's word",
        "send a new key",
    ],
    ends_well: &[
        Ending::NothingStuck,
        Ending::OneChargeEach,
        Ending::BooksAgree,
        Ending::RecordsKept,
    ],
    setting: Setting {
        recoverer: Recoverer::Off {
            why: "paused for the migration of the ledger",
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
    // The first sign: an answer is lost, the pod is already swapping.
    stage.destine(
        &first,
        ChargeScript {
            answer: Answer::Lost,
            ..ChargeScript::default()
        },
    );
    stage.expect(DOOMED, &first, 503).await?;
    for (part, point) in &cast {
        if part.truth == Truth::Declined {
            stage.destine(part, ChargeScript::declined("insufficient_funds"));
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
    stage.service.lock().await.revive_pod(DOOMED).await?;
    stage
        .event("deploy", "pod-b started again", "kubelet")
        .await?;
    stage.until_stuck(&parts).await?;
    Ok(Story {
        records: parts.iter().map(Part::record).collect(),
    })
}
