//! Combines the verdicts on single purchases into one answer.

mod several;

use std::collections::BTreeSet;

use super::conclude::{self, PurchaseVerdict};
use super::forming::by_purchase::{EvidenceByPurchase, Purchase};
use super::forming::selection::{SelectedCasePurchases, select_purchases_named_in_case};
use super::remarks::remark::Remark;
use super::remarks::{declined, nearby, payer, unattributed};
use super::to_refund::charges_to_refund;
use super::{Confidence, DoubleChargeVerdict, OrderBalance, OrderVerdict, SupportCaseVerdict};
use payments::evidence::LookUpCalibrationResult;
use payments::money::Totals;
use payments::next_step::NextStep;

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
    let rowless = payer::judge_rowless_charges(case_facts.case);
    let is_more_urgent =
        |one: &PurchaseVerdict| verdict_urgency_rank(one.verdict) < verdict_urgency_rank(verdict);
    if rowless.first().is_some_and(is_more_urgent) {
        return case_verdict_from_purchase_verdict(
            merge_equal_verdicts(rowless),
            Vec::new(),
            Totals::default(),
        );
    }
    let (same, _): (Vec<_>, Vec<_>) = ones
        .into_iter()
        .partition(|(_, one)| one.verdict == verdict);
    let twice = same
        .iter()
        .filter(|(_, one)| one.verdict == DoubleChargeVerdict::ChargedTwice);
    let too_much = twice
        .flat_map(|(purchase, _)| purchase.balance.overcharged().iter().collect::<Vec<_>>())
        .collect();
    let paid: Vec<&Purchase<'_>> = same.iter().map(|(purchase, _)| *purchase).collect();
    let charges: BTreeSet<_> = same
        .iter()
        .flat_map(|(_, one)| one.charges.iter().cloned())
        .collect();
    let several =
        verdict == DoubleChargeVerdict::ChargedOnce && charges.len() > 1 && paid.len() > 1;
    let merged = merge_equal_verdicts(same.into_iter().map(|(_, one)| one).collect());
    let one = if several {
        several::several_paid_purchases(&paid, merged)
    } else {
        merged
    };
    let case = case_facts.case;
    let remarks = [
        nearby::remarks(case, &one),
        payer::remarks(case, &paid, one.verdict),
        one.remarks,
    ]
    .concat();
    case_verdict_from_purchase_verdict(PurchaseVerdict { remarks, ..one }, orders, too_much)
}

fn case_verdict_from_purchase_verdict(
    one: PurchaseVerdict,
    orders: Vec<OrderVerdict>,
    too_much: Totals,
) -> SupportCaseVerdict {
    let (next, confidence) = (one.next(), one.confidence());
    let loose_end = one.loose_end();
    let mut because = one.because();
    because.truncate(MAX_REASON_SENTENCES);
    let mut charges = one.charges;
    charges.sort();
    charges.dedup();
    SupportCaseVerdict {
        verdict: one.verdict,
        cause: one.cause,
        note: one.note,
        charges,
        next,
        confidence,
        story: one.story,
        because,
        missing: Vec::new(),
        too_much,
        orders,
        loose_end,
    }
}

fn summarise_order_verdict(purchase: &Purchase<'_>, judged: &PurchaseVerdict) -> OrderVerdict {
    let next = judged.next();
    let listed = purchase.charges.iter().filter_map(|one| one.seen.row);
    let refunded = listed.filter_map(|row| {
        let money = &row.observed.money;
        let taken = money.captured.or(row.amount());
        row.money_of((money.refunded).filter(|back| *back > 0 && Some(*back) == taken))
    });
    OrderVerdict {
        order: (purchase.order.clone())
            .filter(|_| !purchase.is_orderless())
            .map(payments::ids::OrderId::new),
        order_code: purchase.order_code.cloned(),
        verdict: judged.verdict,
        charges: judged.charges.clone(),
        taken: purchase.balance.kept.clone(),
        refunded: refunded.collect(),
        next,
        to_refund: if next == NextStep::Refund {
            charges_to_refund(purchase)
        } else {
            Vec::new()
        },
        confidence: judged.confidence(),
        balance: OrderBalance {
            state: purchase.balance.state,
            is_declined: declined::is_declined(purchase),
            choices: purchase
                .balance
                .choices(purchase.order.as_deref().unwrap_or_default()),
            payment_statuses: (purchase.charges.iter())
                .filter_map(|linked| {
                    let status = linked.payment_in_any_scope()?.status.clone()?;
                    Some((linked.seen.charge.provider_ref.clone(), status))
                })
                .collect(),
            due: purchase.balance.due.clone(),
            booked: purchase.balance.booked.clone(),
            keep: (purchase.balance.charge_to_keep()).map(|one| one.charge.id_for_refund().clone()),
        },
    }
}

/// Merges the verdicts on several purchases, which all have the same conclusion, into one verdict.
fn merge_equal_verdicts(all: Vec<PurchaseVerdict>) -> PurchaseVerdict {
    let mut all = all.into_iter();
    let Some(mut first) = all.next() else {
        return PurchaseVerdict::not_known(String::new());
    };
    for other in all {
        first.remarks.extend(other.remarks);
        first.set_by_money.extend(other.set_by_money);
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
        let remark = |charge| {
            let text = unattributed::describe(charge);
            (Remark::detail(text).needs(NextStep::Escalate)).at_most(Confidence::Medium)
        };
        PurchaseVerdict::new(DoubleChargeVerdict::NotKnown, charges.map(remark).collect())
    } else if case.charges.is_some() && case.payments.is_some() {
        let remark =
            Remark::lead("Neither the provider nor our database has a charge or a payment.");
        PurchaseVerdict::new(
            DoubleChargeVerdict::NotCharged,
            vec![remark.at_most(Confidence::Medium)],
        )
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
