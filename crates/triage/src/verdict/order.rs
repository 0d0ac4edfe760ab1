//! Keeps a ticket open when the payment has succeeded and its order is not paid, or when a placed
//! order has lost its hold.

use super::case_facts::{EvidenceByPurchase, LinkedCharge, Purchase};
use super::charge_state::ChargeState;
use super::conclude::PurchaseVerdict;
use super::next::SupportFollowUpAction;
use super::{Confidence, DoubleChargeVerdict};
use crate::case::{OrderStateAfterSuccessfulPayment, PaymentRow};
use payments::time::{Instant, Seconds, format_time_of_day};

/// The time that an application gets to update the order after its payment succeeds. Rule I17 allows the same time.
const ORDER_UPDATE_GRACE_PERIOD: Seconds = Seconds(300);

pub(super) fn report_order_state(
    case_facts: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
    judged: &mut PurchaseVerdict,
) {
    report_lapsed_hold(purchase, judged);
    let keeps_money = purchase
        .unrefunded_charges()
        .any(|charge| charge.seen.state == ChargeState::Taken);
    let rows = purchase.payments.iter();
    let worst = rows
        .filter_map(|row| Some((row.order_state?, *row)))
        .min_by_key(|(state, row)| (*state, row.updated_at, row.id_for_display()));
    let Some((state, row)) = worst.filter(|_| keeps_money) else {
        return;
    };
    let finding = describe_order_state(state, row);
    if matches!(
        state,
        OrderStateAfterSuccessfulPayment::PartlyPaid
            | OrderStateAfterSuccessfulPayment::LaterStatus
    ) {
        judged.because.push(finding);
        return;
    }
    if let Some(end) = pending_order_update_deadline(row, case_facts.case.now) {
        let sentence = format!(
            "{finding} Your application may still be updating it. Check again at {}.",
            format_time_of_day(end)
        );
        judged.because.insert(0, sentence);
        judged.needs.insert(SupportFollowUpAction::Time);
        judged.lower_confidence_to(Confidence::Medium);
        return;
    }
    judged.because.insert(0, finding);
    // A look-up comes first, because it may show that the charge was refunded.
    if !judged.needs.contains(&SupportFollowUpAction::Lookup) {
        judged.needs.insert(SupportFollowUpAction::Person);
    }
    if state.is_missing_cancelled_or_unpaid() && judged.verdict == DoubleChargeVerdict::ChargedOnce
    {
        judged.verdict = DoubleChargeVerdict::PaidNotRecorded;
        judged.note = None;
        let advice = "Complete the order in your application, or refund the charge.";
        let steps = purchase.recovery_steps(case_facts.case);
        let own = steps.filter(|step| step.next.is_none());
        let own = own.filter_map(|step| step.instruction.clone());
        let sentences = std::iter::once(advice.to_owned()).chain(own);
        judged.because.splice(1..1, sentences);
    }
}

/// Adds a finding to the verdict if a placed order relies on an authorisation hold that ended without a capture, so
/// that nothing pays for the order.
fn report_lapsed_hold(purchase: &Purchase<'_>, judged: &mut PurchaseVerdict) {
    let has_ended = |charge: &LinkedCharge<'_>| {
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
        judged.needs.insert(SupportFollowUpAction::Person);
    }
}

/// Returns the end of the grace period in which the application may update the payment's order, if that is still ahead.
fn pending_order_update_deadline(row: &PaymentRow, now: Option<Instant>) -> Option<Instant> {
    let end = ORDER_UPDATE_GRACE_PERIOD.after(row.updated_at.or(row.created_at)?);
    (now? < end).then_some(end)
}

fn describe_order_state(state: OrderStateAfterSuccessfulPayment, row: &PaymentRow) -> String {
    let status = row.order_status.as_ref();
    let shown = status.map(|status| format!(" (status {status})"));
    let shown = shown.unwrap_or_default();
    let rest = match state {
        OrderStateAfterSuccessfulPayment::Missing => "but its order does not exist".to_owned(),
        OrderStateAfterSuccessfulPayment::Cancelled => format!("but its order is cancelled{shown}"),
        OrderStateAfterSuccessfulPayment::Unpaid => format!("but its order is not paid{shown}"),
        OrderStateAfterSuccessfulPayment::UnknownStatus => format!(
            "but it is not known whether its order is paid{shown}. If that status means paid, \
             add it to `paid` in the mapping's orders"
        ),
        OrderStateAfterSuccessfulPayment::Undecided => {
            format!("but no paid order was found for it{shown}. Check what the customer received")
        }
        OrderStateAfterSuccessfulPayment::Refunded => format!(
            "and our database shows a refund or a return for its order{shown}, but the charge \
             is not known to be refunded in full"
        ),
        OrderStateAfterSuccessfulPayment::PartlyPaid => {
            format!("and its order is not paid in full{shown}")
        }
        OrderStateAfterSuccessfulPayment::LaterStatus => format!(
            "and its order is at a stage that follows payment{shown}. Add that status to `paid` \
             in the mapping's orders"
        ),
    };
    format!("Payment {} has succeeded, {rest}.", row.id_for_display())
}
