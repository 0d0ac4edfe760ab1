//! Gives the balance one purchase of a support case.

use super::by_purchase::{EvidenceByPurchase, LinkedCharge, Purchase};
use super::doubts;
use super::instalments::all_keys_name_order_and_purpose;
use crate::case::{
    Charge, IdempotencyKeyRecord, OrderStateAfterSuccessfulPayment, PaymentRow,
    PaymentsAllowedPerOrder, SupportCase, money_if_known,
};
use payments::balance::{
    self, Balance, Books, OrderState, PaymentRowState, PaymentsPerOrder, RecordState,
    RefundBooking, Row, RowReading, ShortPayment, Terms, UncapturedOrderState,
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
    let own = purchase.charges.iter().map(|one| tied_charge(one, &order));
    let rows = purchase
        .payments
        .iter()
        .map(|row| payment_row(evidence, purchase, row));
    let says_nothing_of_books = purchase.payments.iter().all(|row| row.books.is_none());
    let input = balance::Purchase {
        order_state: order_state(purchase),
        rows: rows.chain(rows_of_lone_records(case, purchase)).collect(),
        charges: own
            .chain(case.unattributed.iter().map(unattributed_charge))
            .collect(),
        order: Some(order),
        total: None,
        decisions: balance::Decisions::default(),
        key_owners: Vec::new(),
        terms: Terms {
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
        },
        coverage: doubts::coverage_of(evidence, purchase),
    };
    input.judge(case.now)
}

fn provider_key(operation: &RecordId) -> ProviderKey {
    ProviderKey::new(operation.to_string())
}

fn tied_charge(linked: &LinkedCharge<'_>, order: &OrderId) -> ObservedCharge {
    let mut charge = linked.seen.charge.clone();
    charge.order = Some(order.clone());
    charge.reference = linked.payment.and_then(|row| row.id.clone());
    charge.provider_key = linked.key.as_ref().map(provider_key);
    charge.details.customer = Some(OWN_PAYER.to_owned());
    charge
}

fn unattributed_charge(row: &Charge) -> ObservedCharge {
    let mut charge = row.to_observed(row.provider_ref.as_ref().map_or("", ProviderRef::as_str));
    charge.details.customer = row.other_payer.then(|| OTHER_PAYER.to_owned());
    charge
}

fn payment_row(
    evidence: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
    row: &PaymentRow,
) -> Row {
    let case = evidence.case;
    let operation = row.record_id();
    let record = (operation.as_ref()).and_then(|id| purchase.idempotency_record_for_key(id));
    let stored = row
        .provider_ref
        .as_ref()
        .filter(|id| !id.as_str().is_empty());
    let claims_other_charge = purchase
        .claims
        .iter()
        .any(|(claim, _)| std::ptr::eq(*claim, row));
    let state = (row.status.as_ref()).map_or(PaymentRowState::Unrecognised, Into::into);
    let is_open = state == PaymentRowState::Unfinished;
    Row {
        payment: row.id.clone(),
        provider_key: operation.as_ref().map(provider_key),
        provider_ref: stored.map(|id| ProviderRef::new(evidence.names.main(id.as_str()))),
        record: record.map_or(RecordState::Closed, |one| record_state(one, case.now)),
        money: money_if_known(row.amount, row.currency.as_ref()),
        created_at: row.created_at,
        changed_at: row.updated_at,
        books: row
            .books
            .clone()
            .unwrap_or_else(|| assumed_books(case, purchase)),
        placement: if row.holds_order {
            UncapturedOrderState::HoldRecorded
        } else {
            UncapturedOrderState::None
        },
        reading: match doubts::shared_charge(evidence, purchase) {
            Some(shared) if claims_other_charge && shared.is_same_customer => RowReading::Shared,
            _ if claims_other_charge || (case.charges.is_none() && !is_open) => RowReading::Unread,
            _ => RowReading::Read,
        },
        attempt: operation
            .as_ref()
            .and_then(|id| purchase.attempts.get(id).copied()),
        operation,
        ..Row::new(state)
    }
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

fn record_state(record: &IdempotencyKeyRecord, now: Option<Instant>) -> RecordState {
    match (record.status.as_deref(), record.locked_until.zip(now)) {
        (None | Some("done"), _) => RecordState::Closed,
        (_, Some((until, now))) if until > now => RecordState::Leased,
        _ => RecordState::Open,
    }
}

/// Returns a row for each unfinished record that has no payment. A charge without a key may be any record's, so such a
/// record is no attempt of its own.
fn rows_of_lone_records(case: &SupportCase, purchase: &Purchase<'_>) -> Vec<Row> {
    if purchase
        .unrefunded_charges()
        .any(|one| one.key.is_none() && one.payment.is_some())
    {
        return Vec::new();
    }
    let keys: std::collections::HashSet<_> = purchase.payments.iter().map(|row| &row.key).collect();
    let row = |record: &&IdempotencyKeyRecord| {
        let state = record_state(record, case.now);
        let operation = record.record_id()?;
        (state != RecordState::Closed && !keys.contains(&record.key)).then(|| Row {
            provider_key: Some(provider_key(&operation)),
            record: state,
            attempt: purchase.attempts.get(&operation).copied(),
            operation: Some(operation),
            ..Row::new(PaymentRowState::Unfinished)
        })
    };
    purchase.records.iter().filter_map(row).collect()
}

fn order_state(purchase: &Purchase<'_>) -> OrderState {
    match purchase
        .payments
        .iter()
        .filter_map(|row| row.order_state)
        .min()
    {
        Some(OrderStateAfterSuccessfulPayment::Missing) => OrderState::Missing,
        Some(OrderStateAfterSuccessfulPayment::Cancelled) => OrderState::Cancelled,
        Some(OrderStateAfterSuccessfulPayment::Unpaid) => OrderState::Waiting,
        Some(
            OrderStateAfterSuccessfulPayment::UnknownStatus
            | OrderStateAfterSuccessfulPayment::Undecided
            | OrderStateAfterSuccessfulPayment::Refunded
            | OrderStateAfterSuccessfulPayment::PartlyPaid
            | OrderStateAfterSuccessfulPayment::LaterStatus,
        )
        | None => OrderState::Served,
    }
}
