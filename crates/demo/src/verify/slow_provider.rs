//! The provider responds later than the service's timeout.

use std::time::Duration;

use futures_util::FutureExt;

use super::client_response::{charges, in_turn};
use super::{Observations, Row, Side, TestRun};
use crate::LabError;
use crate::service::ServiceBehaviour;

pub(super) static ROW: Row = Row {
    name: "provider slower than the timeout",
    what: "The service times out, but the provider still charges. The client retries after the \
     lease expires.",
    provider_timeout: Duration::from_secs(1),
    naive: Some(Side {
        conduct: ServiceBehaviour::NAIVE,
        expected: &[
            "500, then 200 with an empty body",
            "record processing",
            "1 charge",
        ],
    }),
    correct: Some(Side {
        conduct: ServiceBehaviour::CORRECT,
        expected: &[
            "503, then 201",
            "the same charge",
            "record done",
            "1 charge",
        ],
    }),
    script: |stand| script(stand).boxed(),
};

async fn script(stand: &mut TestRun) -> Result<Observations, LabError> {
    stand.desk().hold(stand.order());
    let first = stand.pay(0).await;
    // The call must reach the provider, or this would test another case.
    stand.held(1).await?;
    stand.let_go().await?;
    stand.an_hour_passes().await?;
    let retry = stand.pay(1).await;
    let mut seen = vec![in_turn(&[first.to_string(), retry.to_string()])];
    seen.extend(stand.same_charge(&retry));
    seen.push(stand.record().await?);
    seen.push(charges(stand.desk().charges_for_order(stand.order())));
    Ok(Observations(seen))
}
