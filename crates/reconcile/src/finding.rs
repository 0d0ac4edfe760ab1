//! A finding is a mismatch between a charge and our payment rows.

use serde::{Deserialize, Serialize};

use crate::rule::RuleViolation;
use payments::finding::{FindingAcknowledgementKey, FindingKind};
use payments::ids::{OrderId, PaymentId, ProviderName, ProviderRef, RecordId, Version};
use payments::money::Money;
use payments::record::{Lease, Record, RecordStatus};
use payments::time::Instant;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReconciliationFinding {
    pub kind: FindingKind,
    pub provider: ProviderName,
    pub charge: ProviderRef,
    /// The index of the database that has the payment row or the order. Any other finding is shown for every database.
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
    /// Whether it is undecided because the shop may keep no rows for renewals.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_renewal: bool,
    /// The break of a loaded report from which it comes. One acknowledgement ends both.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub settlement_break: Option<FindingAcknowledgementKey>,
}

/// What the findings of one purchase have in common.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum PurchaseName {
    Order(OrderId),
    Operation(RecordId),
}

impl ReconciliationFinding {
    pub fn acknowledgement_key(&self) -> FindingAcknowledgementKey {
        if let Some(key) = &self.settlement_break {
            return key.clone();
        }
        FindingAcknowledgementKey::for_charge(
            &self.provider,
            self.kind,
            &self.charge,
            self.money.as_ref(),
        )
    }

    /// Returns the operation that the mismatch concerns, which is the charge itself if it has no row.
    pub fn operation(&self) -> RecordId {
        self.record
            .clone()
            .unwrap_or_else(|| RecordId::of_charge(&self.charge))
    }

    pub fn purchase(&self) -> PurchaseName {
        match &self.order {
            // An order that no database has may be shared by strangers.
            Some(order) if self.record.is_some() || self.database.is_some() => {
                PurchaseName::Order(order.clone())
            }
            Some(_) | None => PurchaseName::Operation(self.operation()),
        }
    }

    /// Whether this is a charge that names nothing in our databases, so that no fact makes it this service's.
    pub fn may_be_foreign(&self) -> bool {
        self.kind == FindingKind::NotRecorded && self.database.is_none()
    }

    pub fn sentence(&self) -> String {
        if self.charge.is_stand_in() {
            return format!("At {}: {}.", self.provider, self.detail);
        }
        format!(
            "Charge {} at {}: {}.",
            self.charge, self.provider, self.detail
        )
    }

    /// Returns what a list can show of the finding's operation without reading it. It has no version, so no plan accepts it.
    pub fn to_listed_record(&self) -> Record {
        Record {
            id: self.operation(),
            order: self.order.clone(),
            payment: self.payment.clone(),
            status: RecordStatus::Processing,
            payment_status: None,
            recovery_point: None,
            lease: Lease::default(),
            attempt: None,
            provider: Some(self.provider.clone()),
            provider_ref: (!self.charge.is_stand_in()).then(|| self.charge.clone()),
            money: self.money.clone(),
            first_key_use: None,
            service_error: None,
            created_at: self.at,
            changed_at: self.at,
            owner: None,
            version: Version::new(""),
        }
    }

    /// Converts the reconciliation finding into a rule violation.
    pub fn to_rule_violation(&self) -> RuleViolation {
        let id = self.operation();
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
