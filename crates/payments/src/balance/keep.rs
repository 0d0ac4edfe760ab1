//! Chooses the charge to keep, and checks that every reader would choose the same one.
//!
//! All readers have the order's payment rows. But a plan also knows one idempotency record, a ticket knows several, and a
//! finding knows none. If each preferred the charge of the record that it knows, their answers together would refund both.

use super::pairing::pair_charges_with_rows;
use super::{Entry, Purchase, Readers, RecordState, Row, RowReading, RowSource};
use crate::evidence::ObservedCharge;
use crate::finding::FindingKind;
use crate::ids::ProviderRef;
use crate::record::PaymentRowState;

/// Orders charges by which to keep: the one that was named before, else that of the oldest paid row, else a row's own
/// with the row's amount, else the oldest. A charge that is still whole comes before one whose refund has begun.
pub(super) fn preference_to_keep(purchase: &Purchase, entry: &Entry) -> impl Ord + use<> {
    let charge = &entry.charge;
    // Only some readers have a stand-in for a charge without a row, so it must not sway the choice.
    let row = entry
        .row
        .and_then(|index| purchase.rows.get(index))
        .filter(|row| !row.is_only_a_charge());
    let paid = row.filter(|row| entry.booked_by.is_some() && row.state == PaymentRowState::Paid);

    let has_price = match row {
        // A part may have gone back for a returned item. Refunding the rest would take that refund back.
        Some(row) => {
            has_amount_of(row, charge)
                || (paid.is_some() && row.money.is_some() && row.money == charge.captured())
        }
        None => purchase
            .rows
            .iter()
            .take(20)
            .any(|row| has_amount_of(row, charge)),
    };
    (
        charge.is_being_refunded_in_full(),
        !purchase.decisions.keeps(charge),
        purchase
            .decisions
            .acknowledged_kinds(charge)
            .contains(&FindingKind::ChargedTwice),
        paid.is_none(),
        !has_price,
        paid.map(|row| (row.created_at.is_none(), row.created_at)),
        (row.is_none(), row.is_none() || !entry.is_stored()),
        (charge.made_at().is_none(), charge.made_at()),
        charge.provider_ref.clone(),
    )
}

fn has_amount_of(row: &Row, charge: &ObservedCharge) -> bool {
    !row.is_only_a_charge() && row.money.is_some() && row.amount_after_refunds() == charge.kept()
}

/// Whether the payment rows alone lead to the same choice among the charges that hold money.
pub(super) fn is_choice_shared(purchase: &Purchase, holding: &[&Entry]) -> bool {
    if purchase.terms.readers == Readers::One {
        return true;
    }
    let mut rows: Vec<Row> = purchase
        .rows
        .iter()
        .filter_map(without_facts_of_record)
        .collect();
    rows.sort_by(|a, b| (a.created_at, &a.payment).cmp(&(b.created_at, &b.payment)));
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
