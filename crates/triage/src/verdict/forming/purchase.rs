//! Gives the balance the evidence that a ticket has about one purchase. The rows and charges come from the database
//! and the provider, or else from a bundle. What the other sources add is the same for both.

mod bundle;
pub(crate) mod live;

use super::by_purchase::{EvidenceByPurchase, Purchase};
use super::doubts;
use super::instalments::all_keys_name_order_and_purpose;
use crate::case::{
    IdempotencyKeyRecord, Origin, Payment, PaymentsAllowedPerOrder, ProviderNotQueryableReason,
    SupportCase,
};
use payments::balance;
use payments::balance::{
    Balance, PaymentsPerOrder, ReadCharges, ReadRow, Readers, RecordState, RowReading,
    ShortPayment, Terms,
};
use payments::evidence::ObservedCharge;
use payments::ids::OrderId;
use payments::record::PaymentRowState;
use payments::time::Instant;

/// The rows and charges of a purchase. The first rows are its `payments`. The first charges are its own, and the
/// case's unattributed ones follow.
struct Input {
    order: OrderId,
    rows: Vec<ReadRow>,
    charges: Vec<ObservedCharge>,
}

pub(crate) fn balance_of(evidence: &EvidenceByPurchase<'_>, purchase: &Purchase<'_>) -> Balance {
    let case = evidence.case;
    let input = match case.origin {
        Origin::Live => live::input_of(evidence, purchase),
        Origin::Bundle => bundle::input_of(evidence, purchase),
    };
    let read = ReadCharges {
        order: Some(input.order),
        charges: input.charges,
        key_owners: case.operations.key_owners.clone(),
        coverage: doubts::coverage_of(evidence, purchase),
    };
    let terms = terms_of(case, purchase);
    balance::Purchase::new(input.rows, read, &case.decisions, terms).judge(case.now)
}

fn terms_of(case: &SupportCase, purchase: &Purchase<'_>) -> Terms {
    let says_nothing_of_books =
        case.origin == Origin::Bundle && purchase.payments.iter().all(|row| row.lacks_books);
    Terms {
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
        readers: readers_of(case),
    }
}

/// Only an export that was read across scopes has the rows that the other readers have.
fn readers_of(case: &SupportCase) -> Readers {
    if case.origin == Origin::Bundle && case.other_scope_payments.is_none() {
        return Readers::One;
    }
    Readers::Several
}

/// Adds what the lookups and the idempotency record show about a payment's attempt.
fn with_attempt(
    evidence: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
    shown: &Payment,
    mut row: ReadRow,
) -> ReadRow {
    row.reading = reading(evidence, purchase, shown, row.stored.state);
    let Some(operation) = shown.record_id() else {
        return row;
    };
    if let Some(record) = purchase.idempotency_record_for_key(&operation) {
        row.record = record_state(record, evidence.case.now);
    }
    row.attempt = purchase.attempts.get(&operation).copied();
    row
}

fn reading(
    evidence: &EvidenceByPurchase<'_>,
    purchase: &Purchase<'_>,
    row: &Payment,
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
