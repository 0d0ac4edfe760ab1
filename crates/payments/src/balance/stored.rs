//! The one constructor that makes the balance's input of the stored rows.
//!
//! Every reader has the same rows. Readers differ only in their evidence: the charges that they have seen, and how far
//! those can be trusted.

use std::collections::{HashMap, hash_map};
use std::mem::take;

use super::{
    Coverage, Doubt, DoubtKind, PaymentsPerOrder, Purchase, RecordState, Row, RowReading,
    RowSource, Terms, UnpaidAttemptState, is_offline_payment_method,
};
use crate::evidence::ObservedCharge;
use crate::ids::{OrderId, PaymentId, ProviderKey};
use crate::money::Money;
use crate::record::{
    Decisions, OrderState, PaymentRowState, ProviderIdempotencyKeyOwner, StoredRow, has_id,
};

/// A stored row, and what one reader has learned about its attempt.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReadRow {
    /// The facts from the database, which are the same for every reader.
    pub stored: StoredRow,
    /// Where those facts come from.
    pub source: RowSource,
    /// Whether the provider was asked for the row's charge.
    pub reading: RowReading,
    /// The state of the row's idempotency record.
    pub record: RecordState,
    /// What a calibrated lookup has shown about an attempt that took no money.
    pub attempt: Option<UnpaidAttemptState>,
    /// The key that ties the reader's charges to this row.
    pub provider_key: Option<ProviderKey>,
    /// A payment of any order that stores the same id.
    pub ref_owner: Option<PaymentId>,
}

/// The charges that one reader has seen, at all providers.
#[derive(Debug, Clone)]
pub struct ReadCharges {
    /// The order id that ties a charge to the purchase.
    pub order: Option<OrderId>,
    pub charges: Vec<ObservedCharge>,
    pub key_owners: Vec<ProviderIdempotencyKeyOwner>,
    pub coverage: Coverage,
}

impl Purchase {
    /// Builds the input of the balance. The rows keep their order.
    pub fn new(rows: Vec<ReadRow>, read: ReadCharges, decisions: &Decisions, terms: Terms) -> Self {
        let ReadCharges {
            order,
            charges,
            key_owners,
            mut coverage,
        } = read;
        let is_paid_once = terms.payments_per_order == PaymentsPerOrder::Once;
        let order_state = order_state(&rows);
        let mut rows: Vec<Row> = rows.into_iter().map(Row::from).collect();
        for row in rows.iter_mut().filter(|row| row.is_only_a_charge()) {
            row.end_with_refund(&charges);
        }
        join_lines(&mut rows);
        // `is_order_cut` means that some of the order's payments were not read. Where an order is paid once, one of
        // them may be a second payment. `Contradiction` covers this too, and makes the state of the balance unknown.
        if is_paid_once && rows.iter().any(|row| row.books.is_order_cut) {
            let why = "The order has too many payments to read them all.";
            coverage
                .doubts
                .push(Doubt::new(DoubtKind::Contradiction, why));
        }
        Self {
            order,
            order_state,
            total: if is_paid_once { total(&rows) } else { None },
            decisions: decisions.about(&rows, &charges),
            rows,
            charges,
            key_owners,
            terms,
            coverage,
        }
    }
}

/// Makes one payment of the paid rows that store the same charge, as the lines of a cart do. The first of them gets their
/// sum, which is then compared with the charge. The others keep their places, and are left with nothing to account for.
fn join_lines(rows: &mut [Row]) {
    let mut firsts = HashMap::new();
    for row in rows {
        let Some(id) = row.provider_ref.clone() else {
            continue;
        };
        if !row.was_paid() || row.source != RowSource::Payment {
            continue;
        }
        match firsts.entry((id, row.books.buyer)) {
            hash_map::Entry::Vacant(place) => _ = place.insert(row),
            hash_map::Entry::Occupied(first) => first.into_mut().take_over(row),
        }
    }
}

impl Row {
    fn take_over(&mut self, line: &mut Self) {
        let (Some(own), Some(part)) = (self.money.clone(), line.money.clone()) else {
            return;
        };
        let Ok(sum) = own.checked_add(&part) else {
            return;
        };
        self.books.refunded = self.booked_refunds(own.minor) + line.booked_refunds(part.minor);
        self.books.refunded_with_id += take(&mut line.books.refunded_with_id);
        self.books.refunded_at = self.books.refunded_at.max(line.books.refunded_at.take());
        self.money = Some(sum);
        if line.state == PaymentRowState::Paid {
            self.state = line.state;
        }
        if line.reading == RowReading::Read {
            self.reading = line.reading;
        }
        line.money = Some(Money { minor: 0, ..part });
        line.books.refunded = 0;
        line.provider_ref = None;
        line.reading = RowReading::Elsewhere;
    }

    /// Closes the stand-in row of a charge that has no payment row, if a full refund has left nothing to finish.
    fn end_with_refund(&mut self, charges: &[ObservedCharge]) {
        let Some(id) = &self.provider_ref else {
            return;
        };
        if charges
            .iter()
            .any(|charge| charge.is_known_by_id(id) && charge.is_fully_refunded())
        {
            self.state = PaymentRowState::Failed;
            self.record = RecordState::Closed;
        }
    }
}

/// Returns the most serious state that the rows give the order, which is the greatest [`OrderState`]. If there are paid
/// rows, only they count, because their refunds may explain a cancellation.
fn order_state(rows: &[ReadRow]) -> OrderState {
    let has_paid_row = rows.iter().any(|row| row.stored.state.was_paid());
    rows.iter()
        .filter(|row| row.stored.state.was_paid() == has_paid_row)
        .map(|row| row.stored.order_state)
        .max()
        .unwrap_or_default()
}

/// Returns the order's total, in the currency of its rows. It is `None` if no row has both a total and a currency, or
/// if the rows disagree on either.
fn total(rows: &[Row]) -> Option<Money> {
    let mut totals = rows.iter().filter_map(|row| {
        Some(Money {
            minor: row.books.order_total?,
            currency: row.money.as_ref()?.currency.clone(),
        })
    });
    let first = totals.next()?;
    totals.all(|other| other == first).then_some(first)
}

impl From<ReadRow> for Row {
    fn from(read: ReadRow) -> Self {
        let ReadRow {
            stored,
            source,
            mut reading,
            record,
            attempt,
            provider_key,
            ref_owner,
        } = read;
        if reading == RowReading::Unread && is_offline_payment_method(&stored.method) {
            reading = RowReading::Elsewhere;
        }
        Self {
            source,
            payment: stored.payment,
            operation: stored.operation,
            provider_key,
            provider_ref: stored.provider_ref,
            ref_owner,
            state: stored.state,
            record,
            money: stored.money,
            created_at: stored.created_at,
            changed_at: stored.changed_at,
            books: stored.books,
            placement: stored.placement,
            reading,
            attempt,
        }
    }
}

impl Decisions {
    fn about(&self, rows: &[Row], charges: &[ObservedCharge]) -> Self {
        self.naming(
            |id| {
                rows.iter()
                    .flat_map(|row| &row.payment)
                    .any(|payment| payment.as_str() == id)
            },
            |id| charges.iter().any(|charge| has_id(charge, id)),
        )
    }
}
