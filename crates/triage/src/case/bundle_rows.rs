//! Reads the rows of a bundle as if a database and a provider had returned them, and writes stored rows into one.

use super::{Charge, OrderStateAfterSuccessfulPayment, PaymentRow, money_if_known};
use payments::balance::{OrderState, PaymentRowState, StoredRow, UncapturedOrderState};
use payments::evidence::{ChargeAmounts, ChargeDetails, ChargeStatusClass, ObservedCharge};
use payments::ids::{ProviderName, ProviderRef};
use payments::payment::PaymentStatus;

impl PaymentRow {
    pub(super) fn from_stored(stored: &StoredRow) -> Self {
        let operation = stored.operation.as_ref();
        let money = stored.money.as_ref();
        let mut row = Self {
            id: stored.payment.clone(),
            order: stored.order.clone(),
            order_state: bundled_order_state(stored.order_state),
            scope: operation.map(|id| id.scope.clone()),
            key: operation.map(|id| id.key.clone()),
            status: bundled_status(stored.state),
            amount: money.map(|money| money.minor),
            currency: money.map(|money| money.currency.code().to_owned()),
            provider: (!stored.method.is_empty()).then(|| ProviderName::new(&stored.method)),
            provider_ref: stored.provider_ref.clone(),
            created_at: stored.created_at,
            updated_at: stored.changed_at,
            ..Self::default()
        };
        row.add_stored_facts(stored);
        row
    }

    /// Adds what only `purchases.sql` reads about a payment.
    pub(super) fn add_stored_facts(&mut self, stored: &StoredRow) {
        self.tenant.clone_from(&stored.tenant);
        self.books = Some(stored.books.clone());
        self.holds_order = stored.placement == UncapturedOrderState::HoldRecorded;
        self.order_placed = stored.placement == UncapturedOrderState::OrderPlaced;
    }

    pub(crate) fn to_stored(&self) -> StoredRow {
        StoredRow {
            tenant: self.tenant.clone(),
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

impl Charge {
    /// Returns the charge under the id `name`. A bundle's ids are matched as text, so the others are left out.
    pub(crate) fn to_observed(&self, name: &str) -> ObservedCharge {
        let class = self.class.unwrap_or(ChargeStatusClass::Unrecognised);
        let amount = self.amount.or(self.captured);
        ObservedCharge {
            raw: self
                .declined_because
                .clone()
                .unwrap_or_else(|| class.display_label().to_lowercase()),
            money: ChargeAmounts {
                amount: amount.unwrap_or(0),
                captured: self.captured,
                refunded: self.refunded,
                currency: amount.and(self.currency.clone()).unwrap_or_default(),
            },
            created_at: self.created_at,
            details: ChargeDetails {
                subtotal: self.subtotal,
                paid_at: self.paid_at,
                hold_expires_at: self.hold_expires_at,
                declined_because: self.declined_because.clone(),
                refunds: self.refunds.clone(),
                dispute: self.dispute,
                caveats: self.caveats.clone(),
                refund_visibility: self.refund_visibility,
                refund_by: self.refund_by.clone(),
                subscription: self.subscription.clone(),
                is_payout: self.payout,
                dashboard: self.dashboard.clone(),
                ..ChargeDetails::default()
            },
            ..ObservedCharge::with_id_only(ProviderRef::new(name), class)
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

fn bundled_order_state(state: OrderState) -> Option<OrderStateAfterSuccessfulPayment> {
    use OrderStateAfterSuccessfulPayment as Bundled;
    match state {
        OrderState::Served => None,
        OrderState::Waiting => Some(Bundled::Unpaid),
        OrderState::Cancelled => Some(Bundled::Cancelled),
        OrderState::Missing => Some(Bundled::Missing),
    }
}

fn bundled_status(state: PaymentRowState) -> Option<PaymentStatus> {
    match state {
        PaymentRowState::Paid => Some(PaymentStatus::Succeeded),
        PaymentRowState::Refunded => Some(PaymentStatus::Unrecognised("refunded".to_owned())),
        PaymentRowState::Unfinished => Some(PaymentStatus::Pending),
        PaymentRowState::Failed => Some(PaymentStatus::Failed),
        PaymentRowState::Unrecognised => None,
    }
}
