//! The kinds of resume, and the steps that an operator can ask for by name.

mod correction;

use serde::{Deserialize, Serialize};

pub use correction::Correction;

/// What a resume does. Plans, decisions and the audit log store these names.
#[derive(
    Debug,
    Clone,
    Copy,
    Default,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    strum::EnumString,
    strum::IntoStaticStr,
    strum::VariantArray,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum ResumeKind {
    Adopt,
    Fail,
    Reverse,
    NotCharged,
    /// The service may retry the payment. This is the only kind of resume that can cause a charge.
    #[default]
    #[serde(rename = "hand_back")]
    #[strum(serialize = "hand_back")]
    LetRetry,
}

/// The two ways to end a record that has no charge. A plan for many payments has one only if it was asked for by name.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UnchargedStep {
    NotCharged,
    LetRetry,
}

/// A step that is planned only if the operator asks for it by name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NamedStep {
    Uncharged(UnchargedStep),
    /// Resend webhooks, including those that Stripe has delivered.
    Resend,
}

impl UnchargedStep {
    pub fn kind(self) -> ResumeKind {
        match self {
            Self::NotCharged => ResumeKind::NotCharged,
            Self::LetRetry => ResumeKind::LetRetry,
        }
    }

    #[must_use]
    pub fn other(self) -> Self {
        match self {
            Self::NotCharged => Self::LetRetry,
            Self::LetRetry => Self::NotCharged,
        }
    }
}

impl ResumeKind {
    /// Whether the resume only records a charge that the provider has reported.
    pub fn records_a_charge(self) -> bool {
        self.uncharged().is_none()
    }

    pub fn uncharged(self) -> Option<UnchargedStep> {
        match self {
            Self::NotCharged => Some(UnchargedStep::NotCharged),
            Self::LetRetry => Some(UnchargedStep::LetRetry),
            Self::Adopt | Self::Fail | Self::Reverse => None,
        }
    }

    pub fn as_str(self) -> &'static str {
        self.into()
    }

    pub fn label(self) -> &'static str {
        match self {
            Self::Adopt => "mark as paid",
            Self::Fail => "mark as failed",
            Self::Reverse => "mark as reversed",
            Self::NotCharged => "mark as not charged",
            Self::LetRetry => "let the service retry",
        }
    }

    /// Returns what became of the payments, in words that follow their number.
    pub fn result(self) -> &'static str {
        match self {
            Self::Adopt => "marked as paid",
            Self::Fail => "marked as failed",
            Self::Reverse => "marked as reversed",
            Self::NotCharged => "marked as not charged",
            Self::LetRetry => "left to the service's retry",
        }
    }
}
