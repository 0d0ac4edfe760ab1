//! What a team has declared about ending records that have no charge.

use serde::{Deserialize, Serialize};

use crate::terms::FinishCommandTemplate;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnchargedTerms {
    /// `[finish] retry_command`: the service's own way to go on with one key.
    pub retry_command: Option<FinishCommandTemplate>,
    pub send: SendFence,
}

/// `[finish] fenced_send`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum SendFence {
    #[default]
    Undeclared,
    /// A worker commits the next recovery point before it calls the provider, and cannot do so once the record is
    /// finished.
    Declared,
    /// It is declared, but which recovery points come before the call is still a guess of `init`.
    OnGuessedPoints,
}
