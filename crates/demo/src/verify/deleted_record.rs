//! A clean-up job runs while a record is stuck.

use std::time::Duration;

use futures_util::FutureExt;

use super::client_response::charges;
use super::{Observations, Row, Side, TestRun};
use crate::LabError;
use crate::service::{Job, ServiceBehaviour, StallPoint};

pub(super) static ROW: Row = Row {
    name: "stuck record deleted, client retries",
    what: "A pod dies after the charge. The cleanup job for stuck keys runs, and then the client \
     retries.",
    provider_timeout: Duration::from_mins(1),
    naive: Some(Side {
        conduct: ServiceBehaviour::NAIVE_WITH_CRON,
        expected: &["record gone", "retry 200", "2 charges"],
    }),
    // In the correct service, the job runs but deletes nothing.
    correct: Some(Side {
        conduct: ServiceBehaviour::CORRECT,
        expected: &[
            "record processing",
            "retry 201",
            "the same charge",
            "1 charge",
        ],
    }),
    script: |stand| script(stand).boxed(),
};

async fn script(stand: &mut TestRun) -> Result<Observations, LabError> {
    stand.dies_at(StallPoint::BeforeSaving).await?;
    stand.an_hour_passes().await?;
    stand.service().jobs().run(Job::Cron).await?;
    let mut seen = vec![stand.record().await?];
    let retry = stand.pay(0).await;
    seen.push(format!("retry {retry}"));
    let many = stand.desk().charges_for_order(stand.order());
    if many == 1 {
        seen.extend(stand.same_charge(&retry));
    }
    seen.push(charges(many));
    Ok(Observations(seen))
}
