//! What the mapping and a payment's rows say about correcting it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::refusal::StepRefusal;
use crate::resume::Correction;

/// The setting `corrections` of `[finish]`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Corrections {
    #[default]
    Off,
    /// They are off, but `[finish]` writes failures, and one that rests on a stated `none` can be put right.
    OnlyOfStatements(Box<CorrectionTerms>),
    On(Box<CorrectionTerms>),
}

impl Corrections {
    pub const TURNED_OFF: &str =
        "Corrections are off. Set corrections = true in [finish], and run unstuck install --apply.";

    pub fn is_off(&self) -> bool {
        !matches!(self, Self::On(_))
    }

    pub fn terms(&self) -> Option<&CorrectionTerms> {
        match self {
            Self::Off => None,
            Self::OnlyOfStatements(terms) | Self::On(terms) => Some(terms),
        }
    }
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct CorrectionTerms {
    /// The corrections that `[finish]` cannot carry out completely, each with what it lacks.
    pub gaps: BTreeMap<Correction, StepRefusal>,
    /// The rows that `[finish.fail]` inserts and that the service may react to, such as `outbox (payment.failed)`.
    pub failure_events: Vec<String>,
}
