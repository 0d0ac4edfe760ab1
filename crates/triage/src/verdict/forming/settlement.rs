//! Applies the settlement report to the charges. The provider writes that report after the money has moved.

use super::charge_state::{ChargeStateSource, Contradiction, MergedCharge};
use super::names::{ChargeAliases, SettlementMatchCandidate};
use super::report::{ChargeSettlementLines, group_lines_by_charge};
use crate::case::{Charge, SettlementLine, SupportCase};
use payments::evidence::{ChargeStatusClass, DisputeState};
use std::collections::BTreeMap;

/// Updates the state of each charge from the settlement report, which the provider writes after the money has moved.
pub(super) fn apply_settlement_report<'a>(
    case: &'a SupportCase,
    names: &mut ChargeAliases<'a>,
    all: &mut BTreeMap<&'a str, MergedCharge<'a>>,
    contradictions: &mut Vec<Contradiction>,
) {
    let lines = group_lines_by_charge(case, names);
    if lines.is_empty() {
        return;
    }
    let paid: BTreeMap<&str, &SettlementLine> = lines
        .iter()
        .filter_map(|(name, lines)| Some((*name, lines.charge?)))
        .collect();
    let known: Vec<SettlementMatchCandidate<'a>> = all
        .iter()
        .filter(|(_, seen)| seen.status() != ChargeStatusClass::Failed)
        .map(|(name, seen)| SettlementMatchCandidate {
            name,
            amount: (seen.charge.captured_minor())
                .filter(|captured| *captured != 0)
                .or(seen.row.and_then(Charge::amount)),
            currency: Some(seen.charge.money.currency.clone()).filter(|code| !code.is_empty()),
            at: seen.at,
            is_upper_limit: seen.source == ChargeStateSource::Database,
        })
        .collect();
    let unsure = names.match_settlement_lines(&known, &paid, |name| {
        lines
            .get(name)
            .is_some_and(ChargeSettlementLines::has_deductions)
    });
    for (_, seen) in all.iter_mut().filter(|(name, _)| unsure.contains(*name)) {
        seen.warning = Some(
            "the settlement report has a charge of this amount under another id, which is \
             most likely the same charge",
        );
    }
    for (name, lines) in &group_lines_by_charge(case, names) {
        match all.get_mut(name) {
            Some(seen) => {
                if let Some(what) = apply_settlement_lines(seen, lines) {
                    contradictions.push(Contradiction::about_charge_or_payment(name, what));
                }
            }
            None => {
                if let Some(line) = lines.charge {
                    let mut seen = MergedCharge::new(name, ChargeStateSource::Reported, line.at)
                        .with_amount(lines.captured_amount(), line.currency.as_deref());
                    seen.line = Some(line);
                    if is_reversed_as_failed(&seen, lines) {
                        seen.charge.class = ChargeStatusClass::Failed;
                    } else {
                        subtract_refunds_and_chargebacks(&mut seen, lines);
                    }
                    all.insert(name, seen);
                }
            }
        }
    }
}

/// Applies a charge's report lines to its state. Returns a contradiction, if there is one.
fn apply_settlement_lines<'a>(
    seen: &mut MergedCharge<'a>,
    lines: &ChargeSettlementLines<'a>,
) -> Option<String> {
    seen.line = lines.charge;
    let name = seen.name.clone();
    if is_reversed_as_failed(seen, lines) {
        if seen.charge.holds_money()
            && seen.source == ChargeStateSource::Provider
            && is_lookup_after_last_deduction(seen, lines)
        {
            seen.charge.class = ChargeStatusClass::Pending;
            return Some(format!(
                "the provider says that charge {name} was captured, but its settlement \
                 report says that it failed"
            ));
        }
        if seen.charge.holds_money() {
            seen.charge.class = ChargeStatusClass::Failed;
            seen.source = ChargeStateSource::Reported;
        }
        return None;
    }
    if let Some(line) = lines.charge {
        let taken = lines.captured_amount();
        match seen.status() {
            ChargeStatusClass::Failed => {
                seen.charge.class = ChargeStatusClass::Pending;
                return Some(format!(
                    "the provider says that charge {name} failed, but its settlement report \
                     lists it as captured"
                ));
            }
            ChargeStatusClass::Authorised
            | ChargeStatusClass::Open
            | ChargeStatusClass::Pending
            | ChargeStatusClass::Unrecognised
                if seen
                    .asked_at
                    .zip(line.at)
                    .is_none_or(|(asked, at)| asked < at) =>
            {
                seen.mark_as_captured(taken);
            }
            ChargeStatusClass::Authorised
            | ChargeStatusClass::Open
            | ChargeStatusClass::Pending
            | ChargeStatusClass::Settled
            | ChargeStatusClass::Unrecognised => {
                seen.charge.class = ChargeStatusClass::Pending;
                return Some(format!(
                    "the provider says that charge {name} is not captured, but its \
                     settlement report lists it as captured"
                ));
            }
            ChargeStatusClass::Succeeded
            | ChargeStatusClass::Refunding
            | ChargeStatusClass::Disputed
            | ChargeStatusClass::ChargedBack
            | ChargeStatusClass::Reversed => {
                if seen.source == ChargeStateSource::Database {
                    seen.source = ChargeStateSource::Reported;
                    if lines.uncollected_amount() > 0 {
                        seen.charge.money.captured = taken;
                    }
                }
            }
        }
    }
    subtract_refunds_and_chargebacks(seen, lines);
    None
}

/// Whether the report reverses the whole charge as failed, as it does for a debit that bounced.
fn is_reversed_as_failed(seen: &MergedCharge<'_>, lines: &ChargeSettlementLines<'_>) -> bool {
    let asked_for = seen.row.and_then(Charge::amount);
    let whole = lines
        .gross_amount()
        .or(asked_for)
        .or(seen.charge.captured_minor());
    lines.uncollected_amount() > 0 && whole.is_some_and(|whole| lines.uncollected_amount() >= whole)
}

/// Whether the provider was asked about the charge after the last settlement report line that takes money back.
fn is_lookup_after_last_deduction(
    seen: &MergedCharge<'_>,
    lines: &ChargeSettlementLines<'_>,
) -> bool {
    (seen.asked_at.zip(lines.changed_at)).is_some_and(|(asked, changed)| asked >= changed)
}

/// Subtracts the settlement report's refunds and chargebacks from the charge's amount, except those that a later
/// provider lookup has explained, such as a failed refund or a won dispute.
fn subtract_refunds_and_chargebacks(
    seen: &mut MergedCharge<'_>,
    lines: &ChargeSettlementLines<'_>,
) {
    let taken = seen.charge.captured_minor();
    let known = seen.charge.refunded_minor();
    let mut refunded = lines.refunded_amount();
    let mut charged_back = lines.chargeback_amount();
    if seen.source == ChargeStateSource::Provider {
        // Some reports list a whole hold as the charge, and what was not captured as a refund.
        let not_captured = lines.captured_amount().zip(taken);
        let not_captured = not_captured.map_or(0, |(listed, taken)| listed.saturating_sub(taken));
        refunded = refunded.saturating_sub(not_captured.max(0));
    }
    if is_lookup_after_last_deduction(seen, lines) {
        refunded = refunded.saturating_sub(seen.failed_refund_amount());
        if lines.has_net_credit_from_refund_lines() && !seen.charge.details.refunds.is_empty() {
            refunded = 0;
        }
        if seen.charge.details.dispute == Some(DisputeState::Won) {
            charged_back = 0;
        }
    }
    // The provider and the report may list the same refund, so use the larger figure and not the
    // sum.
    let returned = refunded.max(known).saturating_add(charged_back);
    if seen.status().has_ever_moved_money() && returned > known {
        apply_refund_or_chargeback(seen, taken, returned, charged_back > 0);
    }
}

fn apply_refund_or_chargeback(
    seen: &mut MergedCharge<'_>,
    taken: Option<i64>,
    returned: i64,
    charged_back: bool,
) {
    // Refunds and chargebacks together can exceed the captured amount. Nothing is left then.
    let returned = taken.map_or(returned, |taken| returned.min(taken));
    seen.charge.money.refunded = Some(returned);
    if taken.is_some_and(|taken| returned >= taken && taken > 0) {
        seen.charge.class = if charged_back {
            ChargeStatusClass::ChargedBack
        } else {
            ChargeStatusClass::Reversed
        };
    }
}
