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
    /// Answered 503 at once; nothing is done.
    Unavailable,
    /// Never answered; nothing is done.
    Silent,
}

/// How everything is answered.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ResponseMode {
    /// Between asking for a charge and having it.
    pub latency: Duration,
    pub charging: Reach,
    /// Look-ups and reports.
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

/// Whether the answer to a charge reaches who asked.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Answer {
    #[default]
    Sent,
    /// The charge is made, its answer never sent.
    Lost,
    /// Neither made nor answered: the request never really arrived.
    NeverArrived,
}

/// What is to become of the charges of one order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChargeScript {
    /// How the charge ends.
    pub status: ChargeStatus,
    /// Why, when it fails.
    pub failure_code: Option<&'static str>,
    /// Until it is made; the general latency when `None`.
    pub latency: Option<Duration>,
    /// Whether its answer arrives.
    pub answer: Answer,
    /// Its webhooks; as all are when `None`.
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
    /// A definite no with the provider's reason.
    pub fn declined(failure_code: &'static str) -> Self {
        Self {
            status: ChargeStatus::Failed,
            failure_code: Some(failure_code),
            ..Self::default()
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Moods {
    mood: ResponseMode,
    fates: HashMap<String, ChargeScript>,
}

impl ProviderControl {
    /// Changes how everything is answered from now on.
    pub fn set_mood(&self, mood: ResponseMode) {
        self.0.moods.with(|moods| moods.mood = mood);
    }

    pub(super) fn mood(&self) -> ResponseMode {
        self.0.moods.with(|moods| moods.mood)
    }

    /// Decides what happens to the charges of one order.
    pub fn destine(&self, order: &str, fate: ChargeScript) {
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
