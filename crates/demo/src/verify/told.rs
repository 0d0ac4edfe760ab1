//! The response that a client got, formatted for the table.

use std::collections::BTreeSet;
use std::fmt;

use serde_json::Value;

/// One answer, or none.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Told {
    /// An answer of the service.
    Answer {
        code: u16,
        /// The body; null when there was none, or nothing in it.
        body: Value,
    },
    /// The client had waited long enough and left.
    GaveUp,
    Nothing,
}

impl Told {
    /// The provider's id of the charge the answer speaks of.
    pub fn charge(&self) -> Option<&str> {
        self.field("charge_id")
            .or_else(|| self.field("id"))
            .and_then(Value::as_str)
    }

    /// The answer, and the amount it speaks of.
    pub(super) fn with_amount(&self) -> String {
        match self.field("amount") {
            Some(amount) => format!("{self} with amount {amount}"),
            None => self.to_string(),
        }
    }

    fn field(&self, name: &str) -> Option<&Value> {
        match self {
            Self::Answer { body, .. } => body.get(name),
            Self::GaveUp | Self::Nothing => None,
        }
    }
}

impl fmt::Display for Told {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Answer {
                code,
                body: Value::Null,
            } => write!(formatter, "{code} with an empty body"),
            Self::Answer { code, .. } => write!(formatter, "{code}"),
            Self::GaveUp => write!(formatter, "timeout"),
            Self::Nothing => write!(formatter, "no response"),
        }
    }
}

/// What a client was told, one after the other.
pub(super) fn in_turn(told: &[String]) -> String {
    told.join(", then ")
}

/// Which answers there were. How often each depends on who came first.
pub(super) fn among(told: &[Told]) -> String {
    told.iter()
        .map(Told::to_string)
        .collect::<BTreeSet<_>>()
        .into_iter()
        .collect::<Vec<_>>()
        .join(", ")
}

/// How many charges the provider counts.
pub(super) fn charges(many: usize) -> String {
    if many == 1 {
        "1 charge".to_owned()
    } else {
        format!("{many} charges")
    }
}
