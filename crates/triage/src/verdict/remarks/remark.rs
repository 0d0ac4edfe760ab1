//! One thing that a ticket has to say or ask for, besides its verdict.

use crate::verdict::{Confidence, LooseEnd};
use payments::next_step::NextStep;

/// A sentence, a need, a limit on the confidence, or several of these. A remark never changes the verdict.
#[derive(Debug, Clone)]
pub(crate) struct Remark {
    pub place: Place,
    /// The sentences, which may be empty.
    pub text: String,
    pub need: Option<NextStep>,
    pub confidence: Confidence,
    /// What the need and the limit are about, if they cast no doubt on the charges.
    pub loose_end: Option<LooseEnd>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Place {
    /// The remark decides what has to happen, so it is read first.
    Lead,
    /// The remark describes the purchase's rows and charges.
    Rows,
    Detail,
}

impl Remark {
    pub(crate) fn at(place: Place, text: impl Into<String>) -> Self {
        Self {
            place,
            text: text.into(),
            need: None,
            confidence: Confidence::High,
            loose_end: None,
        }
    }

    pub(crate) fn lead(text: impl Into<String>) -> Self {
        Self::at(Place::Lead, text)
    }

    pub(crate) fn detail(text: impl Into<String>) -> Self {
        Self::at(Place::Detail, text)
    }

    pub(crate) fn silent() -> Self {
        Self::detail("")
    }

    pub(crate) fn needs(self, need: impl Into<Option<NextStep>>) -> Self {
        Self {
            need: need.into(),
            ..self
        }
    }

    pub(crate) fn at_most(self, confidence: Confidence) -> Self {
        Self { confidence, ..self }
    }

    /// Limits the confidence to medium.
    pub(crate) fn unsure(self) -> Self {
        self.at_most(Confidence::Medium)
    }

    /// Whether the remark asks for something or limits the confidence.
    pub(crate) fn is_open(&self) -> bool {
        self.need.is_some() || self.confidence != Confidence::High
    }

    pub(crate) fn only_about(self, loose_end: impl Into<Option<LooseEnd>>) -> Self {
        Self {
            loose_end: loose_end.into(),
            ..self
        }
    }
}

/// Turns a clause into a sentence.
pub(crate) fn sentence(clause: &str) -> String {
    let mut letters = clause.chars();
    let first = letters.next().into_iter().flat_map(char::to_uppercase);
    first.chain(letters).chain(['.']).collect()
}
