//! The provider's webhooks.
//!
//! They are signed and delivered at least once, in any order. An event keeps its id across
//! deliveries.

use std::time::Duration;

use reqwest::header::CONTENT_TYPE;
use serde_json::json;

use super::ProviderControl;
use super::access::push_bounded;
use super::charge::{Charge, ChargeStatus};
use crate::{clock, sign};

/// The number of attempts to deliver a webhook before the provider gives up, and the delay before the first retry.
const MAX_DELIVERY_ATTEMPTS: usize = 6;
const INITIAL_RETRY_DELAY: Duration = Duration::from_millis(100);
/// How long the provider waits for the answer to a webhook.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum number of stored events, and of stored deliveries.
const MAX_STORED_WEBHOOKS: usize = 20_000;

/// The delay before a webhook is sent. It lets the service store the API response first.
const WEBHOOK_SEND_DELAY: Duration = Duration::from_millis(250);

/// How a webhook is delivered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum WebhookDeliveryMode {
    /// The webhook is delivered normally, after only a short delay.
    #[default]
    Prompt,
    /// The webhook is sent after the given delay.
    Late(Duration),
    /// The webhook is sent twice.
    Twice,
    Lost,
    /// The webhook is withheld until [`ProviderControl::send_withheld_webhooks`] is called.
    Kept,
}

/// The order in which withheld webhooks are sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WebhookSendOrder {
    AsHappened,
    Backwards,
}

/// One attempt to deliver a webhook, as the provider saw it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebhookDeliveryAttempt {
    /// The id of the order that the charge pays.
    pub order: String,
    /// The HTTP status of the response to the webhook, or `None` if there was no response.
    pub answer: Option<u16>,
}

/// A webhook event that reports a change of a charge.
#[derive(Debug, Clone)]
struct ChargeWebhookEvent {
    order: String,
    body: String,
}

/// The webhook subscribers, events and delivery attempts.
#[derive(Debug, Default)]
pub(super) struct WebhookState {
    targets: Vec<String>,
    events: Vec<ChargeWebhookEvent>,
    kept: Vec<ChargeWebhookEvent>,
    deliveries: Vec<WebhookDeliveryAttempt>,
}

impl ProviderControl {
    /// Sets the webhook URLs. A failed delivery is retried at the next URL.
    pub fn set_webhook_urls(&self, targets: Vec<String>) {
        self.0
            .notices
            .with_lock(|notices| notices.targets = targets);
    }

    /// Sends a webhook with the current state of a charge. Without a subscriber, the event is
    /// discarded.
    pub(super) fn emit_charge_webhook(&self, charge: &Charge) {
        let order = &charge.order_id;
        let Some(nth) = self.0.notices.with_lock(|notices| {
            let nth = notices
                .events
                .iter()
                .filter(|event| event.order == *order)
                .count();
            (!notices.targets.is_empty()).then_some(nth)
        }) else {
            return;
        };
        let id = self
            .0
            .ledger
            .with_lock(|ledger| ledger.deterministic_id(&charge.id, nth));
        let event = ChargeWebhookEvent {
            order: order.clone(),
            body: build_webhook_body(&format!("evt_{id}"), charge),
        };
        self.0.notices.with_lock(|notices| {
            push_bounded(&mut notices.events, event.clone(), MAX_STORED_WEBHOOKS);
        });
        match self
            .charge_behaviour_for_order(order)
            .notice
            .unwrap_or(self.default_behaviour().notice)
        {
            WebhookDeliveryMode::Prompt => self.schedule_webhook(event, WEBHOOK_SEND_DELAY),
            WebhookDeliveryMode::Late(after) => self.schedule_webhook(event, after),
            WebhookDeliveryMode::Twice => {
                self.schedule_webhook(event.clone(), WEBHOOK_SEND_DELAY);
                self.schedule_webhook(event, WEBHOOK_SEND_DELAY);
            }
            WebhookDeliveryMode::Lost => {}
            WebhookDeliveryMode::Kept => {
                self.0.notices.with_lock(|notices| notices.kept.push(event));
            }
        }
    }

    /// Sends the webhooks of an order that were withheld with [`WebhookDeliveryMode::Kept`], and returns their number.
    pub fn send_withheld_webhooks(&self, order: &str, sequence: WebhookSendOrder) -> usize {
        let mut events: Vec<ChargeWebhookEvent> = self.0.notices.with_lock(|notices| {
            notices
                .kept
                .extract_if(.., |event| event.order == order)
                .collect()
        });
        if sequence == WebhookSendOrder::Backwards {
            events.reverse();
        }
        self.send_webhooks_now(events)
    }

    /// Sends every webhook of an order again, including lost ones, and returns their number.
    pub fn resend_webhooks(&self, order: &str) -> usize {
        let of_order = |event: &&ChargeWebhookEvent| event.order == order;
        self.send_webhooks_now(
            self.0
                .notices
                .with_lock(|notices| notices.events.iter().filter(of_order).cloned().collect()),
        )
    }

    /// Returns every webhook delivery attempt so far, with the HTTP status code of its response.
    pub fn webhook_deliveries(&self) -> Vec<WebhookDeliveryAttempt> {
        self.0
            .notices
            .with_lock(|notices| notices.deliveries.clone())
    }

    fn send_webhooks_now(&self, events: Vec<ChargeWebhookEvent>) -> usize {
        let sent = events.len();
        for event in events {
            self.schedule_webhook(event, Duration::ZERO);
        }
        sent
    }

    fn schedule_webhook(&self, event: ChargeWebhookEvent, after: Duration) {
        let desk = self.clone();
        tokio::spawn(async move {
            tokio::time::sleep(after).await;
            desk.deliver_webhook(&event).await;
        });
    }

    async fn deliver_webhook(&self, event: &ChargeWebhookEvent) {
        let mut pause = INITIAL_RETRY_DELAY;
        for nth in 0..MAX_DELIVERY_ATTEMPTS {
            let targets = self.0.notices.with_lock(|notices| notices.targets.clone());
            let Some(target) = targets.iter().cycle().nth(nth) else {
                return;
            };
            // Sign each attempt separately, so that a retry is not rejected as too old.
            let signature = sign::webhook_signature_header(
                sign::WEBHOOK_SECRET,
                clock::now().timestamp(),
                event.body.as_bytes(),
            );
            let request = self
                .0
                .client
                .post(target)
                .header(CONTENT_TYPE, "application/json");
            let request = request
                .header(sign::SIGNATURE_HEADER, signature)
                .timeout(DELIVERY_TIMEOUT)
                .body(event.body.clone());
            let answer = request.send().await.ok().map(|answer| answer.status());
            let delivery = WebhookDeliveryAttempt {
                order: event.order.clone(),
                answer: answer.map(|status| status.as_u16()),
            };
            self.0.notices.with_lock(|notices| {
                push_bounded(&mut notices.deliveries, delivery, MAX_STORED_WEBHOOKS);
            });
            if answer.is_some_and(|status| status.is_success()) {
                return;
            }
            tokio::time::sleep(pause).await;
            pause *= 2;
        }
    }
}

/// Builds the webhook body for the current state of `charge`.
fn build_webhook_body(id: &str, charge: &Charge) -> String {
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
