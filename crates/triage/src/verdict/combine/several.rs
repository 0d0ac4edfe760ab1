//! Judges a customer who has paid several purchases once each. They may still be one purchase that was sent twice.

use std::collections::BTreeSet;

use crate::verdict::conclude::PurchaseVerdict;
use crate::verdict::forming::{CaseCharge, Purchase};
use crate::verdict::remarks::remark::Remark;
use crate::verdict::{DoubleChargeVerdict, LooseEnd};
use payments::next_step::NextStep;
use payments::time::{Seconds, age};

/// Two orders this close together may be one purchase that was sent twice.
const MAX_DUPLICATE_GAP: Seconds = Seconds(60);

/// `merged` combines the verdicts on the purchases in `paid`, each of which was charged once.
pub(super) fn judge(paid: &[&Purchase<'_>], merged: PurchaseVerdict) -> PurchaseVerdict {
    if !are_distinct(paid) {
        let why = "There are several unrefunded charges. An order id is missing, so it is not known \
         whether they are for one purchase.";
        return PurchaseVerdict {
            charges: merged.charges,
            ..PurchaseVerdict::not_known(why.to_owned())
        };
    }
    let mut remarks = Vec::new();
    if let Some(why) = possible_duplicate(paid) {
        let remark = Remark::lead(why).needs(NextStep::Escalate).unsure();
        remarks.push(remark.only_about(LooseEnd::RepeatedOrder));
    }
    let count = format!("{} purchases were paid, each once.", paid.len());
    remarks.push(Remark::lead(count));
    remarks.extend(merged.remarks);
    PurchaseVerdict {
        verdict: DoubleChargeVerdict::TwoOrders,
        note: None,
        remarks,
        ..merged
    }
}

/// Whether every purchase has an order id of its own, or every one is an order of a known tenant.
fn are_distinct(paid: &[&Purchase<'_>]) -> bool {
    let orders: BTreeSet<_> = paid.iter().filter_map(|paid| paid.order.as_ref()).collect();
    orders.len() == paid.len() || paid.iter().all(|paid| paid.tenant.is_some())
}

/// Explains why two orders may be one purchase: they have the same amount, and are seconds apart or the first got an
/// error. Only purchases that directly follow each other in time are compared.
fn possible_duplicate(paid: &[&Purchase<'_>]) -> Option<String> {
    let mut paid: Vec<(&Purchase<'_>, &CaseCharge<'_>)> = paid
        .iter()
        .filter_map(|purchase| Some((*purchase, purchase.unrefunded_charges().next()?)))
        .collect();
    paid.sort_by_key(|(purchase, charge)| (charge.at(), &purchase.name));
    paid.windows(2).find_map(|pair| {
        let [(first, earlier), (second, later)] = pair else {
            return None;
        };
        let amount = earlier.observed.requested()?;
        if Some(amount) != later.observed.requested() || customer(first) != customer(second) {
            return None;
        }
        let why = if was_shown_error(first) {
            "the customer was shown an error for the first purchase"
        } else if age(earlier.at()?, later.at()?) <= MAX_DUPLICATE_GAP {
            "they have the same amount and were paid within seconds"
        } else {
            return None;
        };
        let (first, second) = (&first.name, &second.name);
        Some(format!(
            "{first} and {second} may be one purchase, because {why}. Ask whether the \
             customer wanted both."
        ))
    })
}

/// Whether a request of the purchase ended in a server error or a timeout, and none succeeded.
fn was_shown_error(purchase: &Purchase<'_>) -> bool {
    let mut statuses = purchase.requests.iter().filter_map(|row| row.status);
    let has_succeeded = statuses.clone().any(|status| (200..300).contains(&status));
    !has_succeeded && statuses.any(|status| status >= 500 || status == 408)
}

fn customer<'a>(purchase: &Purchase<'a>) -> Option<&'a str> {
    purchase
        .payments
        .iter()
        .find_map(|row| row.customer.as_deref())
}
