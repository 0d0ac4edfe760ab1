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
use payments::ids::{ProviderName, ProviderRef};
use payments::money::Money;
use payments::time::{Instant, Seconds};

/// What a report says about one charge.
#[derive(Debug, Clone)]
pub struct ExportLine {
    pub id: ProviderRef,
    pub money: Money,
    pub at: Instant,
}

#[derive(Debug, Clone)]
pub struct ExportedCharge {
    pub charge: ObservedCharge,
    /// A charge that a paid row stores has no break. It only shows whether another charge is one too many.
    key: Option<FindingAcknowledgementKey>,
}

impl From<ExportLine> for ExportedCharge {
    fn from(ExportLine { id, money, at }: ExportLine) -> Self {
        let charge = ObservedCharge {
            money: ChargeAmounts {
                amount: money.minor,
                captured: Some(money.minor),
                refunded: None,
                currency: money.currency.code().to_owned(),
            },
            created_at: Some(at),
            ..ObservedCharge::with_id_only(id, ChargeStatusClass::Succeeded)
        };
        Self { charge, key: None }
    }
}

impl ExportedCharge {
    /// Returns `None` for any other break than a charge without a paid row, and for a line without an id.
    pub fn of_break(open: &SettlementBreak) -> Option<Self> {
        if open.kind != BreakKind::Orphan {
            return None;
        }
        let mut exported = Self::from(ExportLine {
            id: open.provider_ref.clone()?,
            money: open.theirs.clone()?,
            at: open.at.unwrap_or(open.first_seen),
        });
        exported.key = Some(open.acknowledgement_key());
        exported.charge.order.clone_from(&open.order);
        // Without a record, a break names a payment only because its stated `none` may be wrong.
        exported.charge.reference = open.record.as_ref().and(open.payment.clone());
        Some(exported)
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
            // A paid row whose charge no report has counts with its amount.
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
                && let Some(key) = all.get(index).and_then(|exported| exported.key.clone())
            {
                findings.push(ReconciliationFinding {
                    settlement_break: Some(key),
                    ..finding.into_inner()
                });
            }
        }
        findings
    }
}
