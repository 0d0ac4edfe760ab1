//! Gives each charge its owner, the row that it was made for, and the paid row that accounts for it.

use std::collections::{HashMap, HashSet, VecDeque};

use super::limits::MAX_PROVIDER_CLOCK_SKEW;
use super::owner::Owners;
use super::{Entry, Owner, PaymentRowState, Purchase, Role, Row, RowReading, Tie};
use crate::evidence::ObservedCharge;

/// The number of charges that name no row among which a paid row without an id looks for its own.
const MAX_UNNAMED_CANDIDATES: usize = 64;

pub(super) fn pair_charges_with_rows(purchase: &Purchase) -> Vec<Entry> {
    let owners = Owners::new(purchase);
    let entry = |charge: &ObservedCharge| {
        let owner = owners.owner_of(charge);
        let index = match owner {
            Owner::Row { index, .. } => Some(index),
            Owner::Contested { row, .. } => row,
            Owner::Order | Owner::Another { .. } | Owner::Unattributed => None,
        };
        let books_it = |index: &usize| {
            purchase.rows.get(*index).is_some_and(|row| {
                let stored = row.provider_ref.as_ref();
                row.was_paid() && stored.is_some_and(|id| charge.is_known_by_id(id))
            })
        };
        Entry {
            charge: charge.clone(),
            owner,
            row: index,
            booked_by: index.filter(books_it),
            role: Role::None,
        }
    };
    let mut entries: Vec<Entry> = purchase.charges.iter().map(entry).collect();
    pair_paid_rows_without_id(&purchase.rows, &mut entries);
    pair_last_row_with_last_charge(&purchase.rows, &mut entries);
    entries
}

/// Lets each paid row that stores no id account for the charge that fits it best.
fn pair_paid_rows_without_id(rows: &[Row], entries: &mut [Entry]) {
    let is_free = |entry: &Entry| {
        entry.is_counted()
            && entry.booked_by.is_none()
            && entry.charge.status().has_ever_moved_money()
    };
    let lacks_id = |row: &Row| {
        row.was_paid() && row.provider_ref.is_none() && row.reading != RowReading::Elsewhere
    };
    let mut named: HashMap<usize, Vec<usize>> = HashMap::new();
    let mut others = VecDeque::new();
    for (index, entry) in entries.iter().enumerate().filter(|(_, one)| is_free(one)) {
        match entry.row.filter(|row| rows.get(*row).is_some_and(lacks_id)) {
            Some(row) => named.entry(row).or_default().push(index),
            None => others.push_back(index),
        }
    }
    let mut waiting: Vec<(usize, &Row)> = rows.iter().enumerate().collect();
    waiting.retain(|(_, row)| lacks_id(row));
    waiting.sort_by_key(|(index, _)| !named.contains_key(index));
    for (row_index, row) in waiting {
        let own = named.remove(&row_index).unwrap_or_default();
        let candidates = own.iter().chain(others.iter().take(MAX_UNNAMED_CANDIDATES));
        let best = candidates
            .filter_map(|index| Some((*index, entries.get(*index)?)))
            // A row that was not read may have a charge of its own, so it takes no other row's.
            .filter(|(_, entry)| {
                row.reading == RowReading::Read || entry.row.is_none_or(|own| own == row_index)
            })
            .min_by_key(|(_, entry)| {
                (
                    !fits(row, &entry.charge),
                    !entry.charge.holds_money(),
                    entry.row != Some(row_index),
                    entry.charge.made_at(),
                )
            })
            .map(|(index, _)| index);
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

/// Whether a charge has a paid row's amount, and was refunded as far as the row says.
fn fits(row: &Row, charge: &ObservedCharge) -> bool {
    let is_refund_booked = row.state == PaymentRowState::Refunded || row.books.refunded > 0;
    let has_amount = row.money.is_none() || row.money == charge.captured();
    has_amount && is_refund_booked == (charge.refunded_or_refunding_minor() > 0)
}

/// Pairs the only row without a charge with the only charge without a row, unless the charge is older.
fn pair_last_row_with_last_charge(rows: &[Row], entries: &mut [Entry]) {
    let taken: HashSet<usize> = entries.iter().filter_map(|entry| entry.row).collect();
    let mut free = rows.iter().enumerate().filter(|(index, row)| {
        row.provider_ref.is_none() && row.reading == RowReading::Read && !taken.contains(index)
    });
    let mut unowned = entries
        .iter_mut()
        .filter(|one| one.is_counted() && one.row.is_none());
    let (Some((index, row)), None, Some(entry), None) =
        (free.next(), free.next(), unowned.next(), unowned.next())
    else {
        return;
    };
    let times = row.created_at.zip(entry.charge.made_at());
    if times.is_none_or(|(created, made)| MAX_PROVIDER_CLOCK_SKEW.before(created) <= made) {
        entry.row = Some(index);
    }
}

/// Returns the unattributed charges that may have paid the purchase: they took money or still may, and neither their
/// amount nor their payer rules them out.
pub(super) fn possible_charges(purchase: &Purchase, entries: &[Entry]) -> Vec<usize> {
    let own = || {
        entries
            .iter()
            .filter(|one| one.is_counted())
            .map(|one| &one.charge)
    };
    let is_possible = |charge: &ObservedCharge| {
        let of_rows = purchase.rows.iter().filter_map(|row| row.money.clone());
        let mut prices = of_rows
            .chain(own().filter_map(ObservedCharge::requested))
            .peekable();
        let has_price = (charge.requested())
            .is_none_or(|amount| prices.peek().is_none() || prices.any(|price| price == amount));
        let has_payer =
            own().next().is_none() || own().any(|own| own.may_have_same_payer_as(charge));
        !charge.is_unpaid() && has_price && has_payer
    };
    let all = entries.iter().enumerate();
    all.filter(|(_, one)| one.owner == Owner::Unattributed && is_possible(&one.charge))
        .map(|(index, _)| index)
        .collect()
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
