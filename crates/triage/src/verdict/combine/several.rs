//! Judges a customer who has paid several purchases once each. They may still be one purchase that was sent twice.

use crate::case::LoggedApiRequest;
use crate::verdict::conclude::PurchaseVerdict;
use crate::verdict::forming::by_purchase::{LinkedCharge, Purchase};
use crate::verdict::remarks::remark::Remark;
use crate::verdict::{Confidence, DoubleChargeVerdict, LooseEnd};
use payments::next_step::NextStep;
use payments::time::{Seconds, age};
use std::collections::BTreeSet;

/// Two orders this close together may be one purchase that was sent twice.
const POSSIBLE_DUPLICATE_ORDER_MAX_GAP: Seconds = Seconds(60);

/// Returns the verdict on several purchases that were each charged once.
pub(super) fn several_paid_purchases(
    paid: &[&Purchase<'_>],
    each: PurchaseVerdict,
) -> PurchaseVerdict {
    if !are_distinct_purchases(paid) {
        let why = "There are several unrefunded charges. An order id is missing, so it is not known \
         whether they are for one purchase.";
        return PurchaseVerdict {
            charges: each.charges,
            ..PurchaseVerdict::not_known(why.to_owned())
        };
    }
    let duplicate = explain_possible_duplicate_order(paid).map(|why| {
        Remark::lead(why)
            .needs(NextStep::Escalate)
            .at_most(Confidence::Medium)
            .only_about(LooseEnd::RepeatedOrder)
    });
    let count = Remark::lead(format!("{} purchases were paid, each once.", paid.len()));
    PurchaseVerdict {
        verdict: DoubleChargeVerdict::TwoOrders,
        note: None,
        remarks: duplicate
            .into_iter()
            .chain([count])
            .chain(each.remarks)
            .collect(),
        ..each
    }
}

/// Whether the paid purchases are clearly distinct, by their orders or by their scopes.
fn are_distinct_purchases(paid: &[&Purchase<'_>]) -> bool {
    let scopes: BTreeSet<_> = paid.iter().filter_map(|purchase| purchase.scope).collect();
    if scopes.len() == paid.len() {
        return true;
    }
    let orders: BTreeSet<_> = paid
        .iter()
        .filter_map(|purchase| purchase.order.as_deref())
        .collect();
    let both: BTreeSet<_> = paid
        .iter()
        .map(|purchase| (purchase.order.as_deref(), purchase.scope))
        .collect();
    // The same order id in two scopes is two orders. If one of them has no scope, it may be one
    // order.
    orders.len() == paid.len()
        || (both.len() == paid.len()
            && paid
                .iter()
                .all(|purchase| purchase.order.is_some() && purchase.scope.is_some()))
}

/// Explains why two orders may be one purchase: they have the same amount, and are seconds apart or
/// the first got an error.
fn explain_possible_duplicate_order(paid: &[&Purchase<'_>]) -> Option<String> {
    let mut paid: Vec<(&Purchase<'_>, &LinkedCharge<'_>)> = paid
        .iter()
        .filter_map(|purchase| Some((*purchase, purchase.unrefunded_charges().next()?)))
        .collect();
    paid.sort_by_key(|(purchase, charge)| (charge.seen.at, &purchase.name));
    paid.windows(2).find_map(|pair| {
        let [(first, one), (second, other)] = pair else {
            return None;
        };
        let same = (one.seen.charge.requested())
            .is_some_and(|money| Some(money) == other.seen.charge.requested())
            && purchase_customer(first) == purchase_customer(second);
        let soon = one
            .seen
            .at
            .zip(other.seen.at)
            .is_some_and(|(one, other)| age(one, other) <= POSSIBLE_DUPLICATE_ORDER_MAX_GAP);
        let failed = first
            .requests
            .iter()
            .copied()
            .any(got_server_error_or_timeout)
            && !first.requests.iter().copied().any(has_2xx_response);
        let why = match (same, soon, failed) {
            (true, _, true) => "the customer was shown an error for the first purchase",
            (true, true, false) => "they have the same amount and were paid within seconds",
            (true, false, false) | (false, ..) => return None,
        };
        let (first, second) = (&first.name, &second.name);
        Some(format!(
            "{first} and {second} may be one purchase, because {why}. Ask whether the \
             customer wanted both."
        ))
    })
}

fn got_server_error_or_timeout(request: &LoggedApiRequest) -> bool {
    request
        .status
        .is_some_and(|status| status >= 500 || status == 408)
}

fn has_2xx_response(request: &LoggedApiRequest) -> bool {
    request
        .status
        .is_some_and(|status| (200..300).contains(&status))
}

fn purchase_customer<'a>(purchase: &Purchase<'a>) -> Option<&'a str> {
    purchase
        .payments
        .iter()
        .find_map(|row| row.customer.as_deref())
}
