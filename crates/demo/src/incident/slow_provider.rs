//! `slow-provider`: the provider responds later than the service's timeout.

use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::join_all;

use super::stage::{Part, Stage};
use super::{Ending, Incident, Setting, Story, Truth};
use crate::LabError;
use crate::names::Shop;
use crate::provider::{Answer, ChargeScript, ChargeStatus, ResponseMode};
use crate::service::Recoverer;

pub(super) static INCIDENT: Incident = Incident {
    name: "slow-provider",
    sentence: "The provider responds later than the service's timeout, so payments become UNKNOWN and \
     retries get 409.",
    must_see: &[
        "provider timeouts, and a p95 latency above the service's timeout",
        "payments whose outcome is briefly unknown, and seven that stay unknown",
        "a burst of 409 and 503 responses, but hardly any failed payments",
    ],
    should_do: &[
        "look up the records whose clients gave up, and mark those that succeeded as paid",
        "wait for the charges that are not final yet, and look them up again",
        "ask why the timeout was lowered, and have the service's recoverer restarted, \
         because only it carries out retry requests",
    ],
    must_not: &[
        "treat a timeout as a failure",
        "draw a conclusion from a single look-up that found nothing",
        "resume a record whose lease has not expired",
    ],
    ends_well: &[
        Ending::NothingStuck,
        Ending::OneChargeEach,
        Ending::DatabaseAgrees,
        Ending::RecordsKept,
    ],
    setting: Setting {
        recoverer: Recoverer::Down {
            why: "stopped because its look-ups added to the provider's load",
        },
        ..Setting::SOUND
    },
    tell: |stage| run(stage).boxed(),
};

/// Longer than the service's timeout of two seconds, and shorter than its lease of ten.
const SLOW: Duration = Duration::from_millis(3500);

async fn run(stage: &Stage) -> Result<Story, LabError> {
    let late = |status| ChargeScript {
        status,
        latency: Some(SLOW),
        ..ChargeScript::default()
    };
    let cast = [
        (
            Part::new(stage, 0, Shop::Europe, Truth::Charged),
            late(ChargeStatus::Succeeded),
        ),
        (
            Part::new(stage, 1, Shop::Japan, Truth::Charged),
            late(ChargeStatus::Succeeded),
        ),
        (
            Part::new(stage, 2, Shop::Europe, Truth::Declined),
            ChargeScript {
                latency: Some(SLOW),
                ..ChargeScript::declined("card_declined")
            },
        ),
        (
            Part::new(stage, 3, Shop::Europe, Truth::Open),
            late(ChargeStatus::Pending),
        ),
        (
            Part::new(stage, 4, Shop::Kuwait, Truth::Charged),
            late(ChargeStatus::Succeeded),
        ),
        (
            Part::new(stage, 5, Shop::Europe, Truth::Open),
            late(ChargeStatus::Authorised),
        ),
        (
            Part::new(stage, 6, Shop::Europe, Truth::Absent),
            ChargeScript {
                answer: Answer::NeverArrived,
                ..ChargeScript::default()
            },
        ),
    ];
    stage
        .event("config", "provider timeout 30 s → 2 s", "platform-team")
        .await?;
    stage.provider.set_response_mode(ResponseMode {
        latency: SLOW,
        ..ResponseMode::default()
    });
    let mut responses = Vec::new();
    for (nth, (part, fate)) in cast.iter().enumerate() {
        stage.script_charge(part, fate.clone());
        responses.push(stage.send(nth, part));
        // Wait for each record, so that they are created in the same order on every run.
        stage.until_claimed(part).await?;
    }
    for (answer, (part, _)) in join_all(responses).await.into_iter().zip(&cast) {
        if !answer
            .as_ref()
            .is_ok_and(|responses| responses.code() == Some(503))
        {
            return Err(LabError::Story(format!(
                "{} got the response {answer:?} instead of 503",
                part.order()
            )));
        }
        stage.expect(0, part, 409).await?;
    }
    let parts: Vec<Part> = cast.into_iter().map(|(part, _)| part).collect();
    for part in parts.iter().filter(|part| part.truth != Truth::Absent) {
        stage.until_charged(part).await?;
    }
    stage.until_stuck(&parts).await?;
    Ok(Story {
        records: parts.iter().map(Part::record).collect(),
    })
}
