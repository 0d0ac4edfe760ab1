//! A bundle's `[[payment]]` rows, and those of the customer's other orders.

use serde::{Deserialize, Serialize};

use crate::case::{
    IncompleteAmount, NearbyCustomerOrder, NearbyPayment, OrderStateAfterSuccessfulPayment,
    Payment, ProviderNotQueryableReason, money_if_known, serde_names,
};
use crate::verdict::{ChargedOnceNote, Confidence, DoubleChargeVerdict};
use payments::ids::{Key, OrderId, PaymentId, ProviderName, ProviderRef, RecordId, Scope, Tenant};
use payments::payment::PaymentStatus;
use payments::record::{Books, OrderState, PaymentRowState, StoredRow, UncapturedOrderState};
use payments::time::Instant;

/// A [`Payment`] in a bundle.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PaymentRow {
    pub id: Option<PaymentId>,
    pub order: Option<OrderId>,
    /// The order number that customers quote, where the orders table has one besides its id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order_code: Option<OrderId>,
    /// The state of the payment's order. It is set only if the payment has succeeded but the order is not `paid`
    /// according to the table mapping.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order_state: Option<OrderStateAfterSuccessfulPayment>,
    /// The order's status as the application writes it, if the payment has succeeded and the order is not in the state
    /// `paid`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order_status: Option<String>,
    /// Whether the payment's status says that it is authorised, and its order was placed on the strength of that
    /// authorisation hold.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub holds_order: bool,
    /// Whether the order is paid although this payment is unfinished.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub order_placed: bool,
    /// Whether the payment has no order, so that `order` repeats its own id.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub orderless: bool,
    /// The tenant within which the order's id is unique, if one is mapped.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tenant: Option<Tenant>,
    /// The scope, or namespace, of the payment's idempotency key.
    pub scope: Option<Scope>,
    /// The idempotency key under which the payment was made.
    pub key: Option<Key>,
    /// The customer, who is masked in every export.
    pub customer: Option<String>,
    #[serde(with = "serde_names::status")]
    pub status: Option<PaymentStatus>,
    /// The amount in minor units.
    pub amount: Option<i64>,
    pub currency: Option<String>,
    /// The provider that handles this payment, if it is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub provider: Option<ProviderName>,
    pub provider_ref: Option<ProviderRef>,
    pub created_at: Option<Instant>,
    pub updated_at: Option<Instant>,
    /// Whether the payment's failure reason or a logged provider call shows a timeout. It is `None` if that was not
    /// checked.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub timed_out: Option<bool>,
    /// The reason why this payment cannot be looked up at any configured provider, or `None` if there is no such
    /// reason.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub coverage: Option<ProviderNotQueryableReason>,
    /// The refunds that the shop has booked for the payment, and those that it can book. Bundles of earlier releases
    /// lack this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub books: Option<Books>,
}

/// A [`NearbyCustomerOrder`] in a bundle.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NearbyRow {
    pub payment: PaymentRow,
    pub verdict: Option<DoubleChargeVerdict>,
    /// Bundles of earlier releases lack it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub confidence: Option<Confidence>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub note: Option<ChargedOnceNote>,
    pub charges: Vec<ProviderRef>,
}

impl PaymentRow {
    fn to_stored(&self) -> StoredRow {
        let operation = self.scope.clone().zip(self.key.clone());
        let method = self.provider.as_ref().map_or("", ProviderName::as_str);
        StoredRow {
            payment: self.id.clone(),
            operation: operation.map(|(scope, key)| RecordId { scope, key }),
            order: if self.orderless {
                None
            } else {
                self.order.clone()
            },
            tenant: self.tenant.clone(),
            method: method.to_lowercase(),
            account: None,
            provider_ref: self.provider_ref.clone(),
            state: (self.status.as_ref()).map_or(PaymentRowState::Unrecognised, Into::into),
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

impl From<PaymentRow> for Payment {
    fn from(row: PaymentRow) -> Self {
        Self {
            stored: row.to_stored(),
            scope: row.scope,
            key: row.key,
            orderless: row.orderless,
            order_code: row.order_code,
            order_state: row.order_state,
            order_status: row.order_status,
            customer: row.customer,
            status: row.status,
            provider: row.provider,
            incomplete_amount: IncompleteAmount::new(row.amount, row.currency),
            timed_out: row.timed_out,
            coverage: row.coverage,
            lacks_books: row.books.is_none(),
        }
    }
}

impl From<Payment> for PaymentRow {
    fn from(payment: Payment) -> Self {
        Self {
            order: payment.order_name().map(OrderId::new),
            amount: payment.amount(),
            currency: payment.currency().map(str::to_owned),
            id: payment.stored.payment,
            order_code: payment.order_code,
            order_state: payment.order_state,
            order_status: payment.order_status,
            holds_order: payment.stored.placement == UncapturedOrderState::HoldRecorded,
            order_placed: payment.stored.placement == UncapturedOrderState::OrderPlaced,
            orderless: payment.orderless,
            tenant: payment.stored.tenant,
            scope: payment.scope,
            key: payment.key,
            customer: payment.customer,
            status: payment.status,
            provider: payment.provider,
            provider_ref: payment.stored.provider_ref,
            created_at: payment.stored.created_at,
            updated_at: payment.stored.changed_at,
            timed_out: payment.timed_out,
            coverage: payment.coverage,
            books: (!payment.lacks_books).then_some(payment.stored.books),
        }
    }
}

impl From<NearbyRow> for NearbyCustomerOrder {
    fn from(nearby: NearbyRow) -> Self {
        let row = nearby.payment;
        Self {
            payment: NearbyPayment {
                id: row.id,
                order: row.order,
                order_code: row.order_code,
                scope: row.scope,
                key: row.key,
                status: row.status,
                amount: row.amount,
                currency: row.currency,
                provider: row.provider,
                provider_ref: row.provider_ref,
                created_at: row.created_at,
                updated_at: row.updated_at,
            },
            verdict: nearby.verdict,
            confidence: nearby.confidence,
            note: nearby.note,
            charges: nearby.charges,
        }
    }
}

impl From<NearbyCustomerOrder> for NearbyRow {
    fn from(nearby: NearbyCustomerOrder) -> Self {
        let payment = nearby.payment;
        Self {
            payment: PaymentRow {
                id: payment.id,
                order: payment.order,
                order_code: payment.order_code,
                scope: payment.scope,
                key: payment.key,
                status: payment.status,
                amount: payment.amount,
                currency: payment.currency,
                provider: payment.provider,
                provider_ref: payment.provider_ref,
                created_at: payment.created_at,
                updated_at: payment.updated_at,
                ..PaymentRow::default()
            },
            verdict: nearby.verdict,
            confidence: nearby.confidence,
            note: nearby.note,
            charges: nearby.charges,
        }
    }
}
