//! What a plan tells its operator and its approver besides its step. It is read once for a batch of records.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::evidence::ObservedCharge;
use crate::ids::{EvidenceId, PaymentId, ProviderRef};
use crate::time::Seconds;

/// The number of unapplied webhooks that `get_plan_facts` returns for one operation.
const MAX_WEBHOOKS_READ: usize = 20;

/// The column `facts` of the query `get_plan_facts`, and what `[finish]` writes.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PlanFacts {
    /// The record's status, as the service writes it.
    pub record_status: Option<String>,
    /// The statuses of the operation's payments, as the service writes them.
    pub payment_statuses: BTreeMap<PaymentId, String>,
    /// A payment of the same amount that the customer began for another order soon after this unfinished one.
    pub repeated_by: Option<PaymentId>,
    /// The first unapplied webhooks since the operation began. Only a lookup shows which of them are about its charge.
    pub unapplied_webhooks: Vec<UnappliedWebhook>,
    /// A stored lookup of any record that found its charge at the recovery point `not_sent`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fence_disproved_by: Option<EvidenceId>,
    /// The time that the database demands between the two lookups of a proof.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub absence_gap: Option<Seconds>,
    pub finish: FinishValues,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct UnappliedWebhook {
    pub event: Option<String>,
    pub charge: ProviderRef,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FinishValues {
    pub adopt: StepValues,
    pub fail: StepValues,
    /// The mapping's `accepted_differences`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub accepted_differences: Vec<String>,
}

/// The statuses that one step of `[finish]` sets, where they are constants, and the rows that it inserts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StepValues {
    pub payment_status: Option<String>,
    pub record_status: Option<String>,
    pub order_status: Option<String>,
    pub inserts: Vec<InsertedRow>,
    /// The team's own SQL, as it is written.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub sql: Option<String>,
    /// Whether that SQL has `{ends_order}`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sql_asks_about_order: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct InsertedRow {
    /// The table and the kind of row, such as `outbox (payment.succeeded)`.
    pub name: String,
    /// The states of `"@from"`. An empty list allows every state.
    pub only_from: Vec<String>,
    pub needs_payment: bool,
    /// Whether the service writes this row too, so that a final payment may have it already.
    pub may_exist: bool,
}

impl PlanFacts {
    /// Returns a warning if the service may still apply a stored webhook about this charge.
    pub fn webhook_warning(&self, charge: &ObservedCharge) -> Option<String> {
        let own = self
            .unapplied_webhooks
            .iter()
            .find(|webhook| charge.is_known_by_id(&webhook.charge));
        let found = match own {
            Some(UnappliedWebhook {
                event: Some(event), ..
            }) => format!("The webhook {event} about this charge is stored and not applied yet"),
            Some(_) => "A webhook about this charge is stored and not applied yet".to_owned(),
            None if self.unapplied_webhooks.len() >= MAX_WEBHOOKS_READ => {
                "Many stored webhooks are not applied yet, and one may be about this charge"
                    .to_owned()
            }
            None => return None,
        };
        Some(format!(
            "{found}. Unless your handler skips a finished payment, it will finish this one a second time."
        ))
    }
}
