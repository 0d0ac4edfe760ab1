//! Two requests with one key, five milliseconds apart, at two pods.

use std::time::Duration;

use futures_util::{FutureExt, StreamExt, stream::FuturesUnordered};

use super::client_response::{among, charges};
use super::{Observations, Row, Side, TestRun};
use crate::LabError;
use crate::service::ServiceBehaviour;

pub(super) static ROW: Row = Row {
    name: "two pods, same key, 5 ms apart",
    what: "The provider delays the first request until the second request has received its \
     response.",
    provider_timeout: Duration::from_mins(3),
    naive: None,
    correct: Some(Side {
        conduct: ServiceBehaviour::CORRECT,
        expected: &["201, 409", "1 charge"],
    }),
    script: |stand| script(stand).boxed(),
};

async fn script(stand: &mut TestRun) -> Result<Observations, LabError> {
    stand.desk().hold(stand.order());
    let mut waiting = FuturesUnordered::new();
    waiting.push(tokio::spawn(stand.pay(0)));
    tokio::time::sleep(Duration::from_millis(5)).await;
    waiting.push(tokio::spawn(stand.pay(1)));
    stand.held(1).await?;
    let mut responses = Vec::new();
    if let Some(Some(Ok(loser))) = stand.until_alone(waiting.next()).await {
        responses.push(loser);
    }
    stand.let_go().await?;
    while let Some(Ok(answer)) = waiting.next().await {
        responses.push(answer);
    }
    Ok(Observations(vec![
        among(&responses),
        charges(stand.desk().charges_for_order(stand.order())),
    ]))
}
