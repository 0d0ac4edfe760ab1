//! A finding is a mismatch between a charge and our payment rows.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::ids::{OrderId, PaymentId, ProviderName, ProviderRef, RecordId};
use crate::money::Money;
use crate::rule::RuleViolation;
use crate::settlement::SettlementBreak;
use crate::time::Instant;

#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, strum::Display,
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
    /// The payment row is marked as paid, but its charge was refunded in whole or in part.
    Refunded,
    Disputed,
    ChargedBack,
    /// The row is refunded, and the provider still has all or part of the money.
    NotRefunded,
    /// The order was paid once, but by a different charge than the one whose id its payment row stores.
    OtherCharge,
    /// A paid payment row stores a charge id that the provider does not know.
    UnknownId,
    /// A placed order has an uncaptured hold that expires within a day.
    HoldExpiring,
    /// The authorisation hold of a placed order has ended without a capture.
    HoldLapsed,
}

impl FindingKind {
    /// Returns the label that is shown after the number of reconciliation findings of this kind, such as
    /// `charged twice`.
    pub fn label(self) -> &'static str {
        match self {
            Self::NotRecorded => "charged and not recorded",
            Self::ChargedTwice => "charged twice",
            Self::NotCharged => "marked paid and not charged",
            Self::OtherAmount => "with another amount",
            Self::Refunded => "refunded",
            Self::Disputed => "disputed",
            Self::ChargedBack => "charged back",
            Self::NotRefunded => "marked refunded and not refunded",
            Self::OtherCharge => "paid by another charge",
            Self::UnknownId => "with an unknown id",
            Self::HoldExpiring => "with a hold that expires soon",
            Self::HoldLapsed => "with a lapsed hold",
        }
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
            | Self::OtherCharge => "P4",
            Self::UnknownId => "P5",
            Self::HoldExpiring => "P6",
        }
    }
}

/// Identifies a finding in an acknowledgement. The key changes with the kind and the amount, so
/// that a finding that gets worse is raised again.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(transparent)]
pub struct FindingAcknowledgementKey(String);

impl FindingAcknowledgementKey {
    pub fn new(text: impl Into<String>) -> Self {
        Self(text.into())
    }

    /// Returns the acknowledgement key for a mismatch in a settlement report, which is the id that the console shows
    /// for that mismatch.
    pub fn for_settlement_break(mismatch: &SettlementBreak) -> Self {
        Self(format!("rb_{}", mismatch.number))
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

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReconciliationFinding {
    pub kind: FindingKind,
    pub provider: ProviderName,
    pub charge: ProviderRef,
    /// The index of the database that has the payment row. A finding about a charge without a payment row is shown for
    /// every database.
    pub database: Option<usize>,
    pub record: Option<RecordId>,
    pub payment: Option<PaymentId>,
    pub order: Option<OrderId>,
    /// The amount of money that the finding affects.
    pub money: Option<Money>,
    pub at: Instant,
    pub detail: String,
    /// The address of the charge in the provider's dashboard.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub dashboard: Option<String>,
}

impl ReconciliationFinding {
    pub fn acknowledgement_key(&self) -> FindingAcknowledgementKey {
        let minor = self.money.as_ref().map_or(0, |money| money.minor);
        FindingAcknowledgementKey(format!(
            "{}:{}:{}:{minor}",
            self.provider, self.kind, self.charge
        ))
    }

    /// Returns the id of the idempotency record that the mismatch concerns. A charge without a payment row is
    /// identified by its provider and its own id.
    pub fn record_id(&self) -> RecordId {
        let of_charge = || RecordId::new(self.provider.as_str(), self.charge.as_str());
        self.record.clone().unwrap_or_else(of_charge)
    }

    /// Converts the reconciliation finding into a rule violation.
    pub fn to_rule_violation(&self) -> RuleViolation {
        let id = self.record_id();
        RuleViolation {
            scope: Some(id.scope),
            key: Some(id.key),
            order: self.order.clone(),
            payment: self.payment.clone(),
            reference: Some(self.charge.to_string()),
            money: self.money.clone(),
            at: Some(self.at),
            detail: format!("{}: {}", self.provider, self.detail),
        }
    }
}
