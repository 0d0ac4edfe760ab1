//! Gives each charge its owner, the row that it was made for, and the paid row that accounts for it.

use std::collections::{HashMap, HashSet, VecDeque};

use super::limits::{MAX_GAP_BETWEEN_ATTEMPTS, MAX_PROVIDER_CLOCK_SKEW};
use super::owner::Owners;
use super::relation::{have_different_amounts, time_span};
use super::{Entry, Owner, PaymentsPerOrder, Purchase, Role, Row, RowReading, Tie};
use crate::evidence::ObservedCharge;
use crate::record::PaymentRowState;

/// The number of charges that name no row among which a paid row without an id looks for its own.
const MAX_UNNAMED_CANDIDATES: usize = 64;

pub(super) fn pair_charges_with_rows(purchase: &Purchase) -> Vec<Entry> {
    let owners = Owners::new(purchase);
    let mut entries = Vec::with_capacity(purchase.charges.len());
    for (index, charge) in purchase.charges.iter().enumerate() {
        let owner = owners.owner_of(charge);
        let row = owner.row();
        let own_row = purchase.row(row);
        let is_recorded = own_row.is_some_and(|row| is_paid_with_id_of(row, charge));
        entries.push(Entry {
            index,
            charge: charge.clone(),
            owner,
            row,
            booked_by: if is_recorded { row } else { None },
            role: Role::None,
        });
    }
    pair_paid_rows_without_id(&purchase.rows, &mut entries);
    pair_last_row_with_last_charge(purchase, &mut entries);
    entries
}

fn is_paid_with_id_of(row: &Row, charge: &ObservedCharge) -> bool {
    let stored = row.provider_ref.as_ref();
    row.was_paid() && stored.is_some_and(|id| charge.is_known_by_id(id))
}

/// Lets each paid row that stores no id account for the charge that fits it best.
fn pair_paid_rows_without_id(rows: &[Row], entries: &mut [Entry]) {
    let mut named: HashMap<usize, Vec<usize>> = HashMap::new();
    let mut others = VecDeque::new();
    for entry in entries.iter().filter(|entry| awaits_paid_row(entry)) {
        match entry.row {
            Some(row) if rows.get(row).is_some_and(is_paid_without_id) => {
                named.entry(row).or_default().push(entry.index);
            }
            Some(_) | None => others.push_back(entry.index),
        }
    }
    let mut waiting: Vec<(usize, &Row)> = rows.iter().enumerate().collect();
    waiting.retain(|(_, row)| is_paid_without_id(row));
    // The rows that a charge names choose first, so that what they leave is there for the others.
    waiting.sort_by_key(|(index, _)| !named.contains_key(index));
    for (row_index, row) in waiting {
        let own = named.remove(&row_index).unwrap_or_default();
        let candidates = own.iter().chain(others.iter().take(MAX_UNNAMED_CANDIDATES));
        let best = candidates
            .filter_map(|index| entries.get(*index))
            // A row that was not read may have a charge of its own, so it takes no other row's.
            .filter(|entry| {
                let named = entry.row.and_then(|index| rows.get(index));
                row.reading == RowReading::Read
                    || entry.row == Some(row_index)
                    || named.is_none_or(|named| row.may_be_payment_of(named))
            })
            .min_by_key(|entry| {
                (
                    !fits(row, &entry.charge),
                    !entry.charge.holds_money(),
                    entry.row != Some(row_index),
                    entry.charge.made_at(),
                )
            })
            .map(|entry| entry.index);
        if let Some(place) = others.iter().position(|index| Some(*index) == best) {
            others.remove(place);
        }
        others.extend(own.into_iter().filter(|index| Some(*index) != best));
        if let Some(entry) = best.and_then(|index| entries.get_mut(index)) {
            entry.booked_by = Some(row_index);
            entry.row = Some(row_index);
        }
    }
}

fn awaits_paid_row(entry: &Entry) -> bool {
    entry.is_counted() && entry.booked_by.is_none() && entry.charge.status().has_ever_moved_money()
}

fn is_paid_without_id(row: &Row) -> bool {
    row.was_paid() && row.provider_ref.is_none() && row.reading != RowReading::Elsewhere
}

/// Whether a charge has a paid row's amount, and was refunded as far as the row says.
fn fits(row: &Row, charge: &ObservedCharge) -> bool {
    let is_refund_booked = row.state == PaymentRowState::Refunded || row.books.refunded > 0;
    let has_amount = row.money.is_none() || row.money == charge.captured();
    has_amount && is_refund_booked == (charge.refunded_or_refunding_minor() > 0)
}

/// Pairs the only row without a charge with the only charge without a row, unless the charge is older.
fn pair_last_row_with_last_charge(purchase: &Purchase, entries: &mut [Entry]) {
    let taken: HashSet<usize> = entries.iter().filter_map(|entry| entry.row).collect();
    let free = purchase.rows.iter().enumerate().filter(|(index, row)| {
        row.provider_ref.is_none() && row.reading == RowReading::Read && !taken.contains(index)
    });
    let Some((index, row)) = only(free) else {
        return;
    };
    let counted = entries.iter().filter(|entry| entry.is_counted());
    let Some(entry) = only(counted.filter(|entry| entry.row.is_none())) else {
        return;
    };
    // Where each row is a purchase of its own, the pair would hide that the charge may repeat another row's.
    if purchase.terms.payments_per_order == PaymentsPerOrder::Several
        && may_repeat_another_charge(entry, entries)
    {
        return;
    }
    let times = row.created_at.zip(entry.charge.made_at());
    let position = entry.index;
    if times.is_none_or(|(created, made)| MAX_PROVIDER_CLOCK_SKEW.before(created) <= made)
        && let Some(entry) = entries.get_mut(position)
    {
        entry.row = Some(index);
    }
}

/// Whether another charge of the purchase has kept the same amount, within the time of one purchase's attempts.
fn may_repeat_another_charge(entry: &Entry, entries: &[Entry]) -> bool {
    let others = entries.iter().filter(|other| other.index != entry.index);
    let mut kept = others.filter(|other| other.is_counted() && other.charge.holds_money());
    kept.any(|other| {
        let pair = [entry, other];
        !have_different_amounts(&pair) && time_span(&pair) < MAX_GAP_BETWEEN_ATTEMPTS
    })
}

fn only<T>(mut items: impl Iterator<Item = T>) -> Option<T> {
    let first = items.next()?;
    items.next().is_none().then_some(first)
}

/// Returns the charges that no id ties to anybody, and that may have paid the purchase.
pub(super) fn possible_charges(purchase: &Purchase, entries: &[Entry]) -> HashSet<usize> {
    let counted = entries.iter().filter(|entry| entry.is_counted());
    let own: Vec<&ObservedCharge> = counted.map(|entry| &entry.charge).collect();
    entries
        .iter()
        .filter(|entry| entry.owner == Owner::Unattributed)
        .filter(|entry| may_have_paid(purchase, &own, &entry.charge))
        .map(|entry| entry.index)
        .collect()
}

fn may_have_paid(purchase: &Purchase, own: &[&ObservedCharge], charge: &ObservedCharge) -> bool {
    if charge.is_unpaid() {
        return false;
    }
    // Without a charge of its own, the purchase has no payer to compare with.
    if own.is_empty() {
        return charge.details.has_reused_id || may_have_price(purchase, own, charge);
    }
    let may_have_payer =
        charge.details.mentions_order || own.iter().any(|own| own.may_have_same_payer_as(charge));
    may_have_payer && may_have_price(purchase, own, charge)
}

/// An amount that is not known, on either side, rules nothing out.
fn may_have_price(purchase: &Purchase, own: &[&ObservedCharge], charge: &ObservedCharge) -> bool {
    let Some(amount) = charge.requested() else {
        return true;
    };
    let of_rows = purchase.rows.iter().filter_map(|row| row.money.clone());
    let of_charges = own.iter().filter_map(|own| own.requested());
    let mut prices = of_rows.chain(of_charges).peekable();
    prices.peek().is_none() || prices.any(|price| price == amount)
}

impl Entry {
    /// Whether the charge's row stores its id.
    pub fn is_stored(&self) -> bool {
        matches!(
            self.owner,
            Owner::Row {
                tie: Tie::Stored,
                ..
            }
        )
    }
}
