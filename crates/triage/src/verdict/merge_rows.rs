//! Merges all rows about one charge.
//!
//! Two look-ups of a charge can differ without contradiction: it may have become final, or more may
//! have been captured or refunded. Two different final states are a contradiction.

use std::collections::BTreeSet;

use super::super::case::Charge;
use super::charge_state::{ChargeState, ChargeStateSource, Contradiction, MergedCharge};
use payments::evidence::ChargeStatusClass;

/// Returns the state of a charge from the class of its provider status and its captured and refunded amounts.
fn derive_charge_state(class: ChargeStatusClass, taken: Option<i64>, returned: i64) -> ChargeState {
    let rest = taken.is_some_and(|taken| taken > returned);
    match class {
        ChargeStatusClass::Succeeded if taken == Some(0) => ChargeState::Held,
        ChargeStatusClass::Succeeded if rest || taken.is_none() => ChargeState::Taken,
        // The amounts show a partial refund.
        ChargeStatusClass::Reversed if rest && returned > 0 => ChargeState::Taken,
        ChargeStatusClass::Succeeded | ChargeStatusClass::Reversed => ChargeState::Refunded,
        ChargeStatusClass::Refunding => ChargeState::Refunding,
        ChargeStatusClass::Disputed => ChargeState::Disputed,
        ChargeStatusClass::ChargedBack => ChargeState::ChargedBack,
        // Captured in part: the rest is still a hold.
        ChargeStatusClass::Authorised if taken.is_some_and(|taken| taken > 0) && rest => {
            ChargeState::Taken
        }
        ChargeStatusClass::Authorised if taken.is_some_and(|taken| taken > 0) => {
            ChargeState::Refunded
        }
        ChargeStatusClass::Authorised => ChargeState::Held,
        ChargeStatusClass::Pending | ChargeStatusClass::Open | ChargeStatusClass::Unrecognised => {
            ChargeState::Open
        }
        ChargeStatusClass::Failed => ChargeState::Refused,
    }
}

/// Merges the provider's rows about one charge, and records where they contradict each other.
pub(super) fn merge_charge_rows<'a>(
    name: &str,
    rows: &[&'a Charge],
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
    let taken = if class.has_ever_moved_money() {
        captured.or(amount)
    } else {
        captured
    };
    let returned = refunded.unwrap_or(0).max(0);
    // Some providers count the uncaptured part of an authorisation as refunded.
    let released = amount.zip(taken).is_some_and(|(amount, taken)| {
        returned > taken && taken.saturating_add(returned) == amount
    });
    let returned = if released { 0 } else { returned };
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
    let state = if unclear {
        ChargeState::Open
    } else {
        derive_charge_state(class, taken, returned)
    };
    Some(MergedCharge {
        charge: Some(main),
        state,
        kept: taken.map(|taken| taken.saturating_sub(returned)),
        returned,
        currency: main
            .currency
            .as_ref()
            .or_else(|| rows.iter().filter_map(|row| row.currency.as_ref()).min()),
        asked_at: rows.iter().filter_map(|row| row.asked_at).max(),
        warning: rows.iter().find_map(|row| row.warning.as_deref()),
        ..MergedCharge::new(
            name,
            ChargeStateSource::Provider,
            rows.iter().filter_map(|row| row.created_at).min(),
        )
    })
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
        ChargeStatusClass::Failed => 4,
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
