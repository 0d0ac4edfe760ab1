//! The findings that have ended. A report needs them, because a late webhook or a refund leaves no entry in the audit log.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::state::ReconciliationState;
use crate::tracked::TrackedCharge;
use crate::webhooks::UndeliveredWebhooks;
use payments::ids::{ProviderRef, RecordId};
use payments::time::{Instant, Seconds};

const REMEMBERED_FOR: Seconds = Seconds(7 * 86_400);
const MAX_REMEMBERED: usize = 2_000;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndedFinding {
    pub operation: RecordId,
    pub database: Option<usize>,
    pub began_at: Instant,
    pub ended_at: Instant,
    /// Whether Stripe had not delivered an event of the charge.
    pub missed_webhook: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct EndedFindings(BTreeMap<ProviderRef, EndedFinding>);

impl EndedFindings {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Remembers the finding that a charge has had so far, if any.
    pub fn add(&mut self, charge: &TrackedCharge, webhooks: &UndeliveredWebhooks, now: Instant) {
        if let Some(finding) = &charge.finding
            && !charge.is_filtered
        {
            let ended = EndedFinding {
                operation: finding.operation(),
                database: finding.database,
                began_at: finding.at,
                ended_at: now,
                missed_webhook: webhooks.explains(finding),
            };
            self.0.insert(finding.charge.clone(), ended);
        }
    }

    pub fn forget_oldest(&mut self, now: Instant) {
        self.0
            .retain(|_, ended| REMEMBERED_FOR.after(ended.ended_at) > now);
        if self.0.len() > MAX_REMEMBERED {
            let mut all = Vec::from_iter(std::mem::take(&mut self.0));
            all.sort_by_key(|(_, ended)| ended.ended_at);
            self.0.extend(all.into_iter().rev().take(MAX_REMEMBERED));
        }
    }
}

impl ReconciliationState {
    /// Returns the findings of one database that have ended lately, by their charges.
    pub fn ended_findings(&self, database: usize) -> BTreeMap<ProviderRef, EndedFinding> {
        let mut own = self.ended.0.clone();
        own.retain(|_, ended| ended.database.is_none_or(|home| home == database));
        own
    }
}
