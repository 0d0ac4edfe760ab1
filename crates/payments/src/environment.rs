//! Where the console is: the name a person types, and how careful that place has to be.

use std::fmt;

use serde::{Deserialize, Serialize};

/// What kind of place an environment is. It decides the band's colour and how strict the guard is.
#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    Hash,
    Serialize,
    Deserialize,
    strum::EnumString,
    strum::IntoStaticStr,
)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum EnvironmentKind {
    /// Real customers, real money.
    Production,
    /// A rehearsal of production.
    Staging,
    Development,
    /// The lab's throw-away world.
    Demo,
}

impl EnvironmentKind {
    /// The word in the configuration and in the database.
    pub fn word(self) -> &'static str {
        self.into()
    }

    pub fn band(self) -> &'static str {
        match self {
            Self::Production => "PROD",
            Self::Staging => "STAGING",
            Self::Development => "DEV",
            Self::Demo => "DEMO DATA",
        }
    }
}

/// An environment as configuration and database both name it. When they differ the console only reads.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Environment {
    /// The name people use, and type in the phrase: `prod`, `demo`.
    pub name: String,
    /// How careful to be there.
    pub kind: EnvironmentKind,
}

impl fmt::Display for Environment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.name)
    }
}

impl Environment {
    /// Its kind, and its name where that says more: `PROD`, `PROD eu`.
    pub fn badge(&self) -> String {
        let kind = self.kind.band();
        if self.name.eq_ignore_ascii_case(kind) {
            kind.to_owned()
        } else {
            format!("{kind} {}", self.name)
        }
    }
}
