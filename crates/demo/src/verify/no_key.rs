//! No key at all: two attempts, two charges.

use std::time::Duration;

use futures_util::FutureExt;

use super::client_response::{charges, in_turn};
use super::test_run::Keyed;
use super::{ClientResponse, Observations, Row, Side, TestRun};
use crate::LabError;
use crate::service::{Flaw, ServiceBehaviour};

pub(super) static ROW: Row = Row {
    name: "no key at all",
    what: "The client times out after 500 ms because the provider is slower, and then retries once.",
    provider_timeout: Duration::from_mins(1),
    naive: Some(Side {
        conduct: ServiceBehaviour(&[Flaw::NoKey]),
        expected: &["timeout, then timeout", "2 charges"],
    }),
    correct: None,
    script: |stand| script(stand).boxed(),
};

const PATIENCE: Duration = Duration::from_millis(500);

async fn script(stand: &mut TestRun) -> Result<Observations, LabError> {
    stand.desk().hold(stand.order());
    let first = impatient(stand, 0, 1).await?;
    let retry = impatient(stand, 1, 2).await?;
    // The provider was only slower than the client's timeout, so both charges succeed now.
    stand.let_go().await?;
    stand.settled(2).await;
    let many = stand.desk().charges_for_order(stand.order());
    Ok(Observations(vec![
        in_turn(&[first.to_string(), retry.to_string()]),
        charges(many),
    ]))
}

/// Sends a request and gives up after the client's timeout, but not before the call has reached the
/// provider. Otherwise the call might never be sent.
async fn impatient(stand: &TestRun, pod: usize, calls: usize) -> Result<ClientResponse, LabError> {
    let leave = async {
        tokio::time::sleep(PATIENCE).await;
        stand.held(calls).await
    };
    tokio::select! {
        response = stand.ask(pod, Keyed::No, 100) => Ok(response),
        left = leave => left.map(|()| ClientResponse::GaveUp),
    }
}
