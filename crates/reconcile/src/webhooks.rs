//! What Stripe has not delivered about the charges that are not recorded.
//!
//! "Undelivered" covers every endpoint of the account, so it raises no alarm. It explains findings, and shows where a
//! late delivery may still record a charge that must not be recorded.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::tracked::PurchaseKey;
use crate::{ReconciliationFinding, ReconciliationState};
use payments::evidence::{
    EndpointState, ObservedCharge, STRIPE_KEEPS_EVENTS_FOR, STRIPE_RETRIES_FOR, format_retry_end,
};
use payments::finding::{FindingAcknowledgementKey, FindingKind};
use payments::ids::{ProviderAccount, ProviderRef};
use payments::time;
use payments::time::{Instant, Seconds};

/// The events are read again after this time, or sooner if another charge is not recorded.
const READ_AGAIN_AFTER: Seconds = Seconds(900);

/// The number of unrecorded charges, the oldest first, whose events are read to name a cause.
pub const MAX_CHARGES_EXPLAINED: usize = 1_000;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct UndeliveredWebhooks {
    pub read_at: Option<Instant>,
    /// The times of the undelivered events of each charge that was asked about.
    pub events: BTreeMap<ProviderRef, Vec<Instant>>,
    /// The endpoint that would record payments, if it is disabled.
    pub disabled_endpoint: Option<String>,
    /// Charges without a row that must not be recorded, and whose success Stripe may still announce.
    pub unwanted: Vec<ProviderRef>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub endpoint: Option<EndpointReading>,
}

/// The state of the endpoint of `[finish] resend`, which is read in a healthy shop too.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct EndpointReading {
    pub id: String,
    pub state: EndpointState,
    pub at: Instant,
}

impl EndpointReading {
    /// A working endpoint is read rarely, because Stripe allows a small shop few requests.
    const READY_FOR: Seconds = Seconds(6 * 3_600);

    pub fn shows_ready(&self, id: &str, now: Instant) -> bool {
        self.id == id && self.state == EndpointState::Ready && Self::READY_FOR.after(self.at) > now
    }
}

/// A charge, and the connected account on which it was made.
#[derive(Debug, Clone)]
pub struct AccountCharge {
    pub charge: ObservedCharge,
    pub account: Option<ProviderAccount>,
}

/// A cause, as a sentence without a full stop, and the findings that it explains.
#[derive(Debug, PartialEq, Eq)]
pub struct WebhookCause<'f> {
    pub why: String,
    pub findings: Vec<&'f ReconciliationFinding>,
}

impl UndeliveredWebhooks {
    /// Whether neither the events nor the endpoint have been read, so that there is nothing to serialise.
    pub fn is_empty(&self) -> bool {
        self.read_at.is_none() && self.endpoint.is_none()
    }

    pub fn is_current(&self, charges: &[AccountCharge], now: Instant) -> bool {
        self.read_at > Some(READ_AGAIN_AFTER.before(now))
            && charges
                .iter()
                .all(|asked| self.events.contains_key(&asked.charge.provider_ref))
    }

    pub fn cause<'f>(
        &self,
        findings: impl IntoIterator<Item = &'f ReconciliationFinding>,
        now: Instant,
    ) -> Option<WebhookCause<'f>> {
        self.read_at?;
        let mut findings: Vec<_> = findings
            .into_iter()
            .filter(|finding| finding.kind == FindingKind::NotRecorded)
            .collect();
        if findings.is_empty() {
            return None;
        }
        if let Some(endpoint) = &self.disabled_endpoint {
            let why = format!("the webhook endpoint {endpoint} is disabled at Stripe");
            return Some(WebhookCause { why, findings });
        }
        let at_least = if findings.len() > MAX_CHARGES_EXPLAINED {
            "at least "
        } else {
            ""
        };
        findings.retain(|finding| !self.event_times(finding).is_empty());
        let times: Vec<Instant> = findings
            .iter()
            .flat_map(|finding| self.event_times(finding))
            .copied()
            .collect();
        let since = time::format_hh_mm_dated_unless_today(*times.iter().min()?, now);
        let until = STRIPE_RETRIES_FOR.after(*times.iter().max()?);
        let retry = if until > now {
            format!("may retry until {}", format_retry_end(until))
        } else {
            "has stopped retrying".to_owned()
        };
        let count = times.len();
        let events = if count == 1 { "event" } else { "events" };
        let why = format!(
            "Stripe has not delivered {at_least}{count} {events} since {since}, and {retry}"
        );
        Some(WebhookCause { why, findings })
    }

    pub(super) fn explains(&self, finding: &ReconciliationFinding) -> bool {
        finding.kind == FindingKind::NotRecorded
            && (self.disabled_endpoint.is_some() || !self.event_times(finding).is_empty())
    }

    fn event_times(&self, finding: &ReconciliationFinding) -> &[Instant] {
        self.events.get(&finding.charge).map_or(&[], Vec::as_slice)
    }
}

impl ReconciliationState {
    /// Returns the unrecorded charges that a missed webhook may explain. A healthy shop has none.
    pub fn charges_to_explain(
        &self,
        acknowledged: &BTreeSet<FindingAcknowledgementKey>,
        now: Instant,
    ) -> Vec<AccountCharge> {
        let mut findings: Vec<_> = self
            .findings()
            .filter(|finding| {
                finding.kind == FindingKind::NotRecorded
                    && STRIPE_KEEPS_EVENTS_FOR.after(finding.at) > now
                    && !acknowledged.contains(&finding.acknowledgement_key())
            })
            .collect();
        findings.sort_by_key(|finding| finding.at);
        findings.truncate(MAX_CHARGES_EXPLAINED);
        findings
            .iter()
            .filter_map(|finding| self.tracked_charge(&finding.charge))
            .collect()
    }

    pub fn tracked_charge(&self, id: &ProviderRef) -> Option<AccountCharge> {
        let tracked = self.tracked.get(id)?;
        let mut charge = tracked.charge.to_inner();
        // The charge may carry the order's code, and the comparison has found its id.
        if let Some(order) = tracked.purchase.as_ref().and_then(PurchaseKey::order) {
            charge.order = Some(order.clone());
        }
        Some(AccountCharge {
            charge,
            account: tracked.account.clone(),
        })
    }

    /// Returns the refunded, acknowledged and second charges without a row that are young enough for Stripe's retries.
    pub fn charges_not_to_record(
        &self,
        acknowledged: &BTreeSet<FindingAcknowledgementKey>,
        now: Instant,
    ) -> Vec<AccountCharge> {
        let from = STRIPE_RETRIES_FOR.before(now);
        let mut charges = Vec::new();
        for kept in self.evidence.refunded_without_row(from) {
            charges.push(AccountCharge {
                charge: kept.charge.to_inner(),
                account: kept.account.clone(),
            });
        }
        for finding in self.findings().filter(|finding| finding.at > from) {
            let is_dismissed =
                finding.record.is_none() && acknowledged.contains(&finding.acknowledgement_key());
            if is_dismissed || finding.kind == FindingKind::ChargedTwice {
                charges.extend(self.tracked_charge(&finding.charge));
            }
        }
        // The loop asks whether a finding has an operation. This asks whether any payment row stores the charge's id.
        charges.retain(|asked| asked.charge.details.stored_by.is_empty());
        charges
    }
}
