//! A finding is a mismatch between a charge and our payment rows.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::balance::FindingKind;
use crate::ids::{OrderId, PaymentId, ProviderName, ProviderRef, RecordId};
use crate::money::Money;
use crate::rule::RuleViolation;
use crate::settlement::SettlementBreak;
use crate::time::Instant;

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

    /// Returns the operation of a kept charge that has no payment row.
    pub fn rowless_operation(&self) -> Option<RecordId> {
        let is_rowless = self.kind == FindingKind::NotRecorded && self.record.is_none();
        is_rowless.then(|| RecordId::of_charge(&self.charge))
    }

    pub fn sentence(&self) -> String {
        format!(
            "Charge {} at {}: {}.",
            self.charge, self.provider, self.detail
        )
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
