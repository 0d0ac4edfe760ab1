//! Merges all rows about one charge.
//!
//! Two lookups of a charge can differ without contradiction: it may have become final, or more may
//! have been captured or refunded. Two different final states are a contradiction.

use std::collections::BTreeSet;

use super::charge_state::{ChargeStateSource, Contradiction, MergedCharge};
use crate::case::{Charge, ChargeWarning, SupportCase};
use payments::evidence::{ChargeAmounts, ChargeStatusClass};
use payments::ids::ProviderRef;

/// Merges the provider's rows about one charge into the furthest state that any of them shows, under the id `name`.
/// It records where they contradict each other.
pub(crate) fn merge_charge_rows<'a>(
    case: &SupportCase,
    name: &str,
    rows: &[&'a Charge],
    contradictions: &mut Vec<Contradiction>,
) -> Option<MergedCharge<'a>> {
    let main = *rows.iter().max_by_key(|row| row_completeness_rank(row))?;
    let mut odd = |what: String| contradictions.push(Contradiction::about(name, what));
    let classes: Vec<ChargeStatusClass> = rows.iter().map(|row| row.observed.class).collect();
    let class = classes
        .iter()
        .copied()
        .max_by_key(|class| charge_lifecycle_rank(*class))
        .unwrap_or(ChargeStatusClass::Unrecognised);
    let unclear = (classes.contains(&ChargeStatusClass::Failed)
        && classes.iter().any(|class| class.has_ever_moved_money()))
        || has_differing_values(rows.iter().filter_map(|row| row.amount()))
        || has_differing_values(
            rows.iter()
                .filter_map(|row| row.currency().map(str::to_ascii_uppercase)),
        );
    if unclear {
        odd(format!(
            "charge {name} appears more than once with conflicting values"
        ));
    }
    let most = |of: fn(&Charge) -> Option<i64>| rows.iter().filter_map(|row| of(row)).max();
    let (amount, captured, refunded) = (
        most(Charge::amount),
        most(|row| row.observed.money.captured),
        most(|row| row.observed.money.refunded),
    );
    for row in rows {
        for (what, amount) in [
            ("amount", row.amount()),
            ("captured", row.observed.money.captured),
            ("refunded", row.observed.money.refunded),
        ] {
            if let Some(amount) = amount.filter(|amount| *amount < 0) {
                odd(format!(
                    "charge {name} has a negative value: {what} is {amount}"
                ));
            }
        }
    }
    let currencies = rows.iter().filter_map(|row| row.currency());
    let currency = main.currency().or_else(|| currencies.min());
    let amount = amount.or(captured);
    let created_at = rows.iter().filter_map(|row| row.observed.created_at).min();
    let mut charge = case.charge_for_balance(main);
    if charge.provider_ref.as_str() != name {
        let other_id = std::mem::replace(&mut charge.provider_ref, ProviderRef::new(name));
        charge.aliases.push(other_id);
    }
    if charge.class != class && charge.details.declined_because.is_none() {
        charge.raw = class.display_label().to_lowercase();
    }
    charge.class = class;
    charge.money = ChargeAmounts {
        amount: amount.unwrap_or(0),
        captured,
        refunded,
        currency: amount.and(currency).unwrap_or_default().to_owned(),
    };
    charge.created_at = created_at;
    let taken = charge
        .captured_minor()
        .filter(|_| class.has_ever_moved_money() || captured.is_some());
    let returned = charge.refunded_minor();
    if let Some(taken) = taken.filter(|taken| *taken >= 0 && returned > *taken) {
        odd(format!(
            "charge {name} has {returned} refunded but only {taken} captured (in minor units)"
        ));
    }
    if class == ChargeStatusClass::Failed && captured.is_some_and(|taken| taken > 0) {
        odd(format!(
            "charge {name} is {} but has a captured amount",
            class.display_label()
        ));
    }
    charge.class = if unclear {
        ChargeStatusClass::Pending
    } else {
        charge.status()
    };
    let warnings = || rows.iter().filter_map(|row| row.warning.as_ref());
    Some(MergedCharge {
        charge,
        row: Some(main),
        asked_at: rows.iter().filter_map(|row| row.asked_at).max(),
        warning: warnings().map(ChargeWarning::as_str).next(),
        may_be_foreign: warnings().any(|warning| *warning == ChargeWarning::OtherDatabase),
        ..MergedCharge::new(name, ChargeStateSource::Provider, created_at)
    })
}

/// Ranks one of the provider's rows for a charge by how many of our ids it carries. The row's other fields only break
/// ties, so that the choice is deterministic.
fn row_completeness_rank(row: &Charge) -> impl Ord + use<> {
    let observed = &row.observed;
    (
        (
            observed.provider_key.is_some(),
            observed.reference.is_some(),
            observed.order.is_some(),
        ),
        charge_lifecycle_rank(observed.class),
        (
            observed.money.captured,
            observed.money.refunded,
            row.amount(),
        ),
        (
            observed.provider_key.clone(),
            observed.reference.clone(),
            observed.order.clone(),
            row.currency().map(str::to_owned),
        ),
        observed.created_at,
    )
}

/// Ranks the states of a charge in the order in which they can occur.
fn charge_lifecycle_rank(class: ChargeStatusClass) -> u8 {
    match class {
        ChargeStatusClass::Unrecognised => 0,
        ChargeStatusClass::Open => 1,
        ChargeStatusClass::Pending => 2,
        ChargeStatusClass::Authorised => 3,
        ChargeStatusClass::Failed | ChargeStatusClass::Settled => 4,
        ChargeStatusClass::Succeeded => 5,
        ChargeStatusClass::Refunding => 6,
        ChargeStatusClass::Disputed => 7,
        ChargeStatusClass::ChargedBack => 8,
        ChargeStatusClass::Reversed => 9,
    }
}

fn has_differing_values<T: Ord>(all: impl Iterator<Item = T>) -> bool {
    all.collect::<BTreeSet<T>>().len() > 1
}
