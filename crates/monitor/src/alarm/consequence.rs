//! What the problem of an alarm leads to.

use std::fmt;

use serde::{Deserialize, Serialize};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Consequence {
    /// Customers may have been charged. More sentences may follow, each after a space.
    MayBeCharged {
        more: String,
    },
    /// A sentence that names the alarm's money.
    Money(String),
    /// A rate is high. `advice` names the line of `[normal]` that would accept it.
    MayBeUsual {
        facts: String,
        advice: String,
    },
    Other(String),
}

impl Consequence {
    /// Returns the consequence once the provider has confirmed a charge.
    #[must_use]
    pub fn with_confirmed_charge(self) -> Self {
        match self {
            Self::MayBeCharged { more } => Self::Other(format!("Customers were charged.{more}")),
            Self::Money(_) | Self::MayBeUsual { .. } | Self::Other(_) => self,
        }
    }
}

impl fmt::Display for Consequence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::MayBeCharged { more } => write!(f, "Customers may have been charged.{more}"),
            Self::MayBeUsual { facts, advice } if facts.is_empty() => f.write_str(advice),
            Self::MayBeUsual { facts, advice } => write!(f, "{facts} {advice}"),
            Self::Money(text) | Self::Other(text) => f.write_str(text),
        }
    }
}
