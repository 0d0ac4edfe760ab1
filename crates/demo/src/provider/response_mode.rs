//! Settings for the provider's behaviour, for all requests or for single orders.

use std::collections::HashMap;
use std::time::Duration;

use super::ProviderControl;
use super::charge::ChargeStatus;
use super::notice::WebhookDeliveryMode;

/// Whether a simulated endpoint serves requests, rejects them or lets them time out.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum EndpointAvailability {
    #[default]
    Up,
    /// The request is not processed, and gets a 503 at once.
    Unavailable,
    /// The request is not processed, and times out.
    NoResponse,
}

/// The provider's default behaviour for all requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DefaultProviderBehaviour {
    /// The time that it takes to create a charge.
    pub latency: Duration,
    pub charging: EndpointAvailability,
    /// The availability of the provider's endpoints for charge lookups and settlement reports.
    pub reading: EndpointAvailability,
    pub notice: WebhookDeliveryMode,
}

impl Default for DefaultProviderBehaviour {
    fn default() -> Self {
        Self {
            latency: Duration::from_millis(40),
            charging: EndpointAvailability::Up,
            reading: EndpointAvailability::Up,
            notice: WebhookDeliveryMode::Prompt,
        }
    }
}

/// Whether the response to a charge request reaches the caller.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum ChargeResponseDelivery {
    #[default]
    Sent,
    /// The charge is created, but no response is sent.
    Lost,
    /// There is neither a charge nor a response, as if the request had been lost.
    NeverArrived,
}

/// How the demo's provider treats the charges of one order: their status, latency, response and webhooks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MockChargeBehaviour {
    /// The resulting status of the charge.
    pub status: ChargeStatus,
    /// The failure code of a declined charge.
    pub failure_code: Option<&'static str>,
    /// The time that it takes to create the charge, or `None` for the default.
    pub latency: Option<Duration>,
    /// Whether the response reaches the caller.
    pub answer: ChargeResponseDelivery,
    /// How the charge's webhooks are delivered, or `None` for the default.
    pub notice: Option<WebhookDeliveryMode>,
}

impl Default for MockChargeBehaviour {
    fn default() -> Self {
        Self {
            status: ChargeStatus::Succeeded,
            failure_code: None,
            latency: None,
            answer: ChargeResponseDelivery::Sent,
            notice: None,
        }
    }
}

impl MockChargeBehaviour {
    /// Makes the order's charges end in a final decline with the given failure code.
    pub fn declined(failure_code: &'static str) -> Self {
        Self {
            status: ChargeStatus::Failed,
            failure_code: Some(failure_code),
            ..Self::default()
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct ProviderBehaviourSettings {
    mood: DefaultProviderBehaviour,
    fates: HashMap<String, MockChargeBehaviour>,
}

impl ProviderControl {
    /// Sets the provider's default behaviour for later requests.
    pub fn set_default_behaviour(&self, mood: DefaultProviderBehaviour) {
        self.0.moods.with_lock(|moods| moods.mood = mood);
    }

    pub(super) fn default_behaviour(&self) -> DefaultProviderBehaviour {
        self.0.moods.with_lock(|moods| moods.mood)
    }

    /// Sets how the provider treats the charges of one order.
    pub fn set_mock_charge_behaviour(&self, order: &str, fate: MockChargeBehaviour) {
        self.0
            .moods
            .with_lock(|moods| moods.fates.insert(order.to_owned(), fate));
    }

    pub(super) fn charge_behaviour_for_order(&self, order: &str) -> MockChargeBehaviour {
        self.0
            .moods
            .with_lock(|moods| moods.fates.get(order).cloned())
            .unwrap_or_default()
    }
}
