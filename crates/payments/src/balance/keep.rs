//! Chooses the charge to keep, and checks that every reader would choose the same one.
//!
//! All readers have the order's payment rows. But a plan also knows one idempotency record, a ticket knows several, and a
//! finding knows none. If each preferred the charge of the record that it knows, their answers together would refund both.

use super::pairing::pair_charges_with_rows;
use super::{Entry, Purchase, RecordState, Row, RowReading, RowSource};
use crate::evidence::ObservedCharge;
use crate::finding::FindingKind;
use crate::ids::ProviderRef;
use crate::record::PaymentRowState;
use crate::time::Instant;

/// The number of rows with whose amounts a charge without a row is compared.
const MAX_ROWS_FOR_PRICE: usize = 20;

/// Orders charges by which to keep, the least first. Each field counts only where those above it are equal.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "they are independent criteria"
)]
pub(super) struct Preference {
    is_being_refunded: bool,
    /// An earlier answer may have led to a refund of the others, so its choice stands.
    is_not_stored_choice: bool,
    /// Such a charge may have been paid back by hand.
    is_acknowledged_as_extra: bool,
    lacks_paid_row: bool,
    lacks_price: bool,
    paid_row_created: OldestFirst,
    link: LinkToRow,
    made: OldestFirst,
    /// Breaks a tie in the same way for every reader.
    id: ProviderRef,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum OldestFirst {
    At(Instant),
    NotKnown,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum LinkToRow {
    Stored,
    NotStored,
    NoRow,
}

pub(super) fn preference_to_keep(purchase: &Purchase, entry: &Entry) -> Preference {
    let (charge, decisions) = (&entry.charge, &purchase.decisions);
    // Only some readers have a stand-in for a charge without a row, so it must not sway the choice.
    let row = purchase
        .row(entry.row)
        .filter(|row| !row.is_only_a_charge());
    let has_paid_row =
        entry.booked_by.is_some() && row.is_some_and(|row| row.state == PaymentRowState::Paid);
    let paid_row = if has_paid_row { row } else { None };
    let acknowledged = decisions.acknowledged_kinds(charge);
    Preference {
        is_being_refunded: charge.is_being_refunded_in_full(),
        is_not_stored_choice: !decisions.keeps(charge),
        is_acknowledged_as_extra: acknowledged.contains(&FindingKind::ChargedTwice),
        lacks_paid_row: !has_paid_row,
        lacks_price: !has_price(purchase, charge, row, has_paid_row),
        paid_row_created: oldest_first(paid_row.and_then(|row| row.created_at)),
        link: match row {
            Some(_) if entry.is_stored() => LinkToRow::Stored,
            Some(_) => LinkToRow::NotStored,
            None => LinkToRow::NoRow,
        },
        made: oldest_first(charge.made_at()),
        id: charge.provider_ref.clone(),
    }
}

fn oldest_first(time: Option<Instant>) -> OldestFirst {
    time.map_or(OldestFirst::NotKnown, OldestFirst::At)
}

fn has_price(
    purchase: &Purchase,
    charge: &ObservedCharge,
    row: Option<&Row>,
    is_paid: bool,
) -> bool {
    let Some(row) = row else {
        let mut rows = purchase.rows.iter().take(MAX_ROWS_FOR_PRICE);
        return rows.any(|row| has_amount_of(row, charge));
    };
    // A part may have gone back for a returned item. Refunding the rest would take that refund back.
    if is_paid && row.money.is_some() && row.money == charge.captured() {
        return true;
    }
    has_amount_of(row, charge)
}

fn has_amount_of(row: &Row, charge: &ObservedCharge) -> bool {
    !row.is_only_a_charge() && row.money.is_some() && row.amount_after_refunds() == charge.kept()
}

/// Whether the payment rows alone lead to the same choice among the charges that hold money.
pub(super) fn is_choice_shared(purchase: &Purchase, holding: &[&Entry]) -> bool {
    let mut rows: Vec<Row> = purchase
        .rows
        .iter()
        .filter_map(without_facts_of_record)
        .collect();
    rows.sort_by_cached_key(|row| (row.created_at, row.payment.clone()));
    let shared = Purchase {
        rows,
        key_owners: Vec::new(),
        ..purchase.clone()
    };
    let entries = pair_charges_with_rows(&shared);
    let same_charges: Vec<&Entry> = holding
        .iter()
        .filter_map(|entry| entries.get(entry.index))
        .collect();
    first_choice(purchase, holding) == first_choice(&shared, &same_charges)
}

fn first_choice<'e>(purchase: &Purchase, entries: &[&'e Entry]) -> Option<&'e ProviderRef> {
    let best = entries
        .iter()
        .min_by_key(|entry| preference_to_keep(purchase, entry))?;
    Some(&best.charge.provider_ref)
}

fn without_facts_of_record(row: &Row) -> Option<Row> {
    let provider_ref = match row.source {
        RowSource::Payment => row.provider_ref.clone(),
        RowSource::PaymentWithIdOfRecord => None,
        RowSource::Record => return None,
    };
    let reading = if row.reading == RowReading::Unread {
        RowReading::Read
    } else {
        row.reading
    };
    Some(Row {
        provider_ref,
        provider_key: None,
        record: RecordState::Closed,
        reading,
        ..row.clone()
    })
}
