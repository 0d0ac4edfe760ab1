//! Reads the rows of a bundle as if a database held them.

use super::{OrderStateAfterSuccessfulPayment, PaymentRow, money_if_known};
use payments::balance::{OrderState, PaymentRowState, StoredRow, UncapturedOrderState};

impl PaymentRow {
    /// Returns the row as the balance takes it. Only a bundle's row has to be converted.
    pub(crate) fn to_stored(&self) -> StoredRow {
        let original = self.original.get().cloned();
        original.unwrap_or_else(|| self.read_from_bundle())
    }

    fn read_from_bundle(&self) -> StoredRow {
        StoredRow {
            tenant: None,
            payment: self.id.clone(),
            operation: self.record_id(),
            order: self.order.clone(),
            method: self
                .provider
                .as_ref()
                .map(|name| name.as_str().to_lowercase())
                .unwrap_or_default(),
            account: None,
            provider_ref: self
                .provider_ref
                .clone()
                .filter(|id| !id.as_str().is_empty()),
            state: self
                .status
                .as_ref()
                .map_or(PaymentRowState::Unrecognised, Into::into),
            money: money_if_known(self.amount, self.currency.as_ref()),
            created_at: self.created_at,
            changed_at: self.updated_at,
            order_state: self.order_state.map_or(OrderState::Served, order_state),
            placement: if self.holds_order {
                UncapturedOrderState::HoldRecorded
            } else if self.order_placed {
                UncapturedOrderState::OrderPlaced
            } else {
                UncapturedOrderState::None
            },
            books: self.books.clone().unwrap_or_default(),
        }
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
