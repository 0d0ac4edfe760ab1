//! Judges the charges that a loaded report has and no row records, for a provider that cannot be asked.

use crate::capabilities::ListingCapabilities;
use crate::comparison::{ChargeComparer, ChargeComparisonOutcome, Renewals};
use crate::finding::ReconciliationFinding;
use crate::foreign::ForeignCharges;
use crate::rows::DatabaseRowMatches;
use crate::settlement::{BreakKind, SettlementBreak};
use crate::tracked::TrackedCharge;
use payments::evidence::{ChargeAmounts, ChargeStatusClass, ObservedCharge};
use payments::finding::FindingAcknowledgementKey;
use payments::ids::ProviderName;
use payments::time::{Instant, Seconds};

#[derive(Debug, Clone)]
pub struct ExportedCharge {
    pub charge: ObservedCharge,
    key: FindingAcknowledgementKey,
}

impl ExportedCharge {
    /// Returns `None` for any other break than a charge without a paid row, and for a line without an id.
    pub fn of_break(open: &SettlementBreak) -> Option<Self> {
        if open.kind != BreakKind::Orphan {
            return None;
        }
        let (id, money) = (open.provider_ref.clone()?, open.theirs.as_ref()?);
        // Without a record, a break names a payment only because its stated `none` may be wrong.
        let reference = open.record.as_ref().and(open.payment.clone());
        let charge = ObservedCharge {
            order: open.order.clone(),
            reference,
            money: ChargeAmounts {
                amount: money.minor,
                captured: Some(money.minor),
                refunded: None,
                currency: money.currency.code().to_owned(),
            },
            created_at: Some(open.at.unwrap_or(open.first_seen)),
            ..ObservedCharge::with_id_only(id, ChargeStatusClass::Succeeded)
        };
        let key = open.acknowledgement_key();
        Some(Self { charge, key })
    }

    /// Returns the findings of one provider's charges, given the rows that match them.
    pub fn judge(
        all: &[Self],
        provider: &ProviderName,
        rows: DatabaseRowMatches,
        now: Instant,
    ) -> Vec<ReconciliationFinding> {
        let comparer = ChargeComparer {
            provider,
            // The charges that paid rows store cannot be read, so those rows count with their amounts.
            is_ours: &|_| false,
            now,
            grace: Seconds(0),
            since: Instant::MIN_UTC,
            listed_since: None,
            unread_ids: 0,
            capabilities: ListingCapabilities {
                list: None,
                lists_changes: false,
                settle: Seconds(0),
            },
            foreign: &ForeignCharges::default(),
            renewals: Renewals::Recorded,
        };
        let tracked: Vec<TrackedCharge> = (all.iter())
            .map(|exported| TrackedCharge::new(exported.charge.clone(), None, now))
            .collect();
        let judged = comparer.compare_charges_with_rows(&Vec::from_iter(&tracked), &[Some(rows)]);
        let mut findings = Vec::new();
        for (index, outcome) in judged.outcomes {
            if let ChargeComparisonOutcome::Kept {
                finding: Some(finding),
                ..
            } = outcome
            {
                findings.push(ReconciliationFinding {
                    settlement_break: all.get(index).map(|exported| exported.key.clone()),
                    ..finding.into_inner()
                });
            }
        }
        findings
    }
}
