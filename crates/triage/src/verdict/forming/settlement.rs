//! Applies the settlement report to the charges. The provider writes that report after the money has moved.

use std::collections::BTreeMap;

use super::charge_state::{ChargeStateSource, Contradiction, MergedCharge};
use super::names::{ChargeAliases, SettlementMatchCandidate};
use super::report::{ChargeSettlementLines, group_lines_by_charge};
use crate::case::{Charge, SettlementLine, SupportCase};
use payments::evidence::{ChargeStatusClass, DisputeState, RefundState};

pub(super) fn apply<'a>(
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
            amount: seen
                .charge
                .captured_minor()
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
    // Matching has joined ids, so the lines have to be grouped again.
    for (name, lines) in &group_lines_by_charge(case, names) {
        if let Some(seen) = all.get_mut(name) {
            if let Some(what) = apply_lines(seen, lines) {
                contradictions.push(Contradiction::about(name, what));
            }
        } else if let Some(line) = lines.charge {
            let mut seen = MergedCharge::new(name, ChargeStateSource::Reported, line.at)
                .with_amount(lines.captured_amount(), line.currency.as_deref());
            seen.line = Some(line);
            if has_bounced(&seen, lines) {
                seen.charge.class = ChargeStatusClass::Failed;
            } else {
                subtract_returned(&mut seen, lines);
            }
            all.insert(name, seen);
        }
    }
}

/// Applies a charge's report lines to its state. Returns a contradiction, if there is one.
fn apply_lines<'a>(
    seen: &mut MergedCharge<'a>,
    lines: &ChargeSettlementLines<'a>,
) -> Option<String> {
    seen.line = lines.charge;
    if has_bounced(seen, lines) {
        if !seen.charge.holds_money() {
            return None;
        }
        // A lookup after the bounce should have shown it.
        if seen.source == ChargeStateSource::Provider && is_lookup_newer(seen, lines) {
            return Some(contradict(seen, "was captured", "says that it failed"));
        }
        seen.charge.class = ChargeStatusClass::Failed;
        seen.source = ChargeStateSource::Reported;
        return None;
    }
    if let Some(line) = lines.charge {
        let taken = lines.captured_amount();
        match seen.status() {
            ChargeStatusClass::Failed => {
                return Some(contradict(seen, "failed", "lists it as captured"));
            }
            ChargeStatusClass::Authorised
            | ChargeStatusClass::Open
            | ChargeStatusClass::Pending
            | ChargeStatusClass::Settled
            | ChargeStatusClass::Unrecognised => {
                // A charge that was not final may have been captured since the lookup.
                let is_final = seen.status() == ChargeStatusClass::Settled;
                let times = seen.asked_at.zip(line.at);
                if is_final || times.is_some_and(|(asked, captured)| asked >= captured) {
                    return Some(contradict(seen, "is not captured", "lists it as captured"));
                }
                seen.mark_as_captured(taken);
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
    subtract_returned(seen, lines);
    None
}

/// Either source may be right, so the charge counts as neither captured nor failed.
fn contradict(seen: &mut MergedCharge<'_>, provider: &str, report: &str) -> String {
    seen.charge.class = ChargeStatusClass::Pending;
    let name = &seen.name;
    format!("the provider says that charge {name} {provider}, but its settlement report {report}")
}

/// Whether the report reverses the whole charge as failed, as it does for a debit that bounced.
fn has_bounced(seen: &MergedCharge<'_>, lines: &ChargeSettlementLines<'_>) -> bool {
    let asked_for = seen.row.and_then(Charge::amount);
    let whole = lines
        .gross_amount()
        .or(asked_for)
        .or(seen.charge.captured_minor());
    lines.uncollected_amount() > 0 && whole.is_some_and(|whole| lines.uncollected_amount() >= whole)
}

/// Whether the provider was asked about the charge after the last settlement report line that takes money back.
fn is_lookup_newer(seen: &MergedCharge<'_>, lines: &ChargeSettlementLines<'_>) -> bool {
    let times = seen.asked_at.zip(lines.changed_at);
    times.is_some_and(|(asked, changed)| asked >= changed)
}

/// Subtracts the settlement report's refunds and chargebacks from the charge's amount, except those that a later
/// provider lookup has explained, such as a failed refund or a won dispute.
fn subtract_returned(seen: &mut MergedCharge<'_>, lines: &ChargeSettlementLines<'_>) {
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
    if is_lookup_newer(seen, lines) {
        let refunds = seen.charge.details.refunds.iter();
        let failed = refunds
            .filter(|refund| refund.state == RefundState::Failed)
            .filter_map(|refund| refund.amount);
        refunded = refunded.saturating_sub(failed.fold(0, i64::saturating_add));
        if lines.has_net_credit_from_refund_lines() && !seen.charge.details.refunds.is_empty() {
            refunded = 0;
        }
        if seen.charge.details.dispute == Some(DisputeState::Won) {
            charged_back = 0;
        }
    }
    // The provider and the report may list the same refund, so use the larger figure and not the sum.
    let returned = refunded.max(known).saturating_add(charged_back);
    if !seen.status().has_ever_moved_money() || returned <= known {
        return;
    }
    // Refunds and chargebacks together can exceed the captured amount. Nothing is left then.
    let returned = taken.map_or(returned, |taken| returned.min(taken));
    seen.charge.money.refunded = Some(returned);
    if taken.is_some_and(|taken| returned >= taken && taken > 0) {
        seen.charge.class = if charged_back > 0 {
            ChargeStatusClass::ChargedBack
        } else {
            ChargeStatusClass::Reversed
        };
    }
}
