//! Merges all rows about one charge.
//!
//! Two lookups of a charge can differ without contradiction: it may have become final, or more may
//! have been captured or refunded. Two different final states are a contradiction.

use std::collections::BTreeSet;

use super::charge_state::{ChargeStateSource, Contradiction, MergedCharge};
use crate::case::{Charge, ChargeWarning, LiveReading};
use payments::evidence::{ChargeStatusClass, ObservedCharge};
use payments::ids::ProviderRef;

/// Merges the provider's rows about one charge, and records where they contradict each other.
pub(super) fn merge_charge_rows<'a>(
    name: &str,
    rows: &[&'a Charge],
    live: &LiveReading,
    contradictions: &mut Vec<Contradiction>,
) -> Option<MergedCharge<'a>> {
    let main = *rows.iter().max_by_key(|row| row_completeness_rank(row))?;
    let mut odd =
        |what: String| contradictions.push(Contradiction::about_charge_or_payment(name, what));
    let classes: Vec<ChargeStatusClass> = rows.iter().filter_map(|row| row.class).collect();
    let class = classes
        .iter()
        .copied()
        .max_by_key(|class| charge_lifecycle_rank(*class))
        .unwrap_or(ChargeStatusClass::Unrecognised);
    let unclear = (classes.contains(&ChargeStatusClass::Failed)
        && classes.iter().any(|class| class.has_ever_moved_money()))
        || has_differing_values(rows.iter().filter_map(|row| row.amount))
        || has_differing_values(
            rows.iter()
                .filter_map(|row| row.currency.as_deref().map(str::to_ascii_uppercase)),
        );
    if unclear {
        odd(format!(
            "charge {name} appears more than once with conflicting values"
        ));
    }
    let most = |of: fn(&Charge) -> Option<i64>| rows.iter().filter_map(|row| of(row)).max();
    let (amount, captured, refunded) = (
        most(|row| row.amount),
        most(|row| row.captured),
        most(|row| row.refunded),
    );
    for row in rows {
        for (what, amount) in [
            ("amount", row.amount),
            ("captured", row.captured),
            ("refunded", row.refunded),
        ] {
            if let Some(amount) = amount.filter(|amount| *amount < 0) {
                odd(format!(
                    "charge {name} has a negative value: {what} is {amount}"
                ));
            }
        }
    }
    let currencies = || rows.iter().filter_map(|row| row.currency.as_ref());
    let merged = Charge {
        class: Some(class),
        amount,
        captured,
        refunded,
        currency: main
            .currency
            .as_ref()
            .or_else(|| currencies().min())
            .cloned(),
        created_at: rows.iter().filter_map(|row| row.created_at).min(),
        ..main.clone()
    };
    let mut charge = match live.charge_shown_by(main) {
        Some(seen) => with_latest_state(seen, name, &merged),
        None => merged.to_observed(name),
    };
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
        ..MergedCharge::new(name, ChargeStateSource::Provider, merged.created_at)
    })
}

/// Returns a looked-up charge under the id `name`, in the furthest state that any lookup has seen under any of its ids.
fn with_latest_state(seen: &ObservedCharge, name: &str, merged: &Charge) -> ObservedCharge {
    let mut charge = seen.clone();
    if seen.provider_ref.as_str() != name {
        charge.provider_ref = ProviderRef::new(name);
        charge.aliases.push(seen.provider_ref.clone());
    }
    charge.class = merged.class.unwrap_or(seen.class);
    charge.money.captured = merged.captured;
    charge.money.refunded = merged.refunded;
    charge.created_at = merged.created_at;
    charge
}

/// Ranks one of the provider's rows for a charge by how many of our ids it carries. The row's other fields only break
/// ties, so that the choice is deterministic.
fn row_completeness_rank(row: &Charge) -> impl Ord + use<> {
    (
        (
            row.provider_key.is_some(),
            row.reference.is_some(),
            row.order.is_some(),
        ),
        row.class.map(charge_lifecycle_rank),
        (row.captured, row.refunded, row.amount),
        (
            row.provider_key.clone(),
            row.reference.clone(),
            row.order.clone(),
            row.currency.clone(),
        ),
        row.created_at,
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
