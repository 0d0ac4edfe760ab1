//! What our database holds about a purchase. `queries/questions/parts/purchases.sql` gives every reader the same rows.

use serde::{Deserialize, Deserializer, Serialize};

use super::Decisions;
use crate::evidence::ObservedCharge;
use crate::ids::{OrderId, PaymentId, ProviderAccount, ProviderRef, RecordId, Tenant};
use crate::money::Money;
use crate::time::Instant;

/// The rows of one or more purchases, oldest first, and what people have decided since they began.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct StoredPurchases {
    pub rows: Vec<StoredRow>,
    pub decisions: Decisions,
}

impl StoredPurchases {
    pub fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// A payment row, or an idempotency record that has none.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredRow {
    pub payment: Option<PaymentId>,
    pub operation: Option<RecordId>,
    pub order: Option<OrderId>,
    /// The tenant within which the id of the row's purchase is unique.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub tenant: Option<Tenant>,
    /// The provider or payment method, in lower case. It is empty if the row names neither.
    pub method: String,
    pub account: Option<ProviderAccount>,
    pub provider_ref: Option<ProviderRef>,
    pub state: PaymentRowState,
    pub money: Option<Money>,
    #[serde(default, deserialize_with = "time_if_valid")]
    pub created_at: Option<Instant>,
    #[serde(default, deserialize_with = "time_if_valid")]
    pub changed_at: Option<Instant>,
    pub order_state: OrderState,
    pub placement: UncapturedOrderState,
    pub books: Books,
}

impl StoredRow {
    /// Returns the pending row that a charge would have, had the shop written one before it.
    pub fn of_charge(charge: &ObservedCharge, order_state: OrderState, total: Option<i64>) -> Self {
        let mut row = Self::of_record(
            RecordId::of_charge(&charge.provider_ref),
            PaymentRowState::Unfinished,
        );
        let price = total.map(|minor| Money::new(minor, &charge.money.currency));
        row.money = price
            .filter(|price| charge.is_for_price(price))
            .or_else(|| charge.requested());
        row.order.clone_from(&charge.order);
        row.provider_ref = Some(charge.provider_ref.clone());
        row.order_state = order_state;
        row.books.order_total = total;
        row
    }

    /// Returns the stand-in for an operation whose payment row does not exist yet. No other table can refer to it.
    pub fn of_record(operation: RecordId, state: PaymentRowState) -> Self {
        Self {
            payment: None,
            operation: Some(operation),
            order: None,
            tenant: None,
            method: String::new(),
            account: None,
            provider_ref: None,
            state,
            money: None,
            created_at: None,
            changed_at: None,
            order_state: OrderState::Served,
            placement: UncapturedOrderState::None,
            books: Books {
                refund_booking: RefundBooking::None,
                ..Books::default()
            },
        }
    }
}

/// Reads a time that no calendar has, such as `infinity`, as not known. One odd row must not hide the others.
fn time_if_valid<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Instant>, D::Error> {
    let text = Option::<String>::deserialize(from)?;
    Ok(text.and_then(|text| text.parse().ok()))
}

/// What our database says about an order, the most serious last.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum OrderState {
    /// The order is paid, or nothing shows that it should be and is not.
    #[default]
    Served,
    #[serde(rename = "unpaid")]
    Waiting,
    Cancelled,
    Missing,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, strum::EnumString)]
#[serde(rename_all = "snake_case")]
#[strum(serialize_all = "snake_case")]
pub enum PaymentRowState {
    Paid,
    Refunded,
    Unfinished,
    Failed,
    /// The mapping does not list the row's status.
    Unrecognised,
}

impl PaymentRowState {
    /// Whether the row says that money was taken at some time.
    pub fn was_paid(self) -> bool {
        matches!(self, Self::Paid | Self::Refunded)
    }
}

/// Whether the application has placed an order although its payment is unfinished. Shops that capture the payment when
/// they ship do this.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum UncapturedOrderState {
    /// The payment is already finished, or there is no sign that its order was placed before the capture.
    None,
    OrderPlaced,
    /// The payment row's own status says that the payment is authorised, and its order is no longer just a shopping
    /// cart.
    HoldRecorded,
}

/// What other rows and tables say about a payment row.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Books {
    pub refund_booking: RefundBooking,
    /// The sum of the row's succeeded and pending refunds, in minor units.
    pub refunded: i64,
    /// The part of that sum whose rows store a provider's id.
    pub refunded_with_id: i64,
    /// The time of the newest of those refunds.
    pub refunded_at: Option<Instant>,
    /// Numbers the customers that share the row's order id. It is `None` if an order's own row proves that the id
    /// names one order.
    pub buyer: Option<u32>,
    /// The order's total, in minor units of the row's currency.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order_total: Option<i64>,
    /// Whether another payment has the same id, so that a charge which names it may be a stranger's.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_id_shared: bool,
    /// Whether the order has so many payments that some were not read, although they have not failed.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_order_cut: bool,
    /// Whether the row's last change is known only by its date, and so counts as made at that day's end.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub changes_by_day: bool,
}

/// The refunds that a shop's tables can show.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RefundBooking {
    /// The table `refunds` is mapped.
    #[default]
    Any,
    /// Payments have the state `refunded`.
    Whole,
    None,
}
