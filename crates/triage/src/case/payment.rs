//! The payments of a case.

use serde::{Deserialize, Serialize};

use super::{IncompleteAmount, serde_names};
use payments::ids::{Key, OrderId, PaymentId, ProviderName, ProviderRef, Scope};
use payments::money::Money;
use payments::payment::PaymentStatus;
use payments::record::{OrderState, PaymentRowState, StoredRow};
use payments::time::Instant;

/// Nothing acts on this state of the mapping, so it has no `PaymentStatus` of its own.
const REFUNDED: &str = "refunded";

/// A payment row as the balance judges it, and what a ticket needs besides to explain it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Payment {
    pub stored: StoredRow,
    /// The scope of `key`.
    pub scope: Option<Scope>,
    /// The idempotency key under which the ticket looks the payment up.
    pub key: Option<Key>,
    /// Whether the payment is known to have no order. A bundle may also just leave the order out.
    #[serde(default)]
    pub orderless: bool,
    /// The order number that customers quote, where the orders table has one besides its id.
    pub order_code: Option<OrderId>,
    /// It is set only if the payment has succeeded but its order is not `paid` according to the mapping.
    pub order_state: Option<OrderStateAfterSuccessfulPayment>,
    /// The order's status as the application writes it. It is set together with `order_state`.
    pub order_status: Option<String>,
    /// The customer, who is masked in every export.
    pub customer: Option<String>,
    /// Unlike the stored row's state, it tells the unfinished statuses apart.
    #[serde(default, with = "serde_names::status")]
    pub status: Option<PaymentStatus>,
    /// The provider as the row spells it.
    pub provider: Option<ProviderName>,
    /// It is set where the stored row has no money.
    pub incomplete_amount: Option<IncompleteAmount>,
    /// Whether the payment's failure reason or a logged provider call shows a timeout. It is `None` if that was not
    /// checked.
    pub timed_out: Option<bool>,
    /// The reason why this payment cannot be looked up at any configured provider, if there is one.
    pub coverage: Option<ProviderNotQueryableReason>,
    /// Whether the row is from a bundle that does not say which refunds its shop books.
    #[serde(default)]
    pub lacks_books: bool,
}

/// A payment that the same customer made for another order. It is only named here, and is judged by the rows that are
/// read for that order.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NearbyPayment {
    pub id: Option<PaymentId>,
    pub order: Option<OrderId>,
    pub order_code: Option<OrderId>,
    pub scope: Option<Scope>,
    pub key: Option<Key>,
    #[serde(with = "serde_names::status")]
    pub status: Option<PaymentStatus>,
    /// The amount in minor units.
    pub amount: Option<i64>,
    pub currency: Option<String>,
    pub provider: Option<ProviderName>,
    pub provider_ref: Option<ProviderRef>,
    pub created_at: Option<Instant>,
    pub updated_at: Option<Instant>,
}

/// What became of an order that is not in the state `paid` although its payment has succeeded. The
/// most serious state comes first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OrderStateAfterSuccessfulPayment {
    Missing,
    Cancelled,
    Unpaid,
    /// The meaning of the order's status is not known, because neither its name nor other orders reveal it.
    UnknownStatus,
    /// The order's state may have an ordinary explanation, such as an archived order or an ended subscription.
    Undecided,
    /// Our database records a refund, a return or a dispute.
    Refunded,
    /// The payment may be a deposit, or a part of it was refunded.
    PartlyPaid,
    /// The order has a status that comes only after payment, such as `shipped`, and the table mapping does not list
    /// that status.
    LaterStatus,
}

impl OrderStateAfterSuccessfulPayment {
    /// Returns a clause about the order, and any advice to follow that sentence.
    pub(crate) fn description(self) -> (&'static str, &'static str) {
        const MAP: &str = " If that status means paid, add it to `paid` in the mapping's orders.";
        const CHECK: &str = " Check what the customer received.";
        match self {
            Self::Missing => ("but its order does not exist", ""),
            Self::Cancelled => ("but its order is cancelled", ""),
            Self::Unpaid => ("but its order is not paid", ""),
            Self::UnknownStatus => ("but it is not known whether its order is paid", MAP),
            Self::Undecided => ("but no paid order was found for it", CHECK),
            Self::Refunded => ("but its order shows a refund or a return", CHECK),
            Self::PartlyPaid => ("and its order is not paid in full", ""),
            Self::LaterStatus => ("and its order is at a stage that follows payment", MAP),
        }
    }
}

/// The reason why a payment cannot be looked up at any configured provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ProviderNotQueryableReason {
    /// The payment was made with a method that involves no provider, such as a bank transfer, cash or a gift card.
    OtherMethod,
    /// The payment's provider is not in the configuration.
    NoAdapter,
}

impl Payment {
    /// Returns a payment of which nothing but its stored row was read.
    pub fn from_stored(stored: StoredRow) -> Self {
        let operation = stored.operation.as_ref();
        Self {
            scope: operation.map(|id| id.scope.clone()),
            key: operation.map(|id| id.key.clone()),
            orderless: false,
            order_code: None,
            order_state: match stored.order_state {
                OrderState::Served => None,
                OrderState::Waiting => Some(OrderStateAfterSuccessfulPayment::Unpaid),
                OrderState::Cancelled => Some(OrderStateAfterSuccessfulPayment::Cancelled),
                OrderState::Missing => Some(OrderStateAfterSuccessfulPayment::Missing),
            },
            order_status: None,
            customer: None,
            status: match stored.state {
                PaymentRowState::Paid => Some(PaymentStatus::Succeeded),
                PaymentRowState::Refunded => Some(PaymentStatus::Unrecognised(REFUNDED.to_owned())),
                PaymentRowState::Unfinished => Some(PaymentStatus::Pending),
                PaymentRowState::Failed => Some(PaymentStatus::Failed),
                PaymentRowState::Unrecognised => None,
            },
            provider: (!stored.method.is_empty()).then(|| ProviderName::new(&stored.method)),
            incomplete_amount: None,
            timed_out: None,
            coverage: None,
            lacks_books: false,
            stored,
        }
    }

    pub fn id(&self) -> Option<&PaymentId> {
        self.stored.payment.as_ref()
    }

    /// Returns the payment's id for use in a sentence, or a placeholder if it has none.
    pub(crate) fn id_for_display(&self) -> &str {
        self.id().map_or("without an id", PaymentId::as_str)
    }

    /// Returns the order under which the ticket groups the payment. An orderless payment is an order of its own.
    pub fn order_name(&self) -> Option<&str> {
        if self.orderless {
            return self.id().map(PaymentId::as_str);
        }
        self.stored.order.as_ref().map(OrderId::as_str)
    }

    /// Returns the id of the payment's purchase, which is its order or else the payment itself.
    pub fn purchase_id(&self) -> Option<&str> {
        self.order_name().or(self.id().map(PaymentId::as_str))
    }

    /// Returns the id of the charge that the row stores.
    pub fn provider_ref(&self) -> Option<&ProviderRef> {
        self.stored.provider_ref.as_ref()
    }

    pub fn money(&self) -> Option<&Money> {
        self.stored.money.as_ref()
    }

    /// Returns the amount in minor units, also where its currency is not known.
    pub(crate) fn amount(&self) -> Option<i64> {
        match self.money() {
            Some(money) => Some(money.minor),
            None => self.incomplete_amount.as_ref()?.minor,
        }
    }

    pub(crate) fn currency(&self) -> Option<&str> {
        match self.money() {
            Some(money) => Some(money.currency.code()),
            None => self.incomplete_amount.as_ref()?.currency.as_deref(),
        }
    }

    pub fn created_at(&self) -> Option<Instant> {
        self.stored.created_at
    }

    pub fn changed_at(&self) -> Option<Instant> {
        self.stored.changed_at
    }

    /// Whether `row` is this payment's row, perhaps as it was read at another time.
    pub(super) fn has_row(&self, row: &StoredRow) -> bool {
        let own = &self.stored;
        own.payment == row.payment && own.order == row.order && own.tenant == row.tenant
    }
}

impl NearbyPayment {
    /// Returns the id of the payment's purchase, which is its order or else the payment itself.
    pub fn purchase_id(&self) -> Option<&str> {
        let order = self.order.as_ref().map(OrderId::as_str);
        order.or(self.id.as_ref().map(PaymentId::as_str))
    }
}
