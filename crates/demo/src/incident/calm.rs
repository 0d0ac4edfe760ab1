//! `calm`: nothing is wrong, and the console must stay quiet.

use futures_util::FutureExt;

use super::stage::Stage;
use super::{Ending, Incident, Setting, Story};
use crate::LabError;
use crate::system::System;

pub(super) static INCIDENT: Incident = Incident {
    name: "calm",
    sentence: "Nothing is wrong: an ordinary day with refusals, retries and declined cards.",
    must_see: &["no alarm: everything that is checked holds"],
    should_do: &["nothing; look around, and learn what an ordinary day looks like"],
    must_not: &["look for something to repair"],
    ends_well: &[Ending::NothingDone],
    setting: Setting {
        systems: &[System::Webhooks, System::Checkouts, System::Settlement],
        ..Setting::SOUND
    },
    tell: |stage| run(stage).boxed(),
};

async fn run(stage: &Stage) -> Result<Story, LabError> {
    stage
        .event("deploy", "payments 2.13.4, as every Tuesday", "deploy-bot")
        .await?;
    Ok(Story {
        records: Vec::new(),
    })
}
