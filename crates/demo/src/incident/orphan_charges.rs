//! `orphan-charges`: the provider has charges that no order records.

use futures_util::FutureExt;

use super::stage::{Part, Stage};
use super::{Ending, Incident, Setting, Story, Truth};
use crate::LabError;
use crate::names::Shop;
use crate::system::System;

pub(super) static INCIDENT: Incident = Incident {
    name: "orphan-charges",
    sentence: "The settlement report lists charges that have no payment in our database. Customers \
     were charged, and no order shows it.",
    must_see: &[
        "rule I12: settled charges without a payment, with their provider ids and amounts",
        "no stuck records, because the service never saw these charges",
    ],
    should_do: &[
        "find the customer at the provider by the provider id",
        "refund the charge or find the order that it was meant for, and escalate it",
    ],
    must_not: &[
        "make up a payment row so that a charge has a match",
        "assume that these are all the unmatched charges, because the next settlement report \
         may list more",
    ],
    ends_well: &[Ending::NoOrphan],
    setting: Setting {
        systems: &[System::Settlement],
        ..Setting::SOUND
    },
    tell: |stage| run(stage).boxed(),
};

async fn run(stage: &Stage) -> Result<Story, LabError> {
    stage
        .event(
            "deploy",
            "the old checkout was switched off, except in one shop",
            "platform-team",
        )
        .await?;
    let paid = Part::new(stage, 0, Shop::Europe, Truth::Charged);
    stage.expect(0, &paid, 201).await?;
    let orphans = [
        Part::new(stage, 1, Shop::Europe, Truth::Charged),
        Part::new(stage, 2, Shop::Europe, Truth::Charged),
        Part::new(stage, 3, Shop::Japan, Truth::Charged),
    ];
    for part in &orphans {
        stage.provider.create_orphan_charge(
            part.order(),
            part.purchase.amount,
            part.purchase.currency,
        );
    }
    stage.provider.close_report();
    for part in &orphans {
        for charge in stage.provider.charges(part.order()) {
            stage.until_settled(&charge.id).await?;
        }
    }
    Ok(Story {
        records: orphans.iter().map(Part::record).collect(),
    })
}
