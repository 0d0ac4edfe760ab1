//! The reason why a step is not taken, and what to do instead.

use serde::{Deserialize, Serialize};

/// A refusal, with its reason and what to do instead. Nothing was sent.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
#[error("{why} {way_out}")]
pub struct StepRefusal {
    pub why: String,
    pub way_out: String,
    /// How the charge differs from the payment, if that is the reason. It is not stored.
    #[serde(skip)]
    pub mismatch: Option<ChargeMismatch>,
    /// Whether `way_out` itself says that nothing was sent or changed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub states_no_effect: bool,
    /// Whether a person's statement can end the payment. It is not stored.
    #[serde(skip)]
    pub asks_for_statement: bool,
}

/// A reason for refusing a charge that a mistake in the configuration can also cause.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ChargeMismatch {
    /// The amount or the currency differs from the payment's, or cannot be compared with it.
    Amount,
    /// The mode (test or live) differs from the environment's, or is not known.
    Mode,
}

impl StepRefusal {
    pub fn new(why: impl Into<String>, way_out: impl Into<String>) -> Self {
        Self {
            why: why.into(),
            way_out: way_out.into(),
            mismatch: None,
            states_no_effect: false,
            asks_for_statement: false,
        }
    }

    /// Refuses an action that the user may believe to be under way. The advice may be empty.
    pub fn unsent(why: impl Into<String>, advice: &str) -> Self {
        Self {
            states_no_effect: true,
            ..Self::new(why, format!("Nothing was sent. {advice}").trim_end())
        }
    }

    /// The same for a saved plan.
    pub fn unapplied(why: impl Into<String>, advice: &str) -> Self {
        Self {
            states_no_effect: true,
            ..Self::new(why, format!("Nothing was changed. {advice}"))
        }
    }

    pub(crate) fn asking_for_statement(self) -> Self {
        Self {
            asks_for_statement: true,
            ..self
        }
    }

    pub(crate) fn with_mismatch(self, mismatch: ChargeMismatch) -> Self {
        Self {
            mismatch: Some(mismatch),
            ..self
        }
    }
}
