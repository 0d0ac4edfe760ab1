//! Keeps a ticket open when the payment has succeeded and its order is not paid, or when a placed
//! order has lost its hold.

use super::case_facts::{CaseFacts, Placed, Purchase};
use super::charge_state::ChargeState;
use super::conclude::PurchaseVerdict;
use super::next::Need;
use super::{Confidence, Verdict};
use crate::case::{OrderState, PaymentRow};
use payments::time::{Instant, Seconds, clock};

/// The time that an application gets to update the order. Rule I17 allows the same.
const GRACE: Seconds = Seconds(300);

pub(super) fn weigh(
    case_facts: &CaseFacts<'_>,
    purchase: &Purchase<'_>,
    judged: &mut PurchaseVerdict,
) {
    report_lapsed_hold(purchase, judged);
    let keeps_money = purchase
        .standing()
        .any(|charge| charge.seen.state == ChargeState::Taken);
    let rows = purchase.payments.iter();
    let worst = rows
        .filter_map(|row| Some((row.order_state?, *row)))
        .min_by_key(|(state, row)| (*state, row.updated_at, row.name()));
    let Some((state, row)) = worst.filter(|_| keeps_money) else {
        return;
    };
    let finding = describe(state, row);
    if matches!(state, OrderState::PartlyPaid | OrderState::LaterStatus) {
        judged.because.push(finding);
        return;
    }
    if let Some(end) = end_of_grace(row, case_facts.case.now) {
        let sentence = format!(
            "{finding} Your application may still be updating it. Check again at {}.",
            clock(end)
        );
        judged.because.insert(0, sentence);
        judged.needs.insert(Need::Time);
        judged.at_most(Confidence::Medium);
        return;
    }
    judged.because.insert(0, finding);
    // A look-up comes first, because it may show that the charge was refunded.
    if !judged.needs.contains(&Need::Lookup) {
        judged.needs.insert(Need::Person);
    }
    if state.is_unserved() && judged.verdict == Verdict::ChargedOnce {
        judged.verdict = Verdict::PaidNotRecorded;
        judged.note = None;
        let advice = "Complete the order in your application, or refund the charge.";
        let steps = purchase.steps(case_facts.case);
        let own = steps.filter(|step| step.next.is_none());
        let own = own.filter_map(|step| step.instruction.clone());
        let sentences = std::iter::once(advice.to_owned()).chain(own);
        judged.because.splice(1..1, sentences);
    }
}

/// An order that was placed on a hold is left without money when the hold ends uncaptured.
fn report_lapsed_hold(purchase: &Purchase<'_>, judged: &mut PurchaseVerdict) {
    let has_ended = |charge: &Placed<'_>| {
        matches!(
            charge.seen.state,
            ChargeState::Refused | ChargeState::Refunded
        )
    };
    let relies_on_hold = purchase.payments.iter().any(|row| row.holds_order);
    if relies_on_hold && !purchase.charges.is_empty() && purchase.charges.iter().all(has_ended) {
        judged.because.insert(
            0,
            format!(
                "The hold for {} has lapsed or was released, but the order is placed and nothing \
                 pays for it. Someone has to collect the money or cancel the order.",
                purchase.name
            ),
        );
        judged.needs.insert(Need::Person);
    }
}

/// Returns the end of the payment's grace time, if that is still ahead.
fn end_of_grace(row: &PaymentRow, now: Option<Instant>) -> Option<Instant> {
    let end = GRACE.after(row.updated_at.or(row.created_at)?);
    (now? < end).then_some(end)
}

fn describe(state: OrderState, row: &PaymentRow) -> String {
    let status = row.order_status.as_ref();
    let shown = status.map(|status| format!(" (status {status})"));
    let shown = shown.unwrap_or_default();
    let rest = match state {
        OrderState::Missing => "but its order does not exist".to_owned(),
        OrderState::Cancelled => format!("but its order is cancelled{shown}"),
        OrderState::Unpaid => format!("but its order is not paid{shown}"),
        OrderState::UnknownStatus => format!(
            "but it is not known whether its order is paid{shown}. If that status means paid, \
             add it to `paid` in the mapping's orders"
        ),
        OrderState::Undecided => {
            format!("but no paid order was found for it{shown}. Check what the customer received")
        }
        OrderState::Refunded => format!(
            "and our database shows a refund or a return for its order{shown}, but the charge \
             is not known to be refunded in full"
        ),
        OrderState::PartlyPaid => format!("and its order is not paid in full{shown}"),
        OrderState::LaterStatus => format!(
            "and its order is at a stage that follows payment{shown}. Add that status to `paid` \
             in the mapping's orders"
        ),
    };
    format!("Payment {} has succeeded, {rest}.", row.name())
}
