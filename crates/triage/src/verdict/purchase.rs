//! Gives the balance the evidence that a ticket has about one purchase.

use super::by_purchase::{EvidenceByPurchase, LinkedCharge, Purchase};
use super::doubts;
use super::instalments::all_keys_name_order_and_purpose;
use crate::case::{
    Charge, IdempotencyKeyRecord, PaymentRow, PaymentsAllowedPerOrder, ProviderNotQueryableReason,
    SupportCase,
};
use payments::balance::{
    self, Balance, Books, PaymentRowState, PaymentsPerOrder, ReadCharges, ReadRow, RecordState,
    RefundBooking, RowReading, ShortPayment, StoredRow, Terms,
};
use payments::evidence::ObservedCharge;
use payments::ids::{OrderId, ProviderKey, ProviderRef, RecordId};
use payments::time::Instant;

/// A case does not keep who paid, but only whether an unattributed charge has another payer than the purchase's own.
const OWN_PAYER: &str = "this payer";
const OTHER_PAYER: &str = "another payer";

pub(super) fn balance_of(evidence: &EvidenceByPurchase<'_>, purchase: &Purchase<'_>) -> Balance {
    let case = evidence.case;
    // The case has been sorted into purchases, so the name stands for the order even where there is none.
    let order = OrderId::new(&purchase.name);
    let own = purchase
        .charges
        .iter()
        .map(|linked| tied_charge(evidence, linked, &order));
    let payments = purchase.payments.iter().chain(&purchase.other_methods);
    let books = assumed_books(case, purchase);
    let mut rows: Vec<ReadRow> = payments
        .map(|row| read_row(evidence, purchase, row, &books))
        .collect();
    rows.extend(rows_of_lone_records(case, purchase));
    let read = ReadCharges {
        charges: own
            .chain(case.unattributed.iter().map(unattributed_charge))
            .collect(),
        order: Some(order),
        key_owners: Vec::new(),
        coverage: doubts::coverage_of(evidence, purchase),
    };
    let says_nothing_of_books = purchase.payments.iter().all(|row| row.books.is_none());
    let terms = Terms {
        payments_per_order: match case.order_paid {
            Some(PaymentsAllowedPerOrder::Once) => PaymentsPerOrder::Once,
            Some(PaymentsAllowedPerOrder::Several) => PaymentsPerOrder::Several,
            None if all_keys_name_order_and_purpose(purchase) => {
                PaymentsPerOrder::PerhapsInstalments
            }
            None => PaymentsPerOrder::Undeclared,
        },
        short_payment: if says_nothing_of_books {
            ShortPayment::Accepted
        } else {
            ShortPayment::Reported
        },
        has_payment_rows: case.payments.is_some(),
    };
    balance::Purchase::new(rows, read, &case.decisions, terms).judge(case.now)
}

/// Returns the books of a bundle that does not describe them. Its shop books the refund of a whole purchase, by a
/// status or by importing a settlement report.
fn assumed_books(case: &SupportCase, purchase: &Purchase<'_>) -> Books {
    let mut lines = case.settlements.iter().flatten();
    let is_imported = lines.any(|line| line.kind.as_deref() == Some("refund"));
    Books {
        refund_booking: if is_imported || purchase.unrefunded_charges().next().is_some() {
            RefundBooking::None
        } else {
            RefundBooking::Whole
        },
        ..Books::default()
    }
}

fn provider_key(operation: &RecordId) -> ProviderKey {
    ProviderKey::new(operation.to_string())
}

fn tied_charge(
    evidence: &EvidenceByPurchase<'_>,
    linked: &LinkedCharge<'_>,
    order: &OrderId,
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
    if let Some(owner) = linked.seen.settled_owner() {
        charge.reference = owner.own_payment().cloned();
        charge.provider_key = owner.own_operation().map(provider_key);
    } else {
        charge.reference = linked.payment.and_then(|row| row.id.clone());
        charge.provider_key = linked.key.as_ref().map(provider_key);
    }
    charge.details.customer = Some(OWN_PAYER.to_owned());
    charge
}

fn unattributed_charge(row: &Charge) -> ObservedCharge {
    let mut charge = row.to_observed(row.provider_ref.as_ref().map_or("", ProviderRef::as_str));
    charge.details.customer = row.other_payer.then(|| OTHER_PAYER.to_owned());
    charge
}

fn read_row(
    evidence: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
    row: &PaymentRow,
    assumed: &Books,
) -> ReadRow {
    let case = evidence.case;
    let mut stored = row.to_stored();
    if row.books.is_none() {
        stored.books = assumed.clone();
    }
    stored.provider_ref = stored
        .provider_ref
        .map(|id| ProviderRef::new(evidence.names.main(id.as_str())));
    let operation = row.record_id();
    let record = operation
        .as_ref()
        .and_then(|id| purchase.idempotency_record_for_key(id));
    ReadRow {
        reading: reading(evidence, purchase, row, stored.state),
        record: record.map_or(RecordState::Closed, |record| record_state(record, case.now)),
        attempt: operation
            .as_ref()
            .and_then(|id| purchase.attempts.get(id).copied()),
        provider_key: operation.as_ref().map(provider_key),
        ref_owner: None,
        stored,
    }
}

fn reading(
    evidence: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
    row: &PaymentRow,
    state: PaymentRowState,
) -> RowReading {
    if row.coverage == Some(ProviderNotQueryableReason::OtherMethod) {
        return RowReading::Elsewhere;
    }
    if purchase
        .claims
        .iter()
        .any(|(claim, _)| std::ptr::eq(*claim, row))
    {
        return match doubts::shared_charge(evidence, purchase) {
            Some(shared) if shared.is_same_customer => RowReading::Shared,
            Some(_) | None => RowReading::Unread,
        };
    }
    if evidence.case.charges.is_none() && state != PaymentRowState::Unfinished {
        return RowReading::Unread;
    }
    RowReading::Read
}

fn record_state(record: &IdempotencyKeyRecord, now: Option<Instant>) -> RecordState {
    match (record.status.as_deref(), record.locked_until.zip(now)) {
        (None | Some("done"), _) => RecordState::Closed,
        (_, Some((until, now))) if until > now => RecordState::Leased,
        _ => RecordState::Open,
    }
}

/// Returns a row for each unfinished record that has no payment. A charge without a key may be any record's, so such a
/// record is no attempt of its own.
fn rows_of_lone_records(case: &SupportCase, purchase: &Purchase<'_>) -> Vec<ReadRow> {
    if purchase
        .unrefunded_charges()
        .any(|one| one.key.is_none() && one.payment.is_some())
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
        (state != RecordState::Closed && !keys.contains(&record.key)).then(|| ReadRow {
            provider_key: Some(provider_key(&operation)),
            record: state,
            attempt: purchase.attempts.get(&operation).copied(),
            reading: RowReading::Read,
            ref_owner: None,
            stored: StoredRow::of_record(operation, PaymentRowState::Unfinished),
        })
    };
    purchase.records.iter().filter_map(row).collect()
}
