//! Applies the settlement report to the charges. The provider writes that report after the money has moved.

use super::charges::{CaseCharge, ChargeSource, ChargesById};
use super::ids::{ChargeIds, are_of_one_kind};
use super::report::{ChargeSettlementLines, group_lines_by_charge};
use crate::case::{SettlementLine, SupportCase, money_if_known};
use payments::balance::MAX_PROVIDER_CLOCK_SKEW;
use payments::evidence::reported::ChargeChangeKind;
use payments::evidence::{ChargeStatusClass, DisputeState, RefundState};
use payments::ids::ProviderRef;
use payments::time::{Seconds, gap};

/// The longest time between a charge and its line in a settlement report.
const MAX_SETTLEMENT_DELAY: Seconds = Seconds(14 * 24 * 3_600);

pub(super) fn apply<'a>(case: &'a SupportCase, ids: &mut ChargeIds<'a>, all: &mut ChargesById<'a>) {
    join_second_ids(case, ids, all);
    for (id, lines) in group_lines_by_charge(case, ids) {
        if let Some(line) = lines.charge
            && !all.contains_key(id)
        {
            let money = money_if_known(lines.captured_amount(), line.currency.as_ref());
            all.insert(
                id,
                CaseCharge::captured(id, money, line.at, ChargeSource::Reported),
            );
        }
        if let Some(charge) = all.get_mut(id) {
            charge.line = lines.charge;
            apply_lines(charge, &lines);
        }
    }
}

/// A report may list a known charge under an id that nothing else shows. Counting it again would make a double charge.
fn join_second_ids<'a>(case: &'a SupportCase, ids: &mut ChargeIds<'a>, all: &mut ChargesById<'a>) {
    let by_id = group_lines_by_charge(case, ids);
    let mut strange: Vec<_> = by_id
        .iter()
        .filter(|(id, _)| !all.contains_key(*id))
        .collect();
    strange.sort_by_key(|(_, lines)| lines.charge.map(|line| line.at));
    // Among several candidates, it is not certain whose a refund is.
    let has_deductions = strange.iter().any(|(_, lines)| lines.has_deductions());
    let mut free: Vec<_> = all.iter_mut().collect();
    free.retain(|(id, _)| by_id.get(*id).is_none_or(|lines| lines.charge.is_none()));
    let is_ambiguous = has_deductions && (free.len() > 1 || strange.len() > 1);
    for (id, lines) in strange {
        let Some(line) = lines.charge else { continue };
        let fitting = free
            .iter()
            .enumerate()
            .filter(|(_, (_, charge))| fits(charge, id, line));
        let nearest = fitting.min_by_key(|(_, (_, charge))| {
            (charge.at().zip(line.at)).map_or(Seconds(u64::MAX), |(made, at)| gap(made, at))
        });
        let Some((place, _)) = nearest else { continue };
        let (main, charge) = free.remove(place);
        if is_ambiguous || are_of_one_kind([main, id]).is_none() {
            charge.warning = Some(
                "the settlement report has a charge of this amount under another id, which is \
                 most likely the same charge",
            );
        }
        ids.join(id, main);
    }
}

fn fits(charge: &CaseCharge<'_>, id: &ProviderRef, line: &SettlementLine) -> bool {
    let listed = money_if_known(line.amount.map(i64::saturating_abs), line.currency.as_ref());
    let Some((listed, known)) = listed.zip(charge.observed.captured_or_requested()) else {
        return false;
    };
    // A row has only the amount that was requested, of which less may have been captured.
    let is_part = charge.source == ChargeSource::Database && listed.minor < known.minor;
    let is_soon = charge.at().zip(line.at).is_none_or(|(made, at)| {
        MAX_PROVIDER_CLOCK_SKEW.before(made) <= at && at <= MAX_SETTLEMENT_DELAY.after(made)
    });
    (listed == known || (is_part && listed.currency == known.currency))
        && is_soon
        && charge.status() != ChargeStatusClass::Failed
        && are_of_one_kind([charge.id(), id]) != Some(true)
}

fn apply_lines(charge: &mut CaseCharge<'_>, lines: &ChargeSettlementLines<'_>) {
    let uncollected = lines.uncollected_amount();
    let whole = lines.gross_amount().unwrap_or(charge.observed.money.amount);
    // The report reverses the whole charge, as it does for a debit that bounced.
    if uncollected > 0 && uncollected >= whole {
        if charge.observed.holds_money() && charge.was_asked_after(lines.changed_at) {
            charge.contradict("was captured, but its settlement report says that it failed");
        } else if charge.observed.holds_money() {
            charge.observed.class = ChargeStatusClass::Failed;
            charge.source = ChargeSource::Reported;
        }
        return;
    }
    if let Some(line) = lines.charge {
        let taken = lines.captured_amount();
        if charge.source == ChargeSource::Database && uncollected > 0 {
            charge.observed.money.captured = taken;
        }
        let capture = (ChargeChangeKind::Taken, line.at, taken);
        charge.apply([capture], "its settlement report");
    }
    subtract_returned(charge, lines);
}

/// Subtracts the settlement report's refunds and chargebacks from the charge's amount, except those that a later
/// provider lookup has explained, such as a failed refund or a won dispute.
fn subtract_returned(charge: &mut CaseCharge<'_>, lines: &ChargeSettlementLines<'_>) {
    let taken = charge.observed.captured_minor();
    let known = charge.observed.refunded_minor();
    let mut refunded = lines.refunded_amount();
    let mut charged_back = lines.chargeback_amount();
    if charge.source == ChargeSource::Provider {
        // Some reports list a whole hold as the charge, and what was not captured as a refund.
        let not_captured = lines.captured_amount().zip(taken);
        let not_captured = not_captured.map_or(0, |(listed, taken)| listed.saturating_sub(taken));
        refunded = refunded.saturating_sub(not_captured.max(0));
    }
    if charge.was_asked_after(lines.changed_at) {
        let refunds = charge.observed.details.refunds.iter();
        let failed = refunds
            .filter(|refund| refund.state == RefundState::Failed)
            .filter_map(|refund| refund.amount);
        refunded = refunded.saturating_sub(failed.fold(0, i64::saturating_add));
        if lines.has_net_credit_from_refund_lines() && !charge.observed.details.refunds.is_empty() {
            refunded = 0;
        }
        if charge.observed.details.dispute == Some(DisputeState::Won) {
            charged_back = 0;
        }
    }
    // The provider and the report may list the same refund, so use the larger figure and not the sum.
    let returned = refunded.max(known).saturating_add(charged_back);
    if !charge.status().has_ever_moved_money() || returned <= known {
        return;
    }
    // Refunds and chargebacks together can exceed the captured amount. Nothing is left then.
    let returned = taken.map_or(returned, |taken| returned.min(taken));
    charge.observed.money.refunded = Some(returned);
    if taken.is_some_and(|taken| returned >= taken && taken > 0) {
        charge.observed.class = if charged_back > 0 {
            ChargeStatusClass::ChargedBack
        } else {
            ChargeStatusClass::Reversed
        };
    }
}
