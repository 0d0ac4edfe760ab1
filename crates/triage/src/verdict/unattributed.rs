//! Lists the charges whose ids match no payment, and withdraws a claim of absence that one of them
//! could refute.

use super::case_facts::{EvidenceByPurchase, Purchase};
use super::cause::format_optional_time;
use super::conclude::PurchaseVerdict;
use crate::case::{Charge, money_if_known};
use payments::evidence::ChargeStatusClass;

/// The maximum number of unattributed charges that are listed. The rest are only counted.
const MAX_LISTED_CHARGES: usize = 5;

/// The reason why an unattributed charge does not change the verdict.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum ChargeExclusionReason {
    OtherPayer,
    OtherAmount,
    NoMoney,
}

pub(super) fn report_unattributed_charges(
    case_facts: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
    judged: &mut PurchaseVerdict,
) {
    let mut charges: Vec<(Option<ChargeExclusionReason>, &Charge)> = case_facts
        .case
        .unattributed
        .iter()
        .map(|charge| (why_charge_is_irrelevant(purchase, charge), charge))
        .collect();
    charges.sort_by_key(|(why, charge)| (*why, charge.created_at, &charge.provider_ref));
    let possible = charges.iter().filter(|(why, _)| why.is_none()).count();
    if possible > 0 {
        let subject = if possible == 1 {
            "One charge at the provider".to_owned()
        } else {
            format!("{possible} charges at the provider")
        };
        judged.note_unseen_charge_may_exist(format!(
            "{subject} may be for {}, but no id confirms that. Check in the provider's \
             dashboard. If your application sends its order number, name that field in \
             `links` under [providers].",
            purchase.name
        ));
    }
    let named = charges.iter().take(MAX_LISTED_CHARGES);
    judged.because.extend(named.map(|(why, charge)| {
        let conclusion = match why {
            None => "The charge may belong to this customer or to anyone else.",
            Some(ChargeExclusionReason::OtherPayer) => "Another customer or card made this charge.",
            Some(ChargeExclusionReason::OtherAmount) => {
                "The charge's amount differs from this order's."
            }
            Some(ChargeExclusionReason::NoMoney) => "No money was charged.",
        };
        format!("{} {conclusion}", describe_unattributed_charge(charge))
    }));
    if let Some(more) = charges
        .len()
        .checked_sub(MAX_LISTED_CHARGES)
        .filter(|more| *more > 0)
    {
        judged
            .because
            .push(format!("There are {more} more unattributed charges."));
    }
}

/// Describes a provider charge that matches no payment: its id, amount, time and state.
pub(super) fn describe_unattributed_charge(charge: &Charge) -> String {
    let amount = money_if_known(charge.amount, charge.currency.as_ref())
        .map_or_else(|| "an unknown amount".to_owned(), |money| money.to_string());
    let order = charge.order.as_ref().map_or_else(
        || "no order".to_owned(),
        |order| format!("order {order}, which no payment has"),
    );
    format!(
        "Charge {} of {amount} at {} ({}) is unattributed: no payment stores its id, and the \
         charge names {order}.",
        charge
            .provider_ref
            .as_ref()
            .map_or("without an id", |id| id.as_str()),
        format_optional_time(charge.created_at),
        charge.class.unwrap_or(ChargeStatusClass::Unrecognised),
    )
}

fn why_charge_is_irrelevant(
    purchase: &Purchase<'_>,
    charge: &Charge,
) -> Option<ChargeExclusionReason> {
    let payments = purchase.payments.iter();
    let own_charges = purchase.charges.iter().filter_map(|own| own.seen.charge);
    let prices: Vec<_> = payments
        .filter_map(|row| money_if_known(row.amount, row.currency.as_ref()))
        .chain(own_charges.filter_map(|own| money_if_known(own.amount, own.currency.as_ref())))
        .collect();
    let has_other_amount = money_if_known(charge.amount, charge.currency.as_ref())
        .is_some_and(|amount| !prices.is_empty() && !prices.contains(&amount));
    if matches!(
        charge.class,
        Some(ChargeStatusClass::Failed | ChargeStatusClass::Open)
    ) {
        Some(ChargeExclusionReason::NoMoney)
    } else if charge.other_payer {
        Some(ChargeExclusionReason::OtherPayer)
    } else {
        has_other_amount.then_some(ChargeExclusionReason::OtherAmount)
    }
}
