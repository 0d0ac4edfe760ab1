//! `calm`: nothing is wrong, and the console must stay quiet.

use futures_util::FutureExt;

use super::stage::Stage;
use super::{Ending, Incident, Setting, Story};
use crate::LabError;
use crate::system::System;

pub(super) static INCIDENT: Incident = Incident {
    name: "calm",
    sentence: "Nothing is wrong. It is an ordinary day with refused requests, retries and declined \
     cards.",
    must_see: &["no alarm, and no violations of any rule that is checked"],
    should_do: &["change nothing, and look around to learn what an ordinary day looks like"],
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
        .event(
            "deploy",
            "payments 2.13.4, the routine Tuesday release",
            "deploy-bot",
        )
        .await?;
    Ok(Story {
        records: Vec::new(),
    })
}
