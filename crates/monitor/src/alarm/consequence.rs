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
    Other(String),
}

impl Consequence {
    /// Returns the consequence once the provider has confirmed a charge.
    #[must_use]
    pub fn with_confirmed_charge(self) -> Self {
        match self {
            Self::MayBeCharged { more } => Self::Other(format!("Customers were charged.{more}")),
            Self::Money(_) | Self::Other(_) => self,
        }
    }
}

impl fmt::Display for Consequence {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::MayBeCharged { more } => write!(f, "Customers may have been charged.{more}"),
            Self::Money(text) | Self::Other(text) => f.write_str(text),
        }
    }
}
