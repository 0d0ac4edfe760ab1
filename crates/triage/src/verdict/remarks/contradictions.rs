//! Finds contradictions between our database and the provider.

use std::collections::BTreeSet;

use super::findings;
use crate::verdict::forming::by_purchase::{EvidenceByPurchase, LinkedCharge, Purchase};
use payments::evidence::ChargeStatusClass;
use payments::payment::PaymentStatus;

/// Returns the contradictions that affect a purchase.
pub(crate) fn find_contradictions(
    evidence: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
) -> Vec<String> {
    let paid = purchase
        .payments
        .iter()
        .filter(|row| row.status == Some(PaymentStatus::Succeeded));
    let mut all = contradictions_between_rows(evidence, purchase);
    if purchase.has_money() {
        for (row, of) in purchase
            .claims
            .iter()
            .filter(|(row, _)| row.status == Some(PaymentStatus::Succeeded))
        {
            all.push(format!(
                "payment {} is marked as paid with charge {of}, which belongs to another \
                 purchase",
                row.id_for_display()
            ));
        }
    }
    for row in paid {
        let id = row.id_for_display();
        let Some(of) = row.provider_ref() else {
            continue;
        };
        match purchase.charge_by_provider_id(evidence.names.main(of.as_str())) {
            None if evidence.case.charges.is_some()
                && purchase
                    .claims
                    .iter()
                    .all(|(claim, _)| !std::ptr::eq(*claim, *row)) =>
            {
                all.push(format!(
                    "payment {id} is marked as paid with charge {of}, which the provider \
                     does not list"
                ));
            }
            Some(charge) if findings::paid_row_without_capture(evidence, charge).is_some() => {}
            Some(charge) => match charge.seen.status() {
                ChargeStatusClass::Succeeded
                | ChargeStatusClass::Refunding
                | ChargeStatusClass::Disputed
                | ChargeStatusClass::ChargedBack
                | ChargeStatusClass::Settled
                | ChargeStatusClass::Reversed => {}
                ChargeStatusClass::Authorised => all.push(format!(
                    "payment {id} is marked as paid, but charge {of} is only an \
                     authorisation hold"
                )),
                ChargeStatusClass::Open
                | ChargeStatusClass::Pending
                | ChargeStatusClass::Unrecognised => all.push(format!(
                    "payment {id} is marked as paid, but charge {of} has no final state"
                )),
                ChargeStatusClass::Failed => all.push(format!(
                    "payment {id} is marked as paid, but charge {of} failed"
                )),
            },
            None => {}
        }
    }
    all
}

/// Returns those contradictions among the support case's evidence rows that affect this purchase's charges or payments.
fn contradictions_between_rows(
    evidence: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
) -> Vec<String> {
    if evidence.contradictions.is_empty() {
        return Vec::new();
    }
    let ids: BTreeSet<&str> = purchase
        .payments
        .iter()
        .filter_map(|row| row.id().map(payments::ids::PaymentId::as_str))
        .collect();
    let touches =
        |about: &str| purchase.charge_by_provider_id(about).is_some() || ids.contains(about);
    let all = evidence
        .contradictions
        .iter()
        .filter(|found| found.about.as_deref().is_none_or(touches));
    all.map(|found| found.what.clone()).take(12).collect()
}

/// Describes a charge whose amount or currency differs from its payment's.
pub(crate) fn describe_amount_mismatch(charge: &LinkedCharge<'_>) -> Option<String> {
    let (paid, charge) = (charge.payment?, &charge.seen.charge);
    let ours = charge.due_for_price(paid.money()?);
    let (requested, kept) = (charge.requested()?, charge.kept()?);
    if requested == ours && kept.minor > ours.minor {
        return Some(format!(
            "The customer paid more than was asked for: {} took {kept} for a payment of {ours}.",
            charge.provider_ref
        ));
    }
    (![&requested, &charge.captured()?, &kept].contains(&&ours)).then(|| {
        format!("The amounts differ: our database says {ours}, and the provider says {requested}.")
    })
}
