//! `shipment-down`: a saga is past its pivot, and its last step fails.

use futures_util::FutureExt;

use super::stage::{Part, Stage};
use super::{Ending, Incident, Setting, Story, Truth};
use crate::LabError;
use crate::names::Shop;
use crate::provider::Reach;
use crate::system::System;

pub(super) static INCIDENT: Incident = Incident {
    name: "shipment-down",
    sentence: "The carrier is down after customers were charged. Their checkouts are past the point of \
     no return and must not be undone.",
    must_see: &[
        "rule I13: checkouts that make no progress, and the step that they are waiting at",
        "no stuck records and no unknown outcomes, because the payments are fine",
    ],
    should_do: &[
        "contact the carrier, and let the service retry the step by itself",
        "tell support that the orders are paid and being prepared",
    ],
    must_not: &[
        "refund or cancel the orders, because they are paid and the service will still ship \
         them",
        "ship by hand while the service retries, because that sends two parcels",
    ],
    ends_well: &[
        Ending::Shipped,
        Ending::OneChargeEach,
        Ending::DatabaseAgrees,
    ],
    setting: Setting {
        systems: &[System::Checkouts],
        ..Setting::SOUND
    },
    tell: |stage| run(stage).boxed(),
};

async fn run(stage: &Stage) -> Result<Story, LabError> {
    let Some(carrier) = &stage.carrier else {
        return Err(LabError::Story("there is no carrier".to_owned()));
    };
    carrier.set_reach(Reach::Unavailable);
    let cast = [Shop::Europe, Shop::Europe, Shop::Japan, Shop::Kuwait]
        .into_iter()
        .zip(0..);
    let cast: Vec<Part> = cast
        .map(|(shop, nth)| Part::new(stage, nth, shop, Truth::Charged))
        .collect();
    for part in &cast {
        stage.clients.check_out(0, &part.purchase).await;
    }
    stage.until_captured(&cast).await?;
    Ok(Story {
        records: cast.iter().map(Part::record).collect(),
    })
}
