//! The environment that the console is connected to: its name and its kind.

use std::fmt;

use serde::{Deserialize, Serialize};

/// The kind of an environment. It sets the colour of the banner and the strictness of the guard.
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
    schemars::JsonSchema,
)]
#[serde(rename_all = "lowercase")]
#[strum(serialize_all = "lowercase")]
pub enum EnvironmentKind {
    /// Real customers and real money.
    Production,
    /// A test copy of production.
    Staging,
    /// A developer's own database.
    Development,
    /// The demo's temporary database.
    Demo,
}

impl EnvironmentKind {
    /// Returns the name that the configuration and the database use.
    pub fn as_str(self) -> &'static str {
        self.into()
    }

    pub fn banner_label(self) -> &'static str {
        match self {
            Self::Production => "PROD",
            Self::Staging => "STAGING",
            Self::Development => "DEV",
            Self::Demo => "DEMO DATA",
        }
    }
}

/// An environment, as named in both the configuration and the database. If the two differ, the
/// console is read-only.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Environment {
    /// The name that operators type in the confirmation phrase, such as `prod`.
    pub name: String,
    /// The kind of environment, such as production or staging, which decides how strict the safety checks are.
    pub kind: EnvironmentKind,
}

impl fmt::Display for Environment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.name)
    }
}

impl Environment {
    /// Returns the kind, followed by the name if that adds anything: `PROD`, `PROD eu`.
    pub fn banner_text(&self) -> String {
        let kind = if self.kind == EnvironmentKind::Demo {
            "DEMO"
        } else {
            self.kind.banner_label()
        };
        if self.name.eq_ignore_ascii_case(kind) {
            kind.to_owned()
        } else {
            format!("{kind} {}", self.name)
        }
    }
}

/// The provider's test or live mode. A charge in the wrong mode proves nothing.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, strum::Display)]
#[serde(from = "bool", into = "bool")]
#[strum(serialize_all = "lowercase")]
pub enum LiveOrTestMode {
    Live,
    /// The provider's test mode.
    Test,
}

impl From<bool> for LiveOrTestMode {
    /// Converts a provider's `livemode` flag: `true` is live mode, and `false` is test mode.
    fn from(live: bool) -> Self {
        if live { Self::Live } else { Self::Test }
    }
}

impl From<LiveOrTestMode> for bool {
    fn from(mode: LiveOrTestMode) -> Self {
        mode == LiveOrTestMode::Live
    }
}
