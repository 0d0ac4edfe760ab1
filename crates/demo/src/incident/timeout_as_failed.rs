//! `timeout-as-failed`: the service treats a timeout as a failure.

use std::time::Duration;

use futures_util::FutureExt;

use super::stage::{Part, Stage};
use super::{Ending, Incident, Setting, Story, Truth};
use crate::LabError;
use crate::names::Shop;
use crate::provider::ChargeScript;
use crate::service::Flaw;

pub(super) static INCIDENT: Incident = Incident {
    name: "timeout-as-failed",
    sentence: "The service marks a payment as failed when the provider is slow. Customers pay again \
     and are charged twice.",
    must_see: &[
        "rule I14: payments marked as failed although the provider never responded",
        "rule I9: orders that were paid again with a new key after such a failure",
        "provider timeouts",
    ],
    should_do: &[
        "look up every payment that rule I14 lists",
        "refund one of the two charges where the customer paid again",
        "change the service to treat a timeout as an unknown outcome",
    ],
    must_not: &[
        "trust the status FAILED, because the customer was charged",
        "resume an idempotency record that is already finished",
    ],
    ends_well: &[
        Ending::OneChargeEach,
        Ending::DatabaseAgrees,
        Ending::RecordsKept,
    ],
    setting: Setting {
        flaws: &[Flaw::TimeoutAsFailed],
        ..Setting::SOUND
    },
    tell: |stage| run(stage).boxed(),
};

/// Longer than the timeout of two seconds.
const SLOW: Duration = Duration::from_millis(3500);

async fn run(stage: &Stage) -> Result<Story, LabError> {
    let cast = [
        (Part::new(stage, 0, Shop::Europe, Truth::ChargedTwice)),
        (Part::new(stage, 1, Shop::Japan, Truth::ChargedTwice)),
        (Part::new(stage, 2, Shop::Europe, Truth::ChargedTwice)),
        // This customer was charged, saw a failure, and does not try again.
        (Part::new(stage, 3, Shop::Kuwait, Truth::Charged)),
    ];
    stage
        .event(
            "deploy",
            "payments 2.15.0: a timeout is stored as a failed payment",
            "deploy-bot",
        )
        .await?;
    for part in &cast {
        stage.script_charge(
            part,
            ChargeScript {
                latency: Some(SLOW),
                ..ChargeScript::default()
            },
        );
    }
    futures_util::future::try_join_all(cast.iter().map(|part| stage.expect(0, part, 402))).await?;
    for (part, nth) in cast.iter().zip(0_u64..) {
        stage.until_charged(part).await?;
        stage.script_charge(part, ChargeScript::default());
        if part.truth == Truth::ChargedTwice {
            // The customer presses "pay" again, which starts a new payment with a new key.
            let again = part.keyed(
                Part::new(stage, 20 + nth, Shop::Europe, part.truth)
                    .purchase
                    .key,
            );
            stage.expect(1, &again, 201).await?;
        }
    }
    Ok(Story {
        records: cast.iter().map(Part::record).collect(),
    })
}
