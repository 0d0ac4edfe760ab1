//! Combines the verdicts on single purchases into one answer.

mod several;

use std::collections::BTreeSet;

use super::conclude::{self, PurchaseVerdict};
use super::forming::selection::{SelectedCasePurchases, select_purchases_named_in_case};
use super::forming::{CasePurchases, Purchase};
use super::remarks::remark::Remark;
use super::remarks::{awaited, declined, nearby, payer, unattributed};
use super::to_refund::charges_to_refund;
use super::{DoubleChargeVerdict, OrderBalance, OrderVerdict, SupportCaseVerdict};
use crate::case::{Charge, SupportCase};
use payments::evidence::LookUpCalibrationResult;
use payments::ids::OrderId;
use payments::money::{Money, Totals};
use payments::next_step::NextStep;

const MAX_REASON_SENTENCES: usize = 24;

/// Returns the verdict of the most urgent purchase, merged with all others that have the same verdict.
pub(super) fn combine_purchase_verdicts(evidence: &CasePurchases<'_>) -> SupportCaseVerdict {
    let case = evidence.case;
    let purchases = match select_purchases_named_in_case(evidence) {
        SelectedCasePurchases::Purchases(purchases) => purchases,
        // A verdict on the other orders would be read as one on the order that was asked about.
        SelectedCasePurchases::Absent(order) => {
            return case_verdict(PurchaseVerdict::not_known(format!(
                "Order {order} was not checked: the data of this case covers only other orders."
            )));
        }
    };
    let mut all: Vec<(&Purchase<'_>, PurchaseVerdict)> = purchases
        .iter()
        .map(|purchase| (*purchase, conclude::judge_purchase(evidence, purchase)))
        .collect();
    all.sort_by_key(|(_, judged)| rank(judged.verdict));
    let Some(verdict) = all.first().map(|(_, judged)| judged.verdict) else {
        return case_verdict(without_purchase(case));
    };
    // The payer's charges that have no row are in no purchase, so a milder verdict would hide them.
    let rowless = payer::judge_rowless_charges(case);
    if let Some(first) = rowless.first()
        && rank(first.verdict) < rank(verdict)
    {
        return case_verdict(merge(rowless));
    }

    let orders = all
        .iter()
        .map(|(purchase, judged)| order_verdict(evidence, purchase, judged))
        .collect();
    all.retain(|(_, judged)| judged.verdict == verdict);
    let (purchases, verdicts): (Vec<_>, Vec<_>) = all.into_iter().unzip();
    let mut merged = merge(verdicts);
    // A customer who sees several charges must not be told that there was one.
    let has_several_charges = BTreeSet::from_iter(&merged.charges).len() > 1;
    if verdict == DoubleChargeVerdict::ChargedOnce && purchases.len() > 1 && has_several_charges {
        merged = several::judge(&purchases, merged);
    }
    let mut remarks = nearby::remarks(case, &merged);
    remarks.extend(payer::remarks(case, &purchases, merged.verdict));
    merged.remarks.splice(..0, remarks);
    payer::doubt_single_charge(case, &mut merged);
    // The customer sees both charges on one statement, whichever purchase was asked about.
    if merged.verdict == DoubleChargeVerdict::ChargedOnce
        && (nearby::has_other_charge(case, &merged) || payer::has_paid_again(case, &purchases))
    {
        merged.verdict = DoubleChargeVerdict::TwoOrders;
        merged.note = None;
        merged.charges.extend(nearby::charges_without_orders(case));
    }

    let mut answer = case_verdict(merged);
    answer.orders = orders;
    if verdict == DoubleChargeVerdict::ChargedTwice {
        answer.too_much = purchases
            .iter()
            .flat_map(|purchase| purchase.balance.overcharged().iter().collect::<Vec<_>>())
            .collect();
    }
    answer
}

fn case_verdict(mut judged: PurchaseVerdict) -> SupportCaseVerdict {
    let mut because = judged.because();
    because.truncate(MAX_REASON_SENTENCES);
    judged.charges.sort();
    judged.charges.dedup();
    SupportCaseVerdict {
        verdict: judged.verdict,
        cause: judged.cause,
        note: judged.note,
        next: judged.next(),
        confidence: judged.confidence(),
        loose_end: judged.loose_end(),
        charges: judged.charges,
        story: judged.story,
        because,
        missing: Vec::new(),
        too_much: Totals::default(),
        orders: Vec::new(),
    }
}

fn order_verdict(
    evidence: &CasePurchases<'_>,
    purchase: &Purchase<'_>,
    judged: &PurchaseVerdict,
) -> OrderVerdict {
    let (balance, next) = (&purchase.balance, judged.next());
    let listed = purchase
        .charges
        .iter()
        .filter_map(|linked| linked.looked_up);
    let statuses = purchase.charges.iter().filter_map(|linked| {
        let status = linked.payment?.status.clone()?;
        Some((linked.observed.provider_ref.clone(), status))
    });
    let keep = balance.charge_to_keep();
    OrderVerdict {
        order: if purchase.is_orderless() {
            None
        } else {
            purchase.order.clone().map(OrderId::new)
        },
        order_code: purchase.order_code.cloned(),
        verdict: judged.verdict,
        charges: judged.charges.clone(),
        taken: balance.kept.clone(),
        refunded: listed.filter_map(full_refund).collect(),
        next,
        to_refund: if next == NextStep::Refund {
            charges_to_refund(purchase)
        } else {
            Vec::new()
        },
        confidence: judged.confidence(),
        balance: OrderBalance {
            state: balance.state,
            standing: purchase.order_standing(evidence.case),
            is_declined: declined::is_declined(purchase),
            awaited: awaited::awaited(evidence, purchase),
            choices: balance.choices(purchase.order.as_deref().unwrap_or_default()),
            payment_statuses: statuses.collect(),
            due: balance.due.clone(),
            booked: balance.booked.clone(),
            keep: keep.map(|entry| entry.charge.id_for_refund().clone()),
        },
    }
}

fn full_refund(charge: &Charge) -> Option<Money> {
    let money = &charge.observed.money;
    let taken = money.captured.or(charge.amount());
    charge.money_of(
        money
            .refunded
            .filter(|back| *back > 0 && Some(*back) == taken),
    )
}

/// Merges the verdicts on several purchases, which all have the same conclusion, into one verdict.
fn merge(all: Vec<PurchaseVerdict>) -> PurchaseVerdict {
    let mut all = all.into_iter();
    let Some(mut first) = all.next() else {
        return PurchaseVerdict::not_known(String::new());
    };
    for other in all {
        first.remarks.extend(other.remarks);
        first.set_by_money.extend(other.set_by_money);
        first.charges.extend(other.charges);
        // `DoubleChargeCause` lists first the cause that is reported if several apply.
        first.cause = first.cause.into_iter().chain(other.cause).min();
        first.note = first.note.or(other.note);
        first.story = match (first.story, other.story) {
            (Some(story), Some(more)) => Some(format!("{story} {more}")),
            (story, more) => story.or(more),
        };
    }
    first
}

fn without_purchase(case: &SupportCase) -> PurchaseVerdict {
    // A wrong key or account gives an empty response too.
    if let Some(LookUpCalibrationResult::Failed { why }) = &case.calibration {
        return PurchaseVerdict::not_known(why.clone());
    }
    // A charge that no id ties to anybody may be this customer's.
    if !case.unattributed.is_empty() {
        let charges = case.unattributed.iter().take(MAX_REASON_SENTENCES);
        let texts = charges.map(unattributed::describe);
        let remarks = texts.map(|text| Remark::detail(text).needs(NextStep::Escalate).unsure());
        return PurchaseVerdict::new(DoubleChargeVerdict::NotKnown, remarks.collect());
    }
    // A source that was not read may have a charge.
    if case.charges.is_none() || case.payments.is_none() {
        let why = "There is no charge or payment on which to base a verdict.";
        return PurchaseVerdict::not_known(why.to_owned());
    }
    let remark = Remark::lead("Neither the provider nor our database has a charge or a payment.");
    PurchaseVerdict::new(DoubleChargeVerdict::NotCharged, vec![remark.unsure()])
}

/// Ranks verdicts. The most urgent one represents a case with several purchases.
fn rank(verdict: DoubleChargeVerdict) -> u8 {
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
