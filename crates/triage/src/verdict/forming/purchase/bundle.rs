//! Reads a purchase from a bundle. Its charges were matched as text, so they get ids by which the balance ties them in
//! the same way.

use super::{Input, readers_of, record_state, with_attempt};
use crate::case::{Charge, IdempotencyKeyRecord, Payment, SupportCase};
use crate::verdict::forming::by_purchase::{EvidenceByPurchase, LinkedCharge, Purchase};
use crate::verdict::forming::names::non_empty_provider_ref;
use payments::balance::{ReadRow, Readers, RecordState, Relevance, RowReading, RowSource};
use payments::evidence::ObservedCharge;
use payments::ids::{OrderId, ProviderKey, ProviderRef, RecordId};
use payments::record::{Books, OrderState, PaymentRowState, RefundBooking, StoredRow};

/// A bundle does not keep who paid, but only whether an unattributed charge has another payer than the purchase's own.
const OWN_PAYER: &str = "this payer";
const OTHER_PAYER: &str = "another payer";

pub(super) fn input_of(evidence: &EvidenceByPurchase<'_>, purchase: &Purchase<'_>) -> Input {
    let case = evidence.case;
    // The case has been sorted into purchases, so the name stands for the order even where there is none.
    let order = OrderId::new(&purchase.name);
    let books = assumed_books(case, purchase);
    let payments = purchase.payments.iter().chain(&purchase.other_methods);
    let mut rows: Vec<ReadRow> = payments
        .map(|row| read_row(evidence, purchase, row, &books))
        .collect();
    rows.extend(rows_of_lone_records(case, purchase));
    let other_scopes = payments_in_other_scopes(case, purchase);
    for row in &other_scopes {
        rows.push(ReadRow::with_same_order_id(stored_under_main_id(
            evidence, row, &books,
        )));
    }
    let own = (purchase.charges.iter())
        .map(|linked| tied_charge(evidence, linked, &order, &other_scopes));
    let unattributed = (case.unattributed.iter()).map(|charge| unattributed_charge(case, charge));
    Input {
        charges: own.chain(unattributed).collect(),
        order,
        rows,
    }
}

/// Returns the books of a bundle that does not describe them. Its shop books the refund of a whole purchase, by a
/// status or by importing a settlement report.
fn assumed_books(case: &SupportCase, purchase: &Purchase<'_>) -> Books {
    let mut lines = case.settlements.iter().flatten();
    let is_imported = lines.any(|line| line.kind.as_deref() == Some("refund"));
    Books {
        refund_booking: if is_imported || purchase.has_money() {
            RefundBooking::None
        } else {
            RefundBooking::Whole
        },
        ..Books::default()
    }
}

/// Returns the stored row, with the id under which the case has merged its charge.
fn stored_under_main_id(
    evidence: &EvidenceByPurchase<'_>,
    row: &Payment,
    assumed: &Books,
) -> StoredRow {
    let mut stored = row.stored.clone();
    if row.lacks_books {
        stored.books = assumed.clone();
    }
    let id = non_empty_provider_ref(row.provider_ref());
    stored.provider_ref = id.map(|id| ProviderRef::new(evidence.names.main(id)));
    stored
}

/// Returns the payments of the purchase's order that the purchase does not show.
fn payments_in_other_scopes<'a>(
    case: &'a SupportCase,
    purchase: &Purchase<'_>,
) -> Vec<&'a Payment> {
    let shown = || purchase.payments.iter().chain(&purchase.other_methods);
    let mut found = Vec::new();
    for row in case.other_scope_payments.iter().flatten() {
        let has_order = match shown().next() {
            Some(own) => {
                own.order_name() == row.order_name() && own.stored.tenant == row.stored.tenant
            }
            None => purchase.order.as_deref() == row.order_name(),
        };
        if row.order_name().is_some() && has_order && shown().all(|own| own.id() != row.id()) {
            found.push(row);
        }
    }
    found
}

fn provider_key(operation: &RecordId) -> ProviderKey {
    ProviderKey::new(operation.to_string())
}

fn tied_charge(
    evidence: &EvidenceByPurchase<'_>,
    linked: &LinkedCharge<'_>,
    order: &OrderId,
    other_scopes: &[&Payment],
) -> ObservedCharge {
    let mut charge = linked.seen.charge.clone();
    // A decision may name the charge by any of its ids.
    let ids = linked.seen.row.into_iter().flat_map(Charge::ids);
    let name = linked.seen.name.as_str();
    charge.aliases.extend(
        ids.filter(|id| id.as_str() != name && evidence.names.main(id.as_str()) == name)
            .cloned(),
    );
    charge.order = Some(order.clone());
    let sent = (linked.seen.row).and_then(|row| row.observed.reference.as_ref());
    let mut other_ids = other_scopes.iter().filter_map(|row| row.id());
    charge.reference = match linked.payment {
        // A tie by the key has to stay one, because a finding would not see it.
        Some(row)
            if readers_of(evidence.case) == Readers::Several
                && sent != row.id()
                && is_tied_by_key(linked, row) =>
        {
            None
        }
        Some(row) => row.id().cloned(),
        None => other_ids.find(|id| sent == Some(id)).cloned(),
    };
    charge.provider_key = linked.key.as_ref().map(provider_key);
    charge.details.customer = Some(OWN_PAYER.to_owned());
    charge
}

fn is_tied_by_key(linked: &LinkedCharge<'_>, row: &Payment) -> bool {
    row.provider_ref().is_none() && linked.key.is_some() && linked.key == row.record_id()
}

fn unattributed_charge(case: &SupportCase, row: &Charge) -> ObservedCharge {
    let mut charge = case.charge_for_balance(row);
    charge.details.customer = row.other_payer.then(|| OTHER_PAYER.to_owned());
    charge
}

fn read_row(
    evidence: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
    shown: &Payment,
    assumed: &Books,
) -> ReadRow {
    let mut row = ReadRow::unread(stored_under_main_id(evidence, shown, assumed));
    row.provider_key = shown.record_id().as_ref().map(provider_key);
    with_attempt(evidence, purchase, shown, row)
}

/// Returns a row for each unfinished record that has no payment. A charge without a key may be any record's, so such a
/// record is no attempt of its own.
fn rows_of_lone_records(case: &SupportCase, purchase: &Purchase<'_>) -> Vec<ReadRow> {
    if purchase
        .unrefunded_charges()
        .any(|charge| charge.key.is_none() && charge.payment.is_some())
    {
        return Vec::new();
    }
    let keys: std::collections::HashSet<_> = purchase
        .payments
        .iter()
        .chain(&purchase.other_methods)
        .map(|row| &row.key)
        .collect();
    let row = |record: &&IdempotencyKeyRecord| {
        let state = record_state(record, case.now);
        let operation = record.record_id()?;
        let mut stored = StoredRow::of_record(operation.clone(), PaymentRowState::Unfinished);
        if record.is_only_a_charge() {
            stored.provider_ref.clone_from(&record.provider_ref);
            // A bundle does not say whether the database has the order.
            if keys.is_empty() {
                stored.order_state = OrderState::Missing;
            }
        }
        (state != RecordState::Closed && !keys.contains(&record.key)).then(|| ReadRow {
            provider_key: Some(provider_key(&operation)),
            record: state,
            attempt: purchase.attempts.get(&operation).copied(),
            reading: RowReading::Read,
            ref_owner: None,
            source: RowSource::Record,
            relevance: Relevance::Required,
            stored,
        })
    };
    purchase.records.iter().filter_map(row).collect()
}
