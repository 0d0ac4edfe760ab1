//! What a line of the configuration rests on, and what a person is offered where it rests on nothing.

use mapping::ColumnRoleSource;

/// Why `init` writes a line. A guess may be read, but it never reaches a `[finish]` that is turned on.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Basis {
    Guess,
    /// The rows or the provider show it. For a column that is only read, it is enough that its name, type and
    /// constraints agree and that it has no rival, or that a person has accepted it.
    Proven,
    /// A person has said so, at a question or in the file.
    Answered,
}

/// What a rule says about one role of a table.
#[derive(Debug, Clone)]
pub(crate) struct Claim {
    pub role: &'static str,
    pub source: ColumnRoleSource,
    pub basis: Basis,
    /// The sentence that tells the user how the charges show it.
    pub evidence: Option<String>,
}

impl Claim {
    pub fn new(role: &'static str, source: ColumnRoleSource, basis: Basis) -> Self {
        Self {
            role,
            source,
            basis,
            evidence: None,
        }
    }

    pub fn proven(role: &'static str, source: ColumnRoleSource) -> Self {
        Self::new(role, source, Basis::Proven)
    }

    pub fn because(self, evidence: String) -> Self {
        Self {
            evidence: Some(evidence),
            ..self
        }
    }
}

/// One possible answer to a question.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Candidate {
    pub answer: String,
    /// What the team's rows say about it, such as "6 of 7 paid orders".
    pub evidence: String,
}

impl Candidate {
    pub fn new(answer: impl Into<String>, evidence: impl Into<String>) -> Self {
        Self {
            answer: answer.into(),
            evidence: evidence.into(),
        }
    }
}
