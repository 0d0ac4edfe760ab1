//! A client reuses a key for a different amount.

use std::time::Duration;

use futures_util::FutureExt;

use super::client_response::{charges, in_turn};
use super::test_run::Keyed;
use super::{Observations, Row, Side, TestRun};
use crate::LabError;
use crate::service::ServiceBehaviour;

pub(super) static ROW: Row = Row {
    name: "same key, other payload",
    what: "The client sends a payment of 100, and then one of 250 with the same key.",
    provider_timeout: Duration::from_mins(1),
    naive: Some(Side {
        conduct: ServiceBehaviour::NAIVE,
        expected: &["200, then 200 with amount 100", "1 charge"],
    }),
    correct: Some(Side {
        conduct: ServiceBehaviour::CORRECT,
        expected: &["201, then 422", "1 charge"],
    }),
    script: |stand| script(stand).boxed(),
};

async fn script(stand: &mut TestRun) -> Result<Observations, LabError> {
    let first = stand.ask(0, Keyed::Yes, 100).await;
    let second = stand.ask(1, Keyed::Yes, 250).await;
    let many = stand.desk().charges_for_order(stand.order());
    Ok(Observations(vec![
        in_turn(&[first.to_string(), second.with_amount()]),
        charges(many),
    ]))
}
