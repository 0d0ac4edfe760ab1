//! Adds to the verdict the customer's other purchases of the same amount.
//!
//! A customer who was wrongly told that a payment failed orders again, and then asks about the order that was confirmed.

use super::remark::Remark;
use crate::case::{NearbyCustomerOrder, SupportCase};
use crate::verdict::cause::format_optional_time;
use crate::verdict::conclude::PurchaseVerdict;
use crate::verdict::{ChargedOnceNote, Confidence, DoubleChargeVerdict, LooseEnd};
use payments::ids::{PaymentId, ProviderRef};
use payments::next_step::NextStep;

/// Returns the charges of the customer's other payments, if the shop has no orders that would tell them from this one.
pub(crate) fn charges_without_orders(case: &SupportCase) -> Vec<ProviderRef> {
    if !case.payments.iter().flatten().all(|row| row.orderless) {
        return Vec::new();
    }
    let orderless = case
        .nearby
        .iter()
        .filter(|nearby| nearby.payment.order.is_none());
    orderless
        .flat_map(|nearby| nearby.charges.clone())
        .collect()
}

/// Whether the customer has paid another of these purchases, with a charge that this verdict does not have.
pub(crate) fn has_other_charge(case: &SupportCase, own: &PurchaseVerdict) -> bool {
    let mut charges = case.nearby.iter().flat_map(|nearby| &nearby.charges);
    charges.any(|charge| !own.charges.contains(charge))
}

/// Returns one remark for each other purchase. It leads only if that purchase needs a step and this one is all clear.
pub(crate) fn remarks(case: &SupportCase, own: &PurchaseVerdict) -> Vec<Remark> {
    // A verdict that already needs action is not delayed by another order.
    let is_all_clear = matches!(
        own.verdict,
        DoubleChargeVerdict::ChargedOnce | DoubleChargeVerdict::NotCharged
    );
    let mut all = Vec::new();
    for nearby in other_purchases(case) {
        let (sentence, need) = sentence_and_step(nearby);
        all.push(match need {
            Some(need) if is_all_clear => Remark::lead(sentence)
                .needs(need)
                .unsure()
                .only_about(is_repeated_order(nearby, own).then_some(LooseEnd::RepeatedOrder)),
            Some(_) | None => Remark::detail(sentence),
        });
    }
    all
}

fn other_purchases(case: &SupportCase) -> Vec<&NearbyCustomerOrder> {
    let mut orders: Vec<&NearbyCustomerOrder> = case.nearby.iter().collect();
    // Skip orders that are already part of the case, as when a customer asks about all their orders.
    orders.retain(|nearby| {
        let mut rows = case.payments.iter().flatten();
        !rows.any(|row| row.purchase_id() == nearby.payment.purchase_id())
    });
    orders.sort_by_key(|nearby| (nearby.payment.purchase_id(), nearby.payment.created_at));
    orders.dedup_by(|order, other| order.payment.purchase_id() == other.payment.purchase_id());
    orders
}

fn sentence_and_step(nearby: &NearbyCustomerOrder) -> (String, Option<NextStep>) {
    let row = &nearby.payment;
    let order = row.order_code.as_ref().or(row.order.as_ref());
    let opening = format!(
        "The same customer also has {} for the same amount, created at {}.",
        order.map_or_else(
            || format!(
                "payment {}",
                row.id.as_ref().map_or("without an id", PaymentId::as_str)
            ),
            |order| format!("order {order}")
        ),
        format_optional_time(row.created_at)
    );
    let unit = if order.is_some() { "order" } else { "payment" };
    let charges: Vec<&str> = nearby.charges.iter().map(ProviderRef::as_str).collect();
    let (finding, need) = match nearby.verdict {
        Some(DoubleChargeVerdict::NotCharged) => (format!("That {unit} was not charged."), None),
        Some(DoubleChargeVerdict::InDoubt) => (
            format!("That {unit} has not been charged so far, and is still open."),
            None,
        ),
        Some(verdict) if verdict != DoubleChargeVerdict::NotKnown => (
            format!(
                "That {unit} was charged with {} ({}). The customer may not have wanted \
                 both {unit}s.",
                charges.join(", "),
                verdict.as_str().replace('_', " ")
            ),
            Some(NextStep::Escalate),
        ),
        Some(_) => (
            format!("It is not known whether that {unit} was charged."),
            Some(NextStep::Escalate),
        ),
        None => (
            format!("That {unit} was not looked up at the provider."),
            Some(NextStep::LookUp),
        ),
    };
    (format!("{opening} {finding}"), need)
}

/// Whether this is surely a separate order with one charge that was kept. The only question is then whether it was wanted.
fn is_repeated_order(nearby: &NearbyCustomerOrder, own: &PurchaseVerdict) -> bool {
    // A payment without an order may be a second charge of this purchase.
    let is_separate =
        nearby.payment.order.is_some() && nearby.charges.iter().all(|id| !own.charges.contains(id));
    let is_paid_once = matches!(
        nearby.verdict,
        Some(DoubleChargeVerdict::ChargedOnce | DoubleChargeVerdict::PaidNotRecorded)
    );
    let keeps_one_charge =
        nearby.charges.len() == 1 && nearby.note != Some(ChargedOnceNote::Refunded);
    is_separate && is_paid_once && keeps_one_charge && nearby.confidence == Some(Confidence::High)
}
