//! Reads the rows of a bundle as if a database held them.

use super::by_purchase::Purchase;
use crate::case::{OrderStateAfterSuccessfulPayment, PaymentRow, SupportCase, money_if_known};
use payments::balance::{
    Books, OrderState, PaymentRowState, RefundBooking, StoredRow, UncapturedOrderState,
};

pub(super) fn stored_row(row: &PaymentRow, assumed: &Books) -> StoredRow {
    StoredRow {
        tenant: None,
        payment: row.id.clone(),
        operation: row.record_id(),
        order: row.order.clone(),
        method: row
            .provider
            .as_ref()
            .map(|name| name.as_str().to_lowercase())
            .unwrap_or_default(),
        account: None,
        provider_ref: row
            .provider_ref
            .clone()
            .filter(|id| !id.as_str().is_empty()),
        state: row
            .status
            .as_ref()
            .map_or(PaymentRowState::Unrecognised, Into::into),
        money: money_if_known(row.amount, row.currency.as_ref()),
        created_at: row.created_at,
        changed_at: row.updated_at,
        order_state: row.order_state.map_or(OrderState::Served, order_state),
        placement: if row.holds_order {
            UncapturedOrderState::HoldRecorded
        } else if row.order_placed {
            UncapturedOrderState::OrderPlaced
        } else {
            UncapturedOrderState::None
        },
        books: row.books.as_ref().unwrap_or(assumed).clone(),
    }
}

/// Returns the books of a bundle that does not describe them. Its shop books the refund of a whole purchase, by a
/// status or by importing a settlement report.
pub(super) fn assumed_books(case: &SupportCase, purchase: &Purchase<'_>) -> Books {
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

fn order_state(state: OrderStateAfterSuccessfulPayment) -> OrderState {
    use OrderStateAfterSuccessfulPayment as Bundled;
    match state {
        Bundled::Missing => OrderState::Missing,
        Bundled::Cancelled => OrderState::Cancelled,
        Bundled::Unpaid => OrderState::Waiting,
        Bundled::UnknownStatus
        | Bundled::Undecided
        | Bundled::Refunded
        | Bundled::PartlyPaid
        | Bundled::LaterStatus => OrderState::Served,
    }
}
