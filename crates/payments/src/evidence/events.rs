//! The provider's events that announce a charge, and the endpoint to which they can be sent again.

use serde::{Deserialize, Serialize};

use crate::ids::{ProviderAccount, ProviderRef};
use crate::refusal::StepRefusal;
use crate::time::{Instant, Seconds};

/// Stripe retries a failed delivery for this long. A resend does not stop that.
pub const STRIPE_RETRIES_FOR: Seconds = Seconds(3 * 86_400);

/// Stripe lists an event, and its CLI resends it, for this long.
pub const STRIPE_KEEPS_EVENTS_FOR: Seconds = Seconds(30 * 86_400);

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookEvent {
    pub id: String,
    /// The provider's type of the event, such as `charge.succeeded`.
    pub kind: String,
    /// It is read only at Stripe, whose time limits are known.
    pub created_at: Option<Instant>,
    pub delivery: Delivery,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Delivery {
    Delivered,
    /// At least one endpoint of the account has not accepted the event. The provider does not say which.
    Undelivered,
}

/// What a lookup has found out about the webhooks of one charge.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChargeEvents {
    /// The type and the id of the event that the application most likely listens to.
    pub kind: String,
    pub id: EventSearch,
    /// The provider adapter's instructions on how to resend a webhook event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub how: Option<String>,
    /// The events to send, oldest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub events: Vec<WebhookEvent>,
    /// It is read only for `[finish] resend`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub route: Option<ResendRoute>,
    /// What keeps the state of these events from showing whether the application has got them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub doubt: Option<DeliveryDoubt>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DeliveryDoubt {
    /// The events of recorded payments are undelivered too, so the endpoint that fails may be a platform's or an app's.
    OtherEndpoint,
    /// A destination takes thin events, whose deliveries Stripe does not show.
    ThinEvents,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EventSearch {
    Found(String),
    /// The webhook event was not among the events that were read from the provider.
    NotListed,
    /// The API key is not permitted to read the provider's events.
    Forbidden,
    /// The provider's events were not read, for a reason other than missing permission.
    NotKnown,
}

impl WebhookEvent {
    /// Returns the end of Stripe's own retries, which may have passed.
    pub fn retried_until(&self) -> Option<Instant> {
        match self.delivery {
            Delivery::Delivered => None,
            Delivery::Undelivered => Some(STRIPE_RETRIES_FOR.after(self.created_at?)),
        }
    }
}

/// Formats the end of Stripe's retries. It is at most three days away, so the weekday names it.
pub fn format_retry_end(until: Instant) -> String {
    until.format("%A %H:%MZ").to_string()
}

impl ChargeEvents {
    pub(crate) fn not_searched(kind: &str) -> Self {
        Self {
            kind: kind.to_owned(),
            id: EventSearch::NotKnown,
            how: None,
            events: Vec::new(),
            route: None,
            doubt: None,
        }
    }

    pub fn likeliest_id(&self) -> Option<&str> {
        match &self.id {
            EventSearch::Found(id) => Some(id),
            EventSearch::NotListed | EventSearch::Forbidden | EventSearch::NotKnown => None,
        }
    }

    pub fn is_undelivered(&self) -> bool {
        self.events
            .iter()
            .any(|event| event.delivery == Delivery::Undelivered)
    }

    pub fn is_missed_by_application(&self) -> bool {
        self.is_undelivered() && self.doubt != Some(DeliveryDoubt::OtherEndpoint)
    }

    pub fn may_still_be_delivered(&self) -> bool {
        self.is_undelivered() || self.doubt == Some(DeliveryDoubt::ThinEvents)
    }

    /// Returns the ids of the events to send again. Without a known endpoint, delivered events may be of types that the
    /// application does not take, so only the likeliest of those is named.
    pub fn ids_to_send(&self) -> Vec<&str> {
        if self.is_undelivered() || self.route.is_some() {
            return self.events.iter().map(|event| event.id.as_str()).collect();
        }
        Vec::from_iter(self.likeliest_id())
    }

    pub fn undelivered_ids(&self) -> Vec<&str> {
        let undelivered = self
            .events
            .iter()
            .filter(|event| event.delivery == Delivery::Undelivered);
        undelivered.map(|event| event.id.as_str()).collect()
    }

    /// Returns the time until which Stripe may still deliver one of the events by itself.
    pub fn may_arrive_until(&self, now: Instant) -> Option<Instant> {
        let until = self
            .events
            .iter()
            .filter_map(WebhookEvent::retried_until)
            .max()?;
        (until > now).then_some(until)
    }

    /// Returns a sentence about Stripe's own retry, if one can still come.
    pub fn describe_late_retry(&self, now: Instant) -> Option<String> {
        if !self.is_undelivered() && self.doubt == Some(DeliveryDoubt::ThinEvents) {
            return Some(
                "Stripe does not show whether its thin event is still on its way.".to_owned(),
            );
        }
        let until = format_retry_end(self.may_arrive_until(now)?);
        let ids = self.undelivered_ids().join(" and ");
        Some(format!(
            "Stripe has not delivered {ids}, and may retry until {until}."
        ))
    }

    /// Returns the text that names the events to resend and says how. The caller puts the verb "send" before it.
    pub(crate) fn resend_instructions(&self, charge: &ProviderRef) -> String {
        let kind = &self.kind;
        let unnamed = format!("the {kind} event of {charge} again.");
        let text = match &self.id {
            EventSearch::Found(_) if self.ids_to_send().len() > 1 => {
                let names: Vec<String> = self
                    .events
                    .iter()
                    .map(|event| format!("{} ({})", event.id, event.kind))
                    .collect();
                format!("events {} again.", names.join(" and then "))
            }
            EventSearch::Found(id) => format!("event {id} ({kind}) again."),
            EventSearch::NotListed => {
                format!("{unnamed} Its id was not found; the event may be too old.")
            }
            EventSearch::Forbidden => format!(
                "{unnamed} To see the event's id, give the API key permission to read events."
            ),
            EventSearch::NotKnown => unnamed,
        };
        match &self.how {
            Some(how) => format!("{text} {how}"),
            None => text,
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct WebhookEndpoint {
    pub id: String,
    /// The address without its query and credentials, which may hold a secret.
    pub url: String,
    pub is_enabled: bool,
    /// The types that it subscribes to, of those that announce a success.
    pub success_types: Vec<String>,
    /// The types that it subscribes to, of those that may lead up to a success.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub earlier_types: Vec<String>,
}

/// Whether the endpoint of `[finish] resend` can be sent an event.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EndpointState {
    Ready,
    Disabled,
    NotSubscribed,
    Missing,
    Forbidden,
    NotKnown,
}

impl EndpointState {
    /// Returns what keeps events from reaching the endpoint `id`, and the way on.
    pub fn obstacle(self, id: &str) -> Option<StepRefusal> {
        Some(match self {
            Self::Ready => return None,
            Self::Disabled => StepRefusal::new(
                format!("The webhook endpoint {id} is disabled."),
                "Repair it, and enable it in Stripe's Dashboard.",
            ),
            Self::NotSubscribed => StepRefusal::new(
                format!(
                    "The webhook endpoint {id} takes no event that announces a successful payment."
                ),
                "Check its events in Stripe's Dashboard, and `resend` and `event` in [finish].",
            ),
            Self::Missing => StepRefusal::new(
                format!("Stripe has no webhook endpoint {id} in this account and mode."),
                "Correct `resend` in [finish].",
            ),
            Self::Forbidden => StepRefusal::new(
                "The API key may not read webhook endpoints.",
                "Give it that permission in Stripe's Dashboard.",
            ),
            Self::NotKnown => StepRefusal::new(
                format!("Stripe gave no usable response about the webhook endpoint {id}."),
                "Try again.",
            ),
        })
    }
}

/// Where the events of one charge would be sent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResendRoute {
    pub endpoint: EndpointState,
    /// The connected account that has the events.
    pub account: Option<ProviderAccount>,
    /// The provider's address, if that is a mock on this machine.
    pub api_base: Option<String>,
}
