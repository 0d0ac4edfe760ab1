//! The notes in a snapshot that raise no alarm.

use std::fmt;

use serde::{Deserialize, Serialize};

/// A sentence, by its topic. A command that reports on a topic itself leaves its remarks out.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Remark {
    GuessedMapping(String),
    SchemaVersion(String),
    ChangesCommandFailed(String),
    /// A read has failed that does not decide the exit code, but without which nothing is all clear.
    Unjudged(String),
    Other(String),
}

impl fmt::Display for Remark {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::GuessedMapping(text)
        | Self::SchemaVersion(text)
        | Self::ChangesCommandFailed(text)
        | Self::Unjudged(text)
        | Self::Other(text)) = self;
        f.write_str(text)
    }
}
