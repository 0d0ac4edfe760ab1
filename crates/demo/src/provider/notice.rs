//! The provider's webhooks.
//!
//! They are signed and delivered at least once, in any order. An event keeps its id across
//! deliveries.

use std::time::Duration;

use reqwest::header::CONTENT_TYPE;
use serde_json::json;

use super::ProviderControl;
use super::access::push;
use super::charge::{Charge, ChargeStatus};
use crate::{clock, sign};

/// How often a delivery is tried before the provider gives up, and how long the first pause is.
const TRIES: usize = 6;
const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// How long the provider waits for the answer to a webhook.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum number of stored events, and of stored deliveries.
const KEPT: usize = 20_000;

/// The delay before a webhook is sent. It lets the service store the API response first.
const SOON: Duration = Duration::from_millis(250);

/// How a webhook is delivered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Notice {
    /// Sent a moment later.
    #[default]
    Prompt,
    /// Sent this much later.
    Late(Duration),
    /// Sent, and sent again.
    Twice,
    Lost,
    /// Kept until [`ProviderControl::send_kept`].
    Kept,
}

/// The order in which withheld webhooks are sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Sequence {
    AsHappened,
    Backwards,
}

/// One try to deliver a webhook, as the provider saw it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Delivery {
    /// The id of the order that the charge pays.
    pub order: String,
    /// The HTTP status it was answered with; `None` when there was no answer.
    pub answer: Option<u16>,
}

/// Something that happened to a charge.
#[derive(Debug, Clone)]
struct Event {
    order: String,
    body: String,
}

/// The webhook subscribers, events and delivery attempts.
#[derive(Debug, Default)]
pub(super) struct Notices {
    targets: Vec<String>,
    events: Vec<Event>,
    kept: Vec<Event>,
    deliveries: Vec<Delivery>,
}

impl ProviderControl {
    /// Sets the webhook URLs. A failed delivery is retried at the next URL.
    pub fn subscribe(&self, targets: Vec<String>) {
        self.0.notices.with(|notices| notices.targets = targets);
    }

    /// Sends a webhook with the current state of a charge. Without a subscriber, the event is
    /// discarded.
    pub(super) fn announce(&self, charge: &Charge) {
        let order = &charge.order_id;
        let Some(nth) = self.0.notices.with(|notices| {
            let nth = notices
                .events
                .iter()
                .filter(|event| event.order == *order)
                .count();
            (!notices.targets.is_empty()).then_some(nth)
        }) else {
            return;
        };
        let id = self.0.ledger.with(|ledger| ledger.letters(&charge.id, nth));
        let event = Event {
            order: order.clone(),
            body: body(&format!("evt_{id}"), charge),
        };
        self.0
            .notices
            .with(|notices| push(&mut notices.events, event.clone(), KEPT));
        match self.fate(order).notice.unwrap_or(self.mood().notice) {
            Notice::Prompt => self.send(event, SOON),
            Notice::Late(after) => self.send(event, after),
            Notice::Twice => {
                self.send(event.clone(), SOON);
                self.send(event, SOON);
            }
            Notice::Lost => {}
            Notice::Kept => self.0.notices.with(|notices| notices.kept.push(event)),
        }
    }

    /// Sends the webhooks of an order that were [`Notice::Kept`], and returns their number.
    pub fn send_kept(&self, order: &str, sequence: Sequence) -> usize {
        let mut events: Vec<Event> = self.0.notices.with(|notices| {
            notices
                .kept
                .extract_if(.., |event| event.order == order)
                .collect()
        });
        if sequence == Sequence::Backwards {
            events.reverse();
        }
        self.send_all(events)
    }

    /// Sends every webhook of an order again, including lost ones, and returns their number.
    pub fn resend(&self, order: &str) -> usize {
        let of_order = |event: &&Event| event.order == order;
        self.send_all(
            self.0
                .notices
                .with(|notices| notices.events.iter().filter(of_order).cloned().collect()),
        )
    }

    /// Every delivery of a webhook so far, and how it was answered.
    pub fn deliveries(&self) -> Vec<Delivery> {
        self.0.notices.with(|notices| notices.deliveries.clone())
    }

    fn send_all(&self, events: Vec<Event>) -> usize {
        let sent = events.len();
        for event in events {
            self.send(event, Duration::ZERO);
        }
        sent
    }

    fn send(&self, event: Event, after: Duration) {
        let desk = self.clone();
        tokio::spawn(async move {
            tokio::time::sleep(after).await;
            desk.deliver(&event).await;
        });
    }

    async fn deliver(&self, event: &Event) {
        let mut pause = FIRST_PAUSE;
        for nth in 0..TRIES {
            let targets = self.0.notices.with(|notices| notices.targets.clone());
            let Some(target) = targets.iter().cycle().nth(nth) else {
                return;
            };
            // Sign each attempt separately, so that a retry is not rejected as too old.
            let signature = sign::sign(
                sign::SECRET,
                clock::now().timestamp(),
                event.body.as_bytes(),
            );
            let request = self
                .0
                .client
                .post(target)
                .header(CONTENT_TYPE, "application/json");
            let request = request
                .header(sign::HEADER, signature)
                .timeout(DELIVERY_TIMEOUT)
                .body(event.body.clone());
            let answer = request.send().await.ok().map(|answer| answer.status());
            let delivery = Delivery {
                order: event.order.clone(),
                answer: answer.map(|status| status.as_u16()),
            };
            self.0
                .notices
                .with(|notices| push(&mut notices.deliveries, delivery, KEPT));
            if answer.is_some_and(|status| status.is_success()) {
                return;
            }
            tokio::time::sleep(pause).await;
            pause *= 2;
        }
    }
}

/// Builds the webhook body for the current state of `charge`.
fn body(id: &str, charge: &Charge) -> String {
    let kind = match charge.status {
        _ if charge.refunded > 0 => "charge.refunded",
        ChargeStatus::Succeeded => "charge.succeeded",
        ChargeStatus::Failed => "charge.failed",
        ChargeStatus::Pending => "charge.pending",
        ChargeStatus::Authorised => "charge.authorised",
        ChargeStatus::Canceled => "charge.canceled",
    };
    json!({"id": id, "type": kind, "created": clock::now().timestamp(), "livemode": false, "data": {"object": charge}})
        .to_string()
}
