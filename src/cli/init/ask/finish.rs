//! The questions about a webhook handler. No row can answer them, and none has a default that allows a write.

use discover::Candidate;
use discover::write::finish::{Deliveries, Handler};
use payments::evidence::WebhookEndpoint;
use payments::terms::SecondDelivery;

use super::PromptInputReader;
use crate::cli::out::Out;

const WHICH_CODE: &str = "Which code marks a payment as paid? If it is the webhook handler of one of these endpoints, a resume \
    sends it the missed event again, and your own code does the rest. With none of these, a resume writes the rows, or runs your SQL or command.";

const IS_IDEMPOTENT: &str = "Does that handler change nothing when it gets the same event a second time? Look at its code. \
    Stripe retries for three days even after a resend, so without a yes, a resume waits that long.";

const MAY_OVERLAP: &str = "Can that handler take several payments at the same time? It cannot if it reads a stock or a \
    balance and writes it back without a lock. Without a yes, a resume sends one event after the other.";

pub fn ask_for_handler(
    endpoints: &[WebhookEndpoint],
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Option<Handler> {
    if endpoints.is_empty() {
        return None;
    }
    let candidates: Vec<_> = endpoints
        .iter()
        .map(|endpoint| Candidate::new(&endpoint.id, &endpoint.url))
        .collect();
    let endpoint = answers.pick(WHICH_CODE, &candidates, |_| false, out)?;
    let second_delivery = if answers.agrees(IS_IDEMPOTENT, out) {
        SecondDelivery::ChangesNothing
    } else {
        SecondDelivery::MayRepeatWork
    };
    let deliveries = if answers.agrees(MAY_OVERLAP, out) {
        Deliveries::Overlapping
    } else {
        Deliveries::OneAtATime
    };
    Some(Handler {
        endpoint,
        second_delivery,
        deliveries,
    })
}
