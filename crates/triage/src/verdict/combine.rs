//! Combines the verdicts on single purchases into one answer.

use std::collections::{BTreeMap, BTreeSet};

use super::asked::{SelectedCasePurchases, select_purchases_named_in_case};
use super::case_facts::{EvidenceByPurchase, LinkedCharge, Purchase};
use super::conclude::{self, PurchaseVerdict};
use super::next::{SupportFollowUpAction, next};
use super::to_refund::surplus_charges_to_refund;
use super::{
    Confidence, DoubleChargeVerdict, OrderVerdict, SupportCaseVerdict, SupportNextStep, nearby,
    unattributed,
};
use crate::case::LoggedApiRequest;
use payments::calibration::LookUpCalibrationResult;
use payments::money::{Currency, Money, Totals};
use payments::time::{Seconds, age};

/// Two orders this close together may be one purchase that was sent twice.
const POSSIBLE_DUPLICATE_ORDER_MAX_GAP: Seconds = Seconds(60);

const MAX_REASON_SENTENCES: usize = 24;

/// Returns the verdict of the most urgent purchase, merged with all others that have the same
/// verdict.
pub(super) fn combine_purchase_verdicts(case_facts: &EvidenceByPurchase<'_>) -> SupportCaseVerdict {
    let purchases = match select_purchases_named_in_case(case_facts) {
        SelectedCasePurchases::Purchases(purchases) => purchases,
        SelectedCasePurchases::Absent(order) => {
            let why = format!(
                "Order {order} was not checked: the data of this case covers only other orders."
            );
            return case_verdict_from_purchase_verdict(
                PurchaseVerdict::not_known(why),
                Vec::new(),
                Totals::default(),
            );
        }
    };
    let mut ones: Vec<(&Purchase<'_>, PurchaseVerdict)> = purchases
        .iter()
        .map(|purchase| (*purchase, conclude::judge_purchase(case_facts, purchase)))
        .collect();
    ones.sort_by_key(|(_, one)| verdict_urgency_rank(one.verdict));
    let orders = ones
        .iter()
        .map(|(purchase, one)| summarise_order_verdict(purchase, one))
        .collect();
    let Some(verdict) = ones.first().map(|(_, one)| one.verdict) else {
        return case_verdict_from_purchase_verdict(
            judge_case_without_purchase(case_facts),
            orders,
            Totals::default(),
        );
    };
    let (same, _): (Vec<_>, Vec<_>) = ones
        .into_iter()
        .partition(|(_, one)| one.verdict == verdict);
    let twice = same
        .iter()
        .filter(|(_, one)| one.verdict == DoubleChargeVerdict::ChargedTwice);
    let too_much = twice
        .flat_map(|(purchase, _)| overcharged_amounts(purchase))
        .collect();
    let paid: Vec<&Purchase<'_>> = same.iter().map(|(purchase, _)| *purchase).collect();
    let charges: BTreeSet<_> = same
        .iter()
        .flat_map(|(_, one)| one.charges.iter().cloned())
        .collect();
    let several =
        verdict == DoubleChargeVerdict::ChargedOnce && charges.len() > 1 && paid.len() > 1;
    let mut one = merge_equal_verdicts(same);
    if several && !are_distinct_purchases(&paid) {
        let why = "There are several unrefunded charges. An order id is missing, so it is not known \
         whether they are for one purchase.";
        one = PurchaseVerdict {
            charges: one.charges,
            ..PurchaseVerdict::not_known(why.to_owned())
        };
    } else if several {
        one.verdict = DoubleChargeVerdict::TwoOrders;
        one.note = None;
        one.because
            .insert(0, format!("{} purchases were paid, each once.", paid.len()));
        if let Some(why) = explain_possible_duplicate_order(&paid) {
            one.because.insert(0, why);
            one.needs.insert(SupportFollowUpAction::Person);
            one.lower_confidence_to(Confidence::Medium);
        }
    }
    nearby::report_similar_customer_orders(case_facts.case, &mut one);
    one.because.truncate(MAX_REASON_SENTENCES);
    case_verdict_from_purchase_verdict(one, orders, too_much)
}

fn case_verdict_from_purchase_verdict(
    one: PurchaseVerdict,
    orders: Vec<OrderVerdict>,
    too_much: Totals,
) -> SupportCaseVerdict {
    let mut charges = one.charges;
    charges.sort();
    charges.dedup();
    SupportCaseVerdict {
        verdict: one.verdict,
        cause: one.cause,
        note: one.note,
        charges,
        next: next(&one.needs),
        confidence: one.confidence,
        story: one.story,
        because: one.because,
        missing: Vec::new(),
        too_much,
        orders,
    }
}

fn summarise_order_verdict(purchase: &Purchase<'_>, judged: &PurchaseVerdict) -> OrderVerdict {
    let next = next(&judged.needs);
    OrderVerdict {
        order: purchase.order.clone().map(payments::ids::OrderId::new),
        order_code: purchase.order_code.cloned(),
        verdict: judged.verdict,
        charges: judged.charges.clone(),
        taken: purchase
            .unrefunded_charges()
            .filter_map(net_captured_amount)
            .collect(),
        next,
        to_refund: if next == SupportNextStep::RefundOne {
            surplus_charges_to_refund(purchase)
        } else {
            Vec::new()
        },
        confidence: judged.confidence,
    }
}

/// Merges the verdicts on several purchases, which all have the same conclusion, into one verdict.
fn merge_equal_verdicts(all: Vec<(&Purchase<'_>, PurchaseVerdict)>) -> PurchaseVerdict {
    let mut all = all.into_iter().map(|(_, one)| one);
    let Some(mut first) = all.next() else {
        return PurchaseVerdict::not_known(String::new());
    };
    for other in all {
        first.confidence = first.confidence.max(other.confidence);
        first.needs.extend(other.needs);
        first.because.extend(other.because);
        first.charges.extend(other.charges);
        first.cause = first
            .cause
            .zip(other.cause)
            .map(|(one, other)| one.min(other))
            .or(first.cause)
            .or(other.cause);
        first.note = first.note.or(other.note);
        first.story = match (first.story, other.story) {
            (Some(one), Some(other)) => Some(format!("{one} {other}")),
            (one, other) => one.or(other),
        };
    }
    first
}

/// Returns the verdict for a support case in which no purchase was found.
fn judge_case_without_purchase(case_facts: &EvidenceByPurchase<'_>) -> PurchaseVerdict {
    let case = case_facts.case;
    if let Some(LookUpCalibrationResult::Failed { why }) = &case.calibration {
        PurchaseVerdict::not_known(why.clone())
    } else if !case.unattributed.is_empty() {
        let charges = case.unattributed.iter().take(MAX_REASON_SENTENCES);
        PurchaseVerdict {
            because: charges
                .map(unattributed::describe_unattributed_charge)
                .collect(),
            ..PurchaseVerdict::new(
                DoubleChargeVerdict::NotKnown,
                Confidence::Medium,
                [SupportFollowUpAction::Person],
            )
        }
    } else if case.charges.is_some() && case.payments.is_some() {
        let because =
            vec!["Neither the provider nor our database has a charge or a payment.".to_owned()];
        PurchaseVerdict {
            because,
            ..PurchaseVerdict::new(DoubleChargeVerdict::NotCharged, Confidence::Medium, [])
        }
    } else {
        PurchaseVerdict::not_known(
            "There is no charge or payment on which to base a verdict.".to_owned(),
        )
    }
}

/// Ranks verdicts. The most urgent one represents a case with several purchases.
fn verdict_urgency_rank(verdict: DoubleChargeVerdict) -> u8 {
    match verdict {
        DoubleChargeVerdict::ChargedTwice => 0,
        DoubleChargeVerdict::LatentDouble => 1,
        DoubleChargeVerdict::PaidNotRecorded => 2,
        DoubleChargeVerdict::NotKnown => 3,
        DoubleChargeVerdict::InDoubt => 4,
        DoubleChargeVerdict::TwoOrders => 5,
        DoubleChargeVerdict::ChargedOnce => 6,
        DoubleChargeVerdict::NotCharged => 7,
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
        let same = requested_amount(one)
            .is_some_and(|money| Some(money) == requested_amount(other))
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

/// Returns the requested amount of a charge, regardless of captures and refunds.
fn requested_amount(charge: &LinkedCharge<'_>) -> Option<Money> {
    let taken = || Some(charge.seen.kept?.saturating_add(charge.seen.returned));
    let asked = charge.seen.charge.and_then(|row| row.amount);
    Some(Money::new(asked.or_else(taken)?, charge.seen.currency?))
}

fn net_captured_amount(charge: &LinkedCharge<'_>) -> Option<Money> {
    Some(Money::new(charge.seen.kept?, charge.seen.currency?))
}

/// Returns the amounts to refund. If the charges to refund are not known, returns all but the
/// largest charge.
fn overcharged_amounts(purchase: &Purchase<'_>) -> Vec<Money> {
    let surplus = surplus_charges_to_refund(purchase);
    if !surplus.is_empty() {
        return surplus.into_iter().map(|charge| charge.money).collect();
    }
    let mut largest: BTreeMap<Currency, (usize, i64)> = BTreeMap::new();
    let standing: Vec<Money> = purchase
        .unrefunded_charges()
        .filter_map(net_captured_amount)
        .collect();
    for (nth, amount) in standing.iter().enumerate() {
        let known = largest
            .entry(amount.currency.clone())
            .or_insert((nth, amount.minor));
        if amount.minor > known.1 {
            *known = (nth, amount.minor);
        }
    }
    // Amounts in different currencies cannot be compared, so the earliest charge's currency is the
    // one that was owed.
    let owed = match standing.first() {
        Some(first) => largest.get(&first.currency).map(|(nth, _)| *nth),
        None => None,
    };
    standing
        .into_iter()
        .enumerate()
        .filter(|(nth, _)| Some(*nth) != owed)
        .map(|(_, amount)| amount)
        .collect()
}
