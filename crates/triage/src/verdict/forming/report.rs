//! Sums up the settlement report lines of each charge.

use std::collections::{BTreeMap, BTreeSet};

use super::ids::ChargeIds;
use crate::case::{SettlementLine, SettlementLineRole, SupportCase};
use payments::ids::ProviderRef;
use payments::time::Instant;

/// The settlement report lines of one charge. Lines of one kind are added with their signs: a report writes a refund
/// with either sign, and its reversal with the other.
#[derive(Debug, Default)]
pub(crate) struct ChargeSettlementLines<'a> {
    /// The first report line that says that the charge was paid out.
    pub charge: Option<&'a SettlementLine>,
    /// The sum of the charge's capture lines in the settlement report. An authorisation can be captured in several
    /// parts.
    captures: i64,
    undone: i64,
    refunds: i64,
    chargebacks: i64,
    /// The time of the latest settlement report line that takes money back, or that reverses such a line.
    pub changed_at: Option<Instant>,
}

impl ChargeSettlementLines<'_> {
    /// Returns the amount before anything is subtracted. All amounts are in minor units.
    pub(crate) fn gross_amount(&self) -> Option<i64> {
        let first = self.charge?.amount?.saturating_abs();
        Some(first.max(self.captures))
    }

    /// Returns what never arrived, such as the rest of a hold or a debit that bounced.
    pub(crate) fn uncollected_amount(&self) -> i64 {
        self.undone.saturating_abs()
    }

    pub(crate) fn captured_amount(&self) -> Option<i64> {
        let gross = self.gross_amount()?;
        Some(gross.saturating_sub(self.uncollected_amount()).max(0))
    }

    pub(crate) fn refunded_amount(&self) -> i64 {
        self.refunds.saturating_abs()
    }

    /// Whether the charge's refund lines add up to money received instead of money paid out. This may mean that a
    /// refund failed, and that the refund itself is in a report that was not loaded.
    pub(crate) fn has_net_credit_from_refund_lines(&self) -> bool {
        self.refunds > 0
    }

    pub(crate) fn chargeback_amount(&self) -> i64 {
        self.chargebacks.saturating_abs()
    }

    /// Whether the report has a refund, a chargeback or an uncollected amount for the charge.
    pub(crate) fn has_deductions(&self) -> bool {
        self.refunds != 0 || self.chargebacks != 0 || self.undone != 0
    }
}

/// Groups the report lines by charge. Duplicate lines count once. They are recognised by their
/// movement id or, without one, by their content.
pub(super) fn group_lines_by_charge<'a>(
    case: &'a SupportCase,
    ids: &ChargeIds<'a>,
) -> BTreeMap<&'a ProviderRef, ChargeSettlementLines<'a>> {
    let mut all: BTreeMap<_, ChargeSettlementLines<'_>> = BTreeMap::new();
    let mut known = BTreeSet::new();
    for line in case.settlements.iter().flatten() {
        let (Some(name), Some(kind)) = (
            line.provider_ref
                .as_ref()
                .filter(|id| !id.as_str().is_empty()),
            &line.kind,
        ) else {
            continue;
        };
        let kind = kind.to_ascii_lowercase();
        let same = match &line.movement {
            Some(movement) => (movement.as_str(), kind.clone(), None, None, None),
            None => (
                name.as_str(),
                kind.clone(),
                line.amount,
                line.currency.as_deref(),
                line.at,
            ),
        };
        if !known.insert(same) {
            continue;
        }
        let lines = all.entry(ids.main(name)).or_default();
        let amount = line.amount.unwrap_or(0);
        let sum = match (kind.as_str(), line.part) {
            ("charge", part) => {
                let is_first = lines
                    .charge
                    .is_none_or(|first| (line.at, line.amount) < (first.at, first.amount));
                if is_first {
                    lines.charge = Some(line);
                }
                if part == Some(SettlementLineRole::Capture) {
                    lines.captures = lines.captures.saturating_add(amount.saturating_abs());
                }
                continue;
            }
            ("refund", Some(SettlementLineRole::Undone)) => &mut lines.undone,
            ("refund", _) => &mut lines.refunds,
            ("chargeback", _) => &mut lines.chargebacks,
            _ => continue,
        };
        *sum = sum.saturating_add(amount);
        lines.changed_at = lines.changed_at.max(line.at);
    }
    all
}
