//! Lists the charges whose ids match no payment, and withdraws a claim of absence that one of them
//! could refute.

use super::case_facts::{CaseFacts, Purchase};
use super::cause::at;
use super::conclude::PurchaseVerdict;
use crate::case::{Charge, money};
use payments::evidence::Class;

/// The maximum number of charges that are listed. The rest are counted.
const NAMED: usize = 5;

/// The reason why an unattributed charge does not change the verdict.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum RuledOut {
    OtherPayer,
    OtherAmount,
    NoMoney,
}

pub(super) fn weigh(
    case_facts: &CaseFacts<'_>,
    purchase: &Purchase<'_>,
    judged: &mut PurchaseVerdict,
) {
    let mut charges: Vec<(Option<RuledOut>, &Charge)> = case_facts
        .case
        .unattributed
        .iter()
        .map(|charge| (ruled_out(purchase, charge), charge))
        .collect();
    charges.sort_by_key(|(why, charge)| (*why, charge.created_at, &charge.provider_ref));
    let possible = charges.iter().filter(|(why, _)| why.is_none()).count();
    if possible > 0 {
        let subject = if possible == 1 {
            "One charge at the provider".to_owned()
        } else {
            format!("{possible} charges at the provider")
        };
        judged.cannot_rule_out_a_charge(format!(
            "{subject} may be for {}, but no id confirms that. Check in the provider's \
             dashboard. If your application sends its order number, name that field in \
             `links` under [providers].",
            purchase.name
        ));
    }
    let named = charges.iter().take(NAMED);
    judged.because.extend(named.map(|(why, charge)| {
        let conclusion = match why {
            None => "The charge may belong to this customer or to anyone else.",
            Some(RuledOut::OtherPayer) => "Another customer or card made this charge.",
            Some(RuledOut::OtherAmount) => "The charge's amount differs from this order's.",
            Some(RuledOut::NoMoney) => "No money was charged.",
        };
        format!("{} {conclusion}", describe(charge))
    }));
    if let Some(more) = charges.len().checked_sub(NAMED).filter(|more| *more > 0) {
        judged
            .because
            .push(format!("There are {more} more unattributed charges."));
    }
}

/// Names the charge, its amount, its time and its state.
pub(super) fn describe(charge: &Charge) -> String {
    let amount = money(charge.amount, charge.currency.as_ref())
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
        at(charge.created_at),
        charge.class.unwrap_or(Class::Unrecognised),
    )
}

fn ruled_out(purchase: &Purchase<'_>, charge: &Charge) -> Option<RuledOut> {
    let payments = purchase.payments.iter();
    let own_charges = purchase.charges.iter().filter_map(|own| own.seen.charge);
    let prices: Vec<_> = payments
        .filter_map(|row| money(row.amount, row.currency.as_ref()))
        .chain(own_charges.filter_map(|own| money(own.amount, own.currency.as_ref())))
        .collect();
    let has_other_amount = money(charge.amount, charge.currency.as_ref())
        .is_some_and(|amount| !prices.is_empty() && !prices.contains(&amount));
    if matches!(charge.class, Some(Class::Failed | Class::Open)) {
        Some(RuledOut::NoMoney)
    } else if charge.other_payer {
        Some(RuledOut::OtherPayer)
    } else {
        has_other_amount.then_some(RuledOut::OtherAmount)
    }
}
