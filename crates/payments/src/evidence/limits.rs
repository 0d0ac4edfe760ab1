//! The limits of a provider's lookups that no later lookup will overcome, so that waiting cannot help.

use super::{AbsenceCertainty, Evidence, LookupOutcome, LookupSubject, LookupTraceEntry};

impl LookupTraceEntry {
    /// Notes that no request could be made about the payment.
    pub fn nothing_to_ask(why: impl Into<String>) -> Self {
        Self {
            asked: LookupSubject::NothingToAsk,
            answered: why.into(),
            ..Self::default()
        }
    }

    /// Notes why the adapter's lookups can never show that they have missed no charge.
    pub fn never_complete(why: impl Into<String>) -> Self {
        Self {
            asked: LookupSubject::NeverComplete,
            answered: why.into(),
            ..Self::default()
        }
    }
}

impl Evidence {
    /// Whether no request was made, because the provider can be asked by none of the ids that our rows have.
    pub fn had_nothing_to_ask(&self) -> bool {
        matches!(self.outcome, LookupOutcome::Unreachable { .. })
            && self.note(&LookupSubject::NothingToAsk).is_some()
    }

    /// Counts the steps of the lookup without the notes of this module, which stand for no request.
    pub fn request_count(&self) -> usize {
        let is_note = |step: &&LookupTraceEntry| {
            matches!(
                step.asked,
                LookupSubject::NothingToAsk | LookupSubject::NeverComplete
            )
        };
        self.steps.iter().filter(|step| !is_note(step)).count()
    }

    /// Whether the provider was asked and gave no usable response.
    pub fn is_unanswered(&self) -> bool {
        matches!(self.outcome, LookupOutcome::Unreachable { .. }) && !self.had_nothing_to_ask()
    }

    /// Says why this lookup may have missed a charge, if every later one may as well.
    pub fn why_never_complete(&self) -> Option<&str> {
        match self.outcome {
            LookupOutcome::Found {
                others: AbsenceCertainty::MayHaveMissed,
                ..
            }
            | LookupOutcome::NotFound {
                absence: AbsenceCertainty::MayHaveMissed,
                ..
            } => self.note(&LookupSubject::NeverComplete),
            LookupOutcome::Found { .. }
            | LookupOutcome::NotFound { .. }
            | LookupOutcome::Unreachable { .. } => None,
        }
    }

    /// Returns the result as screens show it.
    pub fn label(&self) -> &'static str {
        if self.had_nothing_to_ask() {
            return "PROVIDER CANNOT BE ASKED";
        }
        self.outcome.as_str()
    }

    fn note(&self, subject: &LookupSubject) -> Option<&str> {
        let step = self.steps.iter().find(|step| step.asked == *subject)?;
        Some(&step.answered)
    }
}
