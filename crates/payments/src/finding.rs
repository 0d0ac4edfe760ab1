//! The ways in which rows and charges can differ, and the keys under which a person acknowledges that.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::ids::{ProviderName, ProviderRef};
use crate::money::Money;

#[derive(
    Debug,
    Clone,
    Copy,
    PartialEq,
    Eq,
    PartialOrd,
    Ord,
    Serialize,
    Deserialize,
    strum::Display,
    strum::EnumString,
)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum FindingKind {
    /// The customer was charged, but no payment row records it.
    NotRecorded,
    /// Another charge already pays the order.
    ChargedTwice,
    /// The row is paid, and its charge failed, was cancelled or was never paid.
    NotCharged,
    OtherAmount,
    /// The charge was refunded, and the shop could have booked that and did not.
    Refunded,
    Disputed,
    ChargedBack,
    /// The shop has booked a refund, and the provider still has all or part of that money.
    NotRefunded,
    /// The order was paid once, but by a different charge than the one whose id its payment row stores.
    OtherCharge,
    /// A paid payment row stores a charge id that the provider does not know, or stores none and has no charge there.
    UnknownId,
    /// A placed order has an uncaptured hold that expires within a day.
    HoldExpiring,
    /// The authorisation hold of a placed order has ended without a capture.
    HoldLapsed,
    /// A hold is still live although its row has failed, or another charge has paid.
    HoldLeftBehind,
    /// The payment is paid, and its order waits, is cancelled or is missing.
    NoOrder,
    /// The row is still open, and all of its money was refunded.
    RefundedStillOpen,
    /// The order has several charges that may be one purchase or several.
    SeveralCharges,
    /// The rows and the charge differ only if a part of the mapping is right that nobody has decided.
    Undecided,
}

impl FindingKind {
    /// Returns the label that follows the number of findings of this kind.
    pub fn label(self) -> &'static str {
        match self {
            Self::NotRecorded => "charged and not recorded",
            Self::ChargedTwice => "charged twice",
            Self::NotCharged => "marked paid and not charged",
            Self::OtherAmount => "with another amount",
            Self::Refunded => "refunded and not booked",
            Self::Disputed => "disputed",
            Self::ChargedBack => "charged back",
            Self::NotRefunded => "marked refunded and not refunded",
            Self::OtherCharge => "paid by another charge",
            Self::UnknownId => "paid and not found at the provider",
            Self::HoldExpiring => "with a hold that expires soon",
            Self::HoldLapsed => "with a lapsed hold",
            Self::HoldLeftBehind => "with a hold left behind",
            Self::NoOrder => "paid without a paid order",
            Self::RefundedStillOpen => "refunded and still open",
            Self::SeveralCharges => "with several charges that are not explained",
            Self::Undecided => "undecided in the mapping",
        }
    }

    /// Whether a correction may end a finding of this kind. Only the recovery table knows whether it does.
    pub fn may_be_corrected(self) -> bool {
        matches!(
            self,
            Self::NotRecorded | Self::NoOrder | Self::RefundedStillOpen
        )
    }

    /// Returns the id of the rule that reports this kind of finding.
    pub fn rule_id(self) -> &'static str {
        match self {
            Self::NotRecorded => "P1",
            Self::ChargedTwice => "P2",
            Self::NotCharged | Self::OtherAmount | Self::HoldLapsed => "P3",
            Self::Refunded
            | Self::Disputed
            | Self::ChargedBack
            | Self::NotRefunded
            | Self::RefundedStillOpen
            | Self::OtherCharge => "P4",
            Self::UnknownId => "P5",
            Self::HoldExpiring | Self::HoldLeftBehind => "P6",
            Self::SeveralCharges => "P7",
            Self::Undecided => "P8",
            Self::NoOrder => "I17",
        }
    }
}

/// Identifies a finding in an acknowledgement. The key changes with the kind and the amount, so
/// that a finding that gets worse is raised again.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FindingAcknowledgementKey(String);

impl FindingAcknowledgementKey {
    pub fn for_charge(
        provider: &ProviderName,
        kind: FindingKind,
        charge: &ProviderRef,
        money: Option<&Money>,
    ) -> Self {
        Self(format!(
            "{provider}:{kind}:{charge}:{}",
            money.map_or(0, |money| money.minor)
        ))
    }

    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl fmt::Display for FindingAcknowledgementKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// A question about a paid row that only its charge answers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MoneyRule {
    /// Rule I1: the order has several paid rows.
    PaidTwice,
    /// Rule I17: the order is not paid.
    NoOrder,
    /// Rule I20: the payment repeats another one, unless its charge is refunded.
    LookAlike,
}

impl MoneyRule {
    /// Returns the rules all of whose violations the balance decides.
    pub fn with_id(id: &str) -> Option<Self> {
        match id {
            "I1" => Some(Self::PaidTwice),
            "I17" => Some(Self::NoOrder),
            _ => None,
        }
    }
}
