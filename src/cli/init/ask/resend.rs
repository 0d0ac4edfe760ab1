//! The questions about the webhook handler.

use discover::Candidate;
use payments::application::{SecondDelivery, WebhookEndpoint};

use super::{Choice, PromptInputReader, Question};
use crate::cli::init::resend::{Deliveries, ResendChoice};
use crate::cli::out::Out;

const WHICH_CODE: &str = "Which code marks a payment as paid? If it is the webhook handler of one of these endpoints, a resume \
    sends it the missed event again, and your own code does the rest.";

const IS_IDEMPOTENT: &str = "Does that handler change nothing when it gets the same event a second time? Look at its code. \
    Stripe retries for three days even after a resend, so without a yes, a resume waits that long.";

const MAY_OVERLAP: &str = "Can that handler take several payments at the same time? It cannot if it reads a stock or a \
    balance and writes it back without a lock. Without a yes, a resume sends one event after the other.";

pub fn ask_for_webhook_handler(
    endpoints: &[WebhookEndpoint],
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Option<ResendChoice> {
    if endpoints.is_empty() {
        return None;
    }
    let candidates: Vec<_> = endpoints
        .iter()
        .map(|endpoint| Candidate::new(&endpoint.id, &endpoint.url))
        .collect();
    let question = Question {
        text: WHICH_CODE,
        candidates: &candidates,
        default: None,
    };
    let Choice::Answer(endpoint) = answers.choose(&question, |_| false, out)? else {
        return None;
    };
    let second_delivery = if is_confirmed(IS_IDEMPOTENT, answers, out) {
        SecondDelivery::ChangesNothing
    } else {
        SecondDelivery::MayRepeatWork
    };
    let deliveries = if is_confirmed(MAY_OVERLAP, answers, out) {
        Deliveries::Overlapping
    } else {
        Deliveries::OneAtATime
    };
    Some(ResendChoice {
        endpoint,
        second_delivery,
        deliveries,
    })
}

fn is_confirmed(question: &str, answers: &mut PromptInputReader<'_>, out: &mut Out<'_>) -> bool {
    let answer = answers.ask_choice(question, "no", &["yes", "y", "no", "n"], out);
    answer.is_some_and(|answer| answer.starts_with('y'))
}
