//! `payload-reuse`: a client uses one key for different requests.

use futures_util::FutureExt;

use super::stage::{Part, Stage};
use super::{Ending, Incident, Setting, Story, Truth};
use crate::LabError;
use crate::names::Shop;

pub(super) static INCIDENT: Incident = Incident {
    name: "payload-reuse",
    sentence: "A client uses one key for a whole session, so every basket after the first is refused \
     with 422.",
    must_see: &[
        "a burst of 422 responses, nearly all for one client and a few keys",
        "no stuck records and no unknown outcomes",
        "no rule violated, because the service was right to refuse",
    ],
    should_do: &[
        "find the client and its keys on tab 4",
        "tell the client's team to create one key per purchase",
    ],
    must_not: &[
        "accept a different request under a key that was already used",
        "resume anything, because nothing is stuck",
    ],
    ends_well: &[
        Ending::OneChargeEach,
        Ending::DatabaseAgrees,
        Ending::NothingDone,
    ],
    setting: Setting::SOUND,
    tell: |stage| run(stage).boxed(),
};

/// The number of shoppers, and the number of purchases that each makes after the first.
const SESSIONS: u64 = 3;
const BASKETS: u64 = 8;

async fn run(stage: &Stage) -> Result<Story, LabError> {
    stage
        .event(
            "deploy",
            "partner-fit checkout 5.0: the session id is used as the key",
            "partner-fit",
        )
        .await?;
    let mut paid = Vec::new();
    for session in 0..SESSIONS {
        let first = Part::new(
            stage,
            session * (BASKETS + 1),
            Shop::Partner,
            Truth::Charged,
        );
        stage.expect(0, &first, 201).await?;
        for basket in 1..=BASKETS {
            let mut next = Part::new(
                stage,
                session * (BASKETS + 1) + basket,
                Shop::Partner,
                Truth::Absent,
            );
            next.purchase.key.clone_from(&first.purchase.key);
            stage.expect(1, &next, 422).await?;
        }
        paid.push(first.record());
    }
    Ok(Story { records: paid })
}
