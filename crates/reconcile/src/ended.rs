//! The findings that have ended. A report needs them, because a late webhook or a refund leaves no entry in the audit log.
//!
//! Each is kept in the item of its charge, which is the entry that processes share (see `open_items`). So whoever
//! learns that a finding is over also learns what it was.

use serde::{Deserialize, Serialize};

use crate::state::{ChargeItems, ReconciliationState};
use crate::tracked::TrackedCharge;
use crate::webhooks::UndeliveredWebhooks;
use payments::ids::RecordId;
use payments::time::Instant;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndedFinding {
    pub operation: RecordId,
    /// The index of the database that has the payment row or the order. With `None`, every database shows the finding.
    pub database: Option<usize>,
    pub began_at: Instant,
    pub ended_at: Instant,
    /// Whether Stripe had not delivered an event of the charge.
    pub missed_webhook: bool,
}

/// Notes in a charge's item that the finding which it has had so far, if any, is over.
pub(crate) fn note(
    items: &mut ChargeItems,
    charge: &TrackedCharge,
    webhooks: &UndeliveredWebhooks,
    now: Instant,
) {
    // If the charge filter excludes a charge, its finding may have gone only because it is no longer compared.
    if charge.is_filtered {
        return;
    }
    let Some(finding) = &charge.finding else {
        return;
    };
    let id = charge.id().as_str();
    // The charge may have been an item under another of its ids until now.
    items.record(id, charge.read_at, Some(charge.as_item()), now);
    if let Some(item) = items.entries.get_mut(id) {
        item.ended_finding = Some(Box::new(EndedFinding {
            operation: finding.operation(),
            database: finding.database,
            began_at: finding.at,
            ended_at: now,
            missed_webhook: webhooks.explains(finding),
        }));
    }
}

impl ReconciliationState {
    /// Returns the findings of one database that have ended lately.
    pub fn ended_findings(&self, database: usize) -> Vec<EndedFinding> {
        let items = self.items.entries.values();
        items
            .filter_map(|item| item.ended_finding.as_deref())
            .filter(|ended| ended.database.is_none_or(|home| home == database))
            .cloned()
            .collect()
    }
}
