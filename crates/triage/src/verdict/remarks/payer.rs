//! Adds the payer's other charges to the verdict. A look-alike forbids "no second charge" and goes to a person.

use std::collections::BTreeSet;

use super::remark::Remark;
use crate::case::{Charge, PayerCharges, SupportCase};
use crate::verdict::DoubleChargeVerdict;
use crate::verdict::conclude::{PurchaseVerdict, judge_purchase};
use crate::verdict::forming::{CasePurchases, Purchase};
use payments::balance::{Charged, LOOK_ALIKE_WITHIN, Role, look_alikes};
use payments::evidence::ObservedCharge;
use payments::ids::{PaymentId, ProviderRef};
use payments::next_step::NextStep;
use payments::time::{format_timestamp, gap};

/// The most charges that are listed only for information.
const MAX_LISTED_CHARGES: usize = 5;

pub(crate) fn remarks(
    case: &SupportCase,
    purchases: &[&Purchase<'_>],
    verdict: DoubleChargeVerdict,
) -> Vec<Remark> {
    let Some(payer) = &case.payer else {
        return Vec::new();
    };
    // A verdict that already needs action is not delayed by another purchase.
    let is_all_clear = matches!(
        verdict,
        DoubleChargeVerdict::ChargedOnce | DoubleChargeVerdict::TwoOrders
    );
    let doubt = |text: String, need: NextStep| {
        if is_all_clear {
            Remark::lead(text).needs(need).unsure()
        } else {
            Remark::detail(text)
        }
    };
    let listed = listed_charges(payer, purchases);
    let mut named: BTreeSet<&ProviderRef> = case
        .nearby
        .iter()
        .flat_map(|nearby| &nearby.charges)
        .collect();
    let mut all = Vec::new();
    let series = series_of_payer(purchases, &listed);
    for own in paying_charges(purchases) {
        for other in look_alikes(own, &series) {
            if named.insert(&other.provider_ref) {
                named.insert(&own.provider_ref);
                let text = format!(
                    "The same payer was also charged {}, like {}. Ask whether the customer \
                     wanted both.",
                    describe(other),
                    own.provider_ref
                );
                all.push(doubt(text, NextStep::Escalate));
            }
        }
    }
    let rest = listed
        .iter()
        .filter(|charge| charge.holds_money() && !named.contains(&charge.provider_ref));
    all.extend(rest.take(MAX_LISTED_CHARGES).map(|other| {
        let has_no_row = payer.without_row.contains(&other.provider_ref);
        let row = if has_no_row {
            ", which no payment row stores"
        } else {
            ""
        };
        Remark::detail(format!(
            "The same customer was also charged {}{row}.",
            describe(other)
        ))
    }));
    all.extend(payer.unanswered.iter().map(|why| {
        let text = format!("The customer's other charges could not be listed: {why}.");
        doubt(text, NextStep::LookUp)
    }));
    all
}

/// A charge that nothing ties to a purchase may be a second one for what its payer has paid and got that day.
pub(crate) fn doubt_single_charge(case: &SupportCase, judged: &mut PurchaseVerdict) {
    let recorded = case.payer.iter().flat_map(|payer| &payer.recorded_alike);
    let payments: Vec<&str> = recorded.map(PaymentId::as_str).collect();
    if payments.is_empty() || judged.verdict != DoubleChargeVerdict::PaidNotRecorded {
        return;
    }
    let text = format!(
        "The same address has paid the same amount within a day, with payment {}. This charge may be a second one for \
         that purchase. Ask whether the customer wanted both.",
        payments.join(", ")
    );
    let remark = Remark::lead(text).needs(NextStep::Escalate).unsure();
    judged.remarks.insert(0, remark);
    (judged.verdict, judged.story) = (DoubleChargeVerdict::NotKnown, None);
}

/// Whether the provider shows that the payer paid the same amount for another purchase within a day.
pub(crate) fn has_paid_again(case: &SupportCase, purchases: &[&Purchase<'_>]) -> bool {
    let Some(payer) = &case.payer else {
        return false;
    };
    let listed = listed_charges(payer, purchases);
    paying_charges(purchases).any(|own| {
        let mut others = look_alikes(own, &listed).into_iter();
        others.any(|other| is_within_a_day(own, other))
    })
}

fn is_within_a_day(own: &ObservedCharge, other: &ObservedCharge) -> bool {
    let times = own.made_at().zip(other.made_at());
    times.is_some_and(|(at, then)| gap(at, then) <= LOOK_ALIKE_WITHIN)
}

fn paying_charges<'p>(purchases: &'p [&Purchase<'_>]) -> impl Iterator<Item = &'p ObservedCharge> {
    let entries = purchases
        .iter()
        .flat_map(|purchase| purchase.balance.with_role(Role::Pays));
    entries.map(|entry| &entry.charge)
}

/// Returns the customer's charges that belong to none of these purchases, the newest first.
fn listed_charges(payer: &PayerCharges, purchases: &[&Purchase<'_>]) -> Vec<ObservedCharge> {
    let counted = || {
        purchases
            .iter()
            .flat_map(|purchase| purchase.balance.counted())
    };
    let others = (payer.charges.iter())
        .filter(|charge| !counted().any(|own| charge.has_id(&own.charge.provider_ref)));
    let mut others: Vec<ObservedCharge> = others
        .filter(|charge| charge.id().is_some())
        .map(|charge| charge.observed.clone())
        .collect();
    others.sort_by_key(|charge| std::cmp::Reverse(charge.made_at()));
    others
}

/// Returns the payer's charges of other purchases. An order that is paid several times stands for its payer.
fn series_of_payer(purchases: &[&Purchase<'_>], listed: &[ObservedCharge]) -> Vec<ObservedCharge> {
    let repeated: Vec<&Purchase<'_>> = (purchases.iter().copied())
        .filter(|purchase| matches!(purchase.balance.charged, Charged::Separately(_)))
        .collect();
    paying_charges(&repeated).chain(listed).cloned().collect()
}

fn describe(charge: &ObservedCharge) -> String {
    let money = charge.kept().unwrap_or_else(|| charge.money());
    let at = charge
        .made_at()
        .map(|at| format!(" at {}", format_timestamp(at)));
    format!(
        "{money} with {}{}",
        charge.provider_ref,
        at.unwrap_or_default()
    )
}

/// Returns the verdicts on the asked customer's charges that have no row. Each is a purchase of its own, and is never
/// taken for a second charge of one that the case has.
pub(crate) fn judge_rowless_charges(case: &SupportCase) -> Vec<PurchaseVerdict> {
    let judge = |charge: &Charge| {
        let alone = SupportCase {
            now: case.now,
            calibration: case.calibration.clone(),
            payments: Some(Vec::new()),
            charges: Some(vec![charge.clone()]),
            ..SupportCase::default()
        };
        let evidence = CasePurchases::read(&alone);
        let purchase = evidence.purchases.first()?;
        Some(judge_purchase(&evidence, purchase))
    };
    let charges = case.rowless_charges_of_asked_customer().into_iter();
    charges
        .filter_map(judge)
        .filter(|verdict| !verdict.charges.is_empty())
        .collect()
}
