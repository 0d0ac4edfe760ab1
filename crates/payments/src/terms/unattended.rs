//! The steps that would only store a decision, which nobody carries out.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use crate::resume::ResumeKind;

/// The steps for which `[finish]` has no write, no command and no step of the application, while no role holds the
/// recoverer's right. A person may still plan one, but it is never proposed.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnattendedSteps(pub BTreeSet<ResumeKind>);

impl UnattendedSteps {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns what to set up first, in the imperative, or `None` if somebody carries this step out.
    pub fn setup_for(&self, kind: ResumeKind) -> Option<&'static str> {
        self.0.contains(&kind).then_some(match kind {
            ResumeKind::Adopt => {
                "set up how a payment is marked as paid: run unstuck init --finish, then unstuck install --apply"
            }
            ResumeKind::Fail | ResumeKind::Reverse | ResumeKind::NotCharged => {
                "set up [finish.fail], which writes a failed payment: run unstuck init --finish, then unstuck install --apply"
            }
            ResumeKind::LetRetry => "set retry_command in [finish], or run a recoverer",
        })
    }

    /// Returns the warning for a plan that has this step.
    pub fn warning(&self, kind: ResumeKind) -> Option<String> {
        let setup = self.setup_for(kind)?;
        Some(format!(
            "This step changes no row, and nobody is set up to carry its decision out. First {setup}."
        ))
    }
}
