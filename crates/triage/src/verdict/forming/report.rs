//! Sums up the settlement report lines of each charge.

use std::collections::{BTreeMap, BTreeSet};

use super::names::{ChargeAliases, non_empty_provider_ref};
use crate::case::{SettlementLine, SettlementLineRole, SupportCase};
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
    /// Returns the amount of the settlement report's lines of type `charge` for this charge, in minor units, before
    /// anything is subtracted.
    pub(crate) fn gross_amount(&self) -> Option<i64> {
        let first = self.charge?.amount?.saturating_abs();
        Some(first.max(self.captures))
    }

    /// Returns the part of the charge that the merchant never received, such as the rest of an authorisation hold after
    /// a partial capture, or a direct debit that bounced.
    pub(crate) fn uncollected_amount(&self) -> i64 {
        self.undone.saturating_abs()
    }

    /// Returns the amount that was really captured, in minor units.
    pub(crate) fn captured_amount(&self) -> Option<i64> {
        Some(
            self.gross_amount()?
                .saturating_sub(self.uncollected_amount())
                .max(0),
        )
    }

    /// Returns the refunded amount without chargebacks, in minor units.
    pub(crate) fn refunded_amount(&self) -> i64 {
        self.refunds.saturating_abs()
    }

    /// Whether the charge's refund lines add up to money received instead of money paid out. This may mean that a
    /// refund failed, and that the refund itself is in a report that was not loaded.
    pub(crate) fn has_net_credit_from_refund_lines(&self) -> bool {
        self.refunds > 0
    }

    /// Returns the amount that was charged back, in minor units.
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
pub(crate) fn group_lines_by_charge<'a>(
    case: &'a SupportCase,
    names: &ChargeAliases<'a>,
) -> BTreeMap<&'a str, ChargeSettlementLines<'a>> {
    let mut all: BTreeMap<&str, ChargeSettlementLines<'_>> = BTreeMap::new();
    let mut known = BTreeSet::new();
    for line in case.settlements.iter().flatten() {
        let (Some(name), Some(kind)) = (
            non_empty_provider_ref(line.provider_ref.as_ref()),
            &line.kind,
        ) else {
            continue;
        };
        let kind = kind.to_ascii_lowercase();
        let same = match &line.movement {
            Some(movement) => (movement.as_str(), kind.clone(), None, None, None),
            None => (
                name,
                kind.clone(),
                line.amount,
                line.currency.as_deref(),
                line.at,
            ),
        };
        if !known.insert(same) {
            continue;
        }
        let lines = all.entry(names.main(name)).or_default();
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
