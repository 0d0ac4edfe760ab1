//! Why resuming stays off, and the command that leads on.

use engine::rehearse::Rehearsal;
use monitor::store_error::StoreError;
use rehearsal::look_up::{RehearsalInconclusiveReason, RehearsalVerdict};

use crate::cli::init::draft::ConfigDraft;
use crate::cli::out::Failure;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Off {
    Postponed,
    NoProvider,
    /// The mapping lacks something, about which `init` asks.
    Undecided(&'static str),
    /// The database or the provider did not answer, so the rows may well prove everything.
    NotKnown(String),
    /// The rows cannot be used for this reason, so a person has to say how a payment is written.
    NotLearned(String),
    /// It has passed its rehearsal, and nobody has turned it on.
    NotChosen,
}

impl Off {
    /// Returns what rules out every way to finish a payment.
    pub(super) fn for_any_finish(draft: &ConfigDraft<'_>) -> Option<Self> {
        if draft.providers.is_empty() {
            return Some(Self::NoProvider);
        }
        if draft.comparison_failed {
            let why = "the mapping was not compared with the charges";
            return Some(Self::NotKnown(why.to_owned()));
        }
        if !draft.undecided.is_empty() {
            return Some(Self::Undecided("the mapping is undecided"));
        }
        let payments = draft.proposed_mapping().payments?;
        let paid = payments.field_mapping_for_role("succeeded");
        paid.is_none()
            .then_some(Self::Undecided("nothing shows which payments are paid"))
    }

    /// Returns why a sample proves nothing either way.
    pub(super) fn for_missing_answers(rehearsal: &Rehearsal) -> Option<Self> {
        if let Some(gap) = &rehearsal.history.timeout {
            return Some(Self::NotKnown(format!("the rehearsal lacks {gap}")));
        }
        if rehearsal.charges().iter().any(Option::is_some) {
            return None;
        }
        rehearsal.results.iter().find_map(|result| {
            let RehearsalVerdict::NotJudged(RehearsalInconclusiveReason::NotAsked, why) =
                &result.verdict
            else {
                return None;
            };
            let why = why.trim_end_matches('.');
            Some(Self::NotKnown(format!(
                "no payment could be looked up: {why}"
            )))
        })
    }

    /// A phrase that follows "because".
    pub fn reason(&self) -> String {
        match self {
            Self::Postponed => "you have not set it up yet".to_owned(),
            Self::NoProvider => "nothing can be looked up without a provider".to_owned(),
            Self::Undecided(why) => (*why).to_owned(),
            Self::NotKnown(why) | Self::NotLearned(why) => why.clone(),
            Self::NotChosen => "you have not turned it on".to_owned(),
        }
    }

    /// The command, and when or why to run it.
    pub fn way_on(&self) -> (&'static str, &'static str) {
        match self {
            Self::Postponed => ("unstuck init", "when you want to set up resuming"),
            Self::NoProvider => ("unstuck init", "after you uncomment the provider section"),
            Self::Undecided(_) => (
                "unstuck init",
                "in a terminal, where it asks what your rows do not show",
            ),
            Self::NotKnown(_) => ("unstuck init", "to try again"),
            Self::NotLearned(_) => (
                "unstuck init --finish",
                "in a terminal, where it asks for your own SQL or command",
            ),
            Self::NotChosen => ("unstuck init --finish", "to turn resuming on"),
        }
    }
}

impl From<Failure> for Off {
    fn from(failure: Failure) -> Self {
        Self::NotKnown(failure.why)
    }
}

impl From<StoreError> for Off {
    fn from(error: StoreError) -> Self {
        Self::NotKnown(error.to_string())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_timeout_is_named_and_says_nothing_about_the_rows() {
        let what = "reading finished payments".to_owned();
        let rehearsal = Rehearsal::for_unreadable_payment_history(&StoreError::TimedOut { what });
        let off = Off::for_missing_answers(&rehearsal).unwrap();
        std::assert_matches!(&off, Off::NotKnown(why) if why.contains("timed out"));
    }
}
