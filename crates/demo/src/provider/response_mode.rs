//! Settings for the provider's behaviour, for all requests or for single orders.

use std::collections::HashMap;
use std::time::Duration;

use super::ProviderControl;
use super::charge::ChargeStatus;
use super::notice::Notice;

/// Whether a kind of request gets through at all.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Reach {
    #[default]
    Up,
    /// The request is not processed, and gets a 503 at once.
    Unavailable,
    /// The request is not processed, and times out.
    NoResponse,
}

/// The provider's default behaviour for all requests.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ResponseMode {
    /// The time that it takes to create a charge.
    pub latency: Duration,
    pub charging: Reach,
    /// The availability of look-ups and reports.
    pub reading: Reach,
    pub notice: Notice,
}

impl Default for ResponseMode {
    fn default() -> Self {
        Self {
            latency: Duration::from_millis(40),
            charging: Reach::Up,
            reading: Reach::Up,
            notice: Notice::Prompt,
        }
    }
}

/// Whether the response to a charge request reaches the caller.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Answer {
    #[default]
    Sent,
    /// The charge is created, but no response is sent.
    Lost,
    /// There is neither a charge nor a response, as if the request had been lost.
    NeverArrived,
}

/// The scripted behaviour of the charges of one order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChargeScript {
    /// The resulting status of the charge.
    pub status: ChargeStatus,
    /// The failure code of a declined charge.
    pub failure_code: Option<&'static str>,
    /// The time that it takes to create the charge, or `None` for the default.
    pub latency: Option<Duration>,
    /// Whether the response reaches the caller.
    pub answer: Answer,
    /// How the charge's webhooks are delivered, or `None` for the default.
    pub notice: Option<Notice>,
}

impl Default for ChargeScript {
    fn default() -> Self {
        Self {
            status: ChargeStatus::Succeeded,
            failure_code: None,
            latency: None,
            answer: Answer::Sent,
            notice: None,
        }
    }
}

impl ChargeScript {
    /// Scripts a final decline with the given failure code.
    pub fn declined(failure_code: &'static str) -> Self {
        Self {
            status: ChargeStatus::Failed,
            failure_code: Some(failure_code),
            ..Self::default()
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct ResponseSettings {
    mood: ResponseMode,
    fates: HashMap<String, ChargeScript>,
}

impl ProviderControl {
    /// Sets the default behaviour for later requests.
    pub fn set_response_mode(&self, mood: ResponseMode) {
        self.0.moods.with(|moods| moods.mood = mood);
    }

    pub(super) fn mood(&self) -> ResponseMode {
        self.0.moods.with(|moods| moods.mood)
    }

    /// Decides what happens to the charges of one order.
    pub fn script_charge(&self, order: &str, fate: ChargeScript) {
        self.0
            .moods
            .with(|moods| moods.fates.insert(order.to_owned(), fate));
    }

    pub(super) fn fate(&self, order: &str) -> ChargeScript {
        self.0
            .moods
            .with(|moods| moods.fates.get(order).cloned())
            .unwrap_or_default()
    }
}
