//! Twenty requests with one key, all sent while the first is still being processed.

use std::time::Duration;

use futures_util::{FutureExt, StreamExt, stream::FuturesUnordered};

use super::client_response::{among, charges};
use super::{Observations, Row, Side, TestRun};
use crate::LabError;
use crate::service::ServiceBehaviour;

pub(super) static ROW: Row = Row {
    name: "20 concurrent, same key",
    what: "Ten requests arrive at once, and ten more while the first charge is still waiting at \
     the provider.",
    provider_timeout: Duration::from_mins(3),
    naive: Some(Side {
        conduct: ServiceBehaviour::NAIVE,
        expected: &["200, 200 with an empty body, 409", "1 charge"],
    }),
    correct: Some(Side {
        conduct: ServiceBehaviour::CORRECT,
        expected: &["201, 409", "1 charge"],
    }),
    script: |stand| script(stand).boxed(),
};

const HALF: usize = 10;

async fn script(stand: &mut TestRun) -> Result<Observations, LabError> {
    stand.desk().hold(stand.order());
    // In a service that checks before it claims, ten requests pass the check before any claims the
    // key. The correct service never reaches this barrier.
    stand.meetings().call(stand.order(), HALF);
    let mut waiting: FuturesUnordered<_> = (0..HALF)
        .map(|nth| tokio::spawn(stand.pay(nth % 2)))
        .collect();
    stand.held(1).await?;
    waiting.extend((0..HALF).map(|nth| tokio::spawn(stand.pay(nth % 2))));
    let mut responses = Vec::new();
    let everybody_else = async {
        while responses.len() < 2 * HALF - 1
            && let Some(Ok(answer)) = waiting.next().await
        {
            responses.push(answer);
        }
    };
    stand.until_alone(everybody_else).await;
    stand.let_go().await?;
    while let Some(Ok(answer)) = waiting.next().await {
        responses.push(answer);
    }
    let many = stand.desk().charges_for_order(stand.order());
    Ok(Observations(vec![among(&responses), charges(many)]))
}
