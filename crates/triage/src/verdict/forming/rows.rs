//! Gives the balance the rows and charges of one purchase, as a plan does.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::Purchase;
use crate::case::{IdempotencyKeyRecord, Payment, PaymentsAllowedPerOrder, SupportCase};
use payments::balance::{
    self, Coverage, Owner, PaymentsPerOrder, ReadCharges, ReadRow, RecordState, RowReading,
    RowSource, ShortPayment, Terms,
};
use payments::evidence::ObservedCharge;
use payments::ids::{OrderId, RecordId};
use payments::record::{OrderState, PaymentRowState, StoredRow};
use payments::terms::BookedIn;

/// Sets the purchase's balance, and gives each charge the payment and the key that the balance has found for it.
pub(super) fn judge(case: &SupportCase, purchase: &mut Purchase<'_>, coverage: Coverage) {
    let mut rows = read_rows(case, purchase);
    // The charges were sorted into purchases, so the name can stand for an order that there is not.
    let order = rows.iter().find_map(|row| row.stored.order.clone());
    let order =
        order.unwrap_or_else(|| OrderId::new(purchase.order.as_ref().unwrap_or(&purchase.name)));
    let owners = purchase
        .charges
        .iter()
        .flat_map(|charge| &charge.key_owners);
    // An operation in a bundle may have sent several provider keys. One of them then stands for all.
    let sent: BTreeMap<_, _> = owners.map(|owner| (&owner.id, *owner)).collect();
    let key_of = |id: &RecordId| Some(sent.get(id)?.provider_key.clone());
    let shown = purchase.payments.iter().chain(&purchase.other_methods);
    let mut keys = shown.map(|row| row.record_id());
    let mut without_row = sent.clone();
    for row in &mut rows {
        let key = keys.next().unwrap_or(row.stored.operation.clone());
        row.provider_key = key.as_ref().and_then(key_of);
        if let Some(key) = key {
            without_row.remove(&key);
        }
    }
    let mut key_owners: Vec<_> = without_row.into_values().cloned().collect();
    for owner in key_owners
        .iter_mut()
        .filter(|owner| purchase.keys.contains(&owner.id))
    {
        owner.order = Some(order.clone());
    }
    let mut charges = Vec::new();
    for charge in &purchase.charges {
        let mut observed = with_order(&charge.observed, purchase, &order);
        observed.provider_key = charge
            .key_owners
            .first()
            .and_then(|owner| key_of(&owner.id));
        charges.push(observed);
    }
    for charge in &case.unattributed {
        if !charge.other_payer || purchase.charges.is_empty() {
            let mut observed = charge.observed.clone();
            (observed.order, observed.reference, observed.provider_key) = (None, None, None);
            charges.push(observed);
        }
    }
    let read = ReadCharges {
        order: Some(order),
        charges,
        key_owners,
        coverage,
    };
    let terms = terms_of(case, purchase);
    purchase.balance = balance::Purchase::new(rows, read, &case.decisions, terms).judge(case.now);
    link_charges(purchase);
}

/// Returns a charge of the purchase with the order's id, in the place of none or of the number that customers quote.
fn with_order(charge: &ObservedCharge, purchase: &Purchase<'_>, order: &OrderId) -> ObservedCharge {
    let mut charge = charge.clone();
    let code = purchase.order_code.map(OrderId::as_str);
    charge.reference.take_if(|text| Some(text.as_str()) == code);
    let has_order = purchase.order.is_some() && !purchase.is_orderless();
    charge.order.take_if(|named| {
        !has_order || Some(named.as_str()) == code || named.as_str().trim().is_empty()
    });
    charge.order.get_or_insert_with(|| order.clone());
    charge
}

fn link_charges(purchase: &mut Purchase<'_>) {
    let shown: Vec<_> = purchase
        .payments
        .iter()
        .chain(&purchase.other_methods)
        .collect();
    let others: HashMap<_, _> = purchase
        .other_scopes
        .iter()
        .map(|row| (row.id(), row))
        .collect();
    for (charge, entry) in purchase.charges.iter_mut().zip(&purchase.balance.entries) {
        if matches!(entry.owner, Owner::Contested { .. }) && charge.looked_up.is_some() {
            charge
                .warning
                .get_or_insert("the charge also names another payment or order");
        }
        let Some(index) = entry.row else { continue };
        let Some(row) = purchase.balance.rows.get(index) else {
            continue;
        };
        let payment = shown
            .get(index)
            .or(others.get(&row.payment.as_ref()))
            .map(|row| **row);
        if entry.owner.row().is_some() && charge.key.is_none() {
            charge.key = payment.map_or(row.operation.clone(), Payment::record_id);
        }
        // A payment that stores another charge does not record this one.
        charge.payment = payment.filter(|row| {
            row.provider_ref()
                .is_none_or(|id| charge.observed.is_known_by_id(id))
        });
    }
}

/// Returns the rows that the ticket shows, then those of the records without a payment, and then those of other scopes.
fn read_rows(case: &SupportCase, purchase: &Purchase<'_>) -> Vec<ReadRow> {
    let mut rows = Vec::new();
    for payment in &purchase.payments {
        let mut row = read_row(case, purchase, payment.stored.clone(), payment.record_id());
        if purchase.shared_charge.is_some() && !purchase.has_money() {
            row.reading = RowReading::Shared;
        } else if case.charges.is_some() || row.stored.state == PaymentRowState::Unfinished {
            row.reading = RowReading::Read;
        }
        rows.push(row);
    }
    for payment in &purchase.other_methods {
        let mut row = read_row(case, purchase, payment.stored.clone(), payment.record_id());
        row.reading = RowReading::Elsewhere;
        rows.push(row);
    }
    let mut stored_ids: BTreeSet<_> = rows
        .iter()
        .map(|row| row.stored.provider_ref.clone())
        .collect();
    for (key, record) in purchase.records_without_payment() {
        if purchase.may_have_unlinked_payment(record) {
            continue;
        }
        let stored = record
            .row
            .clone()
            .unwrap_or_else(|| stand_in(case, purchase, key, record));
        let mut row = read_row(case, purchase, stored, Some(key.clone()));
        if row.record != RecordState::Closed {
            row.reading = RowReading::Read;
        }
        // One charge must not pay two rows.
        if !stored_ids.insert(row.stored.provider_ref.clone()) {
            row.stored.provider_ref = None;
        }
        rows.push(row);
    }
    let others = purchase
        .other_scopes
        .iter()
        .filter(|other| !purchase.is_of_stranger(other));
    rows.extend(others.map(|other| ReadRow::unread(other.stored.clone())));
    rows
}

/// Adds to a stored row what its idempotency record and its lookups show.
fn read_row(
    case: &SupportCase,
    purchase: &Purchase<'_>,
    stored: StoredRow,
    key: Option<RecordId>,
) -> ReadRow {
    let mut row = ReadRow::unread(stored);
    let Some(key) = key else { return row };
    let mut steps = case.steps.iter();
    row.attempt = steps
        .find(|step| step.belongs_to_record(&key))
        .and_then(|step| step.attempt);
    if let Some(record) = purchase.records.get(&key) {
        row.record = record.state(case.now);
    }
    // The idempotency record may hold an id or an amount that its payment row still lacks.
    let is_own = |own: &&ReadRow| {
        own.stored.operation.as_ref() == Some(&key) && own.stored.payment == row.stored.payment
    };
    if let Some(own) = case.operations.iter().find(is_own) {
        let (stored, of_record) = (&mut row.stored, own.stored.clone());
        if stored.provider_ref.is_none()
            && of_record.provider_ref.is_some()
            && row.source == RowSource::Payment
        {
            row.source = RowSource::PaymentWithIdOfRecord;
        }
        stored.provider_ref = stored.provider_ref.take().or(of_record.provider_ref);
        stored.order = stored.order.take().or(of_record.order);
        stored.money = stored.money.take().or(of_record.money);
        row.ref_owner.clone_from(&own.ref_owner);
    }
    row
}

/// Describes a record of which no plan's row was read.
fn stand_in(
    case: &SupportCase,
    purchase: &Purchase<'_>,
    key: &RecordId,
    record: &IdempotencyKeyRecord,
) -> StoredRow {
    let booked_in = match case.payments {
        Some(_) => BookedIn::PaymentRow,
        None => BookedIn::Record,
    };
    let mut row = StoredRow::of_record(key.clone(), PaymentRowState::Unfinished);
    if record.state(case.now) == RecordState::Closed {
        row.state =
            PaymentRowState::of_finished_record(record.response_code.map(i32::from), booked_in);
    }
    row.provider_ref.clone_from(&record.provider_ref);
    // Nothing shows that the database has the order of a charge without a row.
    if record.is_only_a_charge() && purchase.payments.is_empty() {
        row.order_state = OrderState::Missing;
    }
    row
}

fn terms_of(case: &SupportCase, purchase: &Purchase<'_>) -> Terms {
    let rows = &purchase.payments;
    // Keys such as `sub-77:2026-04` or `SP-2-card1` may name periods or parts.
    let names_order = |key: &RecordId| {
        (purchase.order.as_ref()).is_some_and(|order| key.key.as_str().contains(order))
    };
    let mut terms = Terms::mapped(match case.order_paid {
        Some(PaymentsAllowedPerOrder::Once) => PaymentsPerOrder::Once,
        Some(PaymentsAllowedPerOrder::Several) => PaymentsPerOrder::Several,
        None if purchase.keys.iter().any(names_order) => PaymentsPerOrder::PerhapsInstalments,
        None => PaymentsPerOrder::Undeclared,
    });
    terms.has_payment_rows = case.payments.is_some();
    if !rows.is_empty() && rows.iter().all(|row| row.lacks_books) {
        terms.short_payment = ShortPayment::Accepted;
    }
    terms
}
