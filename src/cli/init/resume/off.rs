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
    NoPaidState,
    Undecided,
    NoRow,
    NoExample,
    NoFailure,
    /// The database or the provider did not answer, so the rows may well prove everything.
    NotKnown(String),
    /// The service writes these tables too.
    OtherTables(Vec<String>),
    NotCompared(Vec<String>),
    /// These columns and roles are neither proven nor answered.
    Unproven(Vec<String>),
    /// The configuration refuses the proposal for this reason.
    Unusable(String),
    Differs,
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
            return Some(Self::Undecided);
        }
        let payments = draft.proposed_mapping().payments?;
        let paid = payments.field_mapping_for_role("succeeded");
        paid.is_none().then_some(Self::NoPaidState)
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

    /// The tables that the service writes and the proposal does not.
    pub(super) fn left_out(&self) -> &[String] {
        if let Self::OtherTables(tables) = self {
            return tables;
        }
        &[]
    }

    /// A phrase that follows "because".
    pub fn reason(&self) -> String {
        match self {
            Self::Postponed => "you have not set it up yet".to_owned(),
            Self::NoProvider => "nothing can be looked up without a provider".to_owned(),
            Self::NoPaidState => "nothing shows which payments are paid".to_owned(),
            Self::Undecided => "the mapping is undecided".to_owned(),
            Self::NoFailure => "no row shows a failure, and nobody has named its status".to_owned(),
            Self::NoRow => "a stuck payment has no row that could be updated".to_owned(),
            Self::NoExample => "no paid payment shows what your service writes".to_owned(),
            Self::NotKnown(why) => why.clone(),
            Self::OtherTables(tables) => format!(
                "your service also writes {} when it finishes a payment",
                tables.join(", ")
            ),
            Self::NotCompared(tables) => format!("{} could not be compared", tables.join(", ")),
            Self::Unproven(guesses) => format!("your rows do not prove {}", guesses.join(", ")),
            Self::Unusable(why) => format!("the proposal cannot be used: {why}"),
            Self::Differs => "no step passed the rehearsal".to_owned(),
            Self::NotChosen => "you have not turned it on".to_owned(),
        }
    }

    /// The command, and when or why to run it.
    pub fn way_on(&self) -> (&'static str, &'static str) {
        match self {
            Self::Postponed => ("unstuck init", "when you want to set up resuming"),
            Self::NoProvider => ("unstuck init", "after you uncomment the provider section"),
            Self::NoPaidState | Self::Undecided | Self::NoFailure | Self::Unproven(_) => {
                ("unstuck init", "it asks for that")
            }
            Self::NotKnown(_) => ("unstuck init", "to try again"),
            Self::NoExample => ("unstuck init", "after your service has finished a payment"),
            Self::NotCompared(_) => ("unstuck init", "once it can read them, or to dismiss them"),
            Self::NotChosen => ("unstuck init --finish", "to turn resuming on"),
            Self::NoRow | Self::OtherTables(_) => (
                "unstuck resume --all",
                "it lists what your application has to finish",
            ),
            Self::Unusable(_) | Self::Differs => (
                "unstuck rehearse",
                "after you complete the commented [finish] in the file",
            ),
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
