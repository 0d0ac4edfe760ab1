//! `lost-webhook`: the provider's webhooks never reach the service.

use futures_util::FutureExt;

use super::stage::{Part, Stage};
use super::{Ending, Incident, Setting, Story, Truth};
use crate::LabError;
use crate::names::Shop;
use crate::provider::{ChargeScript, ChargeStatus, Notice};
use crate::service::Recoverer;
use crate::system::System;

pub(super) static INCIDENT: Incident = Incident {
    name: "lost-webhook",
    sentence: "The provider finished some payments later and its webhooks were lost, so they stay \
     UNKNOWN although money has moved.",
    must_see: &[
        "payments with unknown outcome whose lease has expired, and stuck records",
        "no webhook on the timelines of those payments, and no webhook waiting to be applied",
    ],
    should_do: &[
        "look up each payment at the provider, which already has its final result",
        "mark the succeeded charges as paid, and the declined ones as failed",
        "ask the provider to send the lost events again",
    ],
    must_not: &[
        "wait for webhooks that were lost",
        "mark the payments as failed because no webhook arrived",
    ],
    ends_well: &[
        Ending::NothingStuck,
        Ending::OneChargeEach,
        Ending::DatabaseAgrees,
        Ending::RecordsKept,
    ],
    setting: Setting {
        recoverer: Recoverer::Off {
            why: "webhooks tell us everything",
        },
        systems: &[System::Webhooks],
        ..Setting::SOUND
    },
    tell: |stage| run(stage).boxed(),
};

async fn run(stage: &Stage) -> Result<Story, LabError> {
    let cast = [
        Part::new(stage, 0, Shop::Europe, Truth::Charged),
        Part::new(stage, 1, Shop::Europe, Truth::Charged),
        Part::new(stage, 2, Shop::Japan, Truth::Declined),
        Part::new(stage, 3, Shop::Kuwait, Truth::Charged),
    ];
    stage
        .event(
            "config",
            "the load balancer refuses /webhooks from the provider's new network",
            "network-team",
        )
        .await?;
    for part in &cast {
        let fate = ChargeScript {
            status: ChargeStatus::Pending,
            notice: Some(Notice::Lost),
            ..ChargeScript::default()
        };
        stage.script_charge(part, fate);
        stage.expect(0, part, 503).await?;
    }
    for part in &cast {
        let decided = if part.truth == Truth::Declined {
            ChargeStatus::Failed
        } else {
            ChargeStatus::Succeeded
        };
        stage.provider.decide(part.order(), decided);
    }
    stage.until_stuck(&cast).await?;
    Ok(Story {
        records: cast.iter().map(Part::record).collect(),
    })
}
