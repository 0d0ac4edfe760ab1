//! What people call a payment, as opposed to the ids of its rows.

use serde::{Deserialize, Serialize};

use crate::ids::OrderId;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PaymentDisplayInfo {
    /// The order number that customers quote, where the mapping has `orders.code`.
    pub order_code: Option<OrderId>,
    /// The customer's e-mail address. Like the customer's id, it is personal data and is never serialised.
    #[serde(skip)]
    pub email: Option<String>,
    #[serde(skip)]
    pub customer_id: Option<String>,
    /// The status of the payment row, as the application writes it.
    pub status: Option<String>,
}

impl PaymentDisplayInfo {
    /// The customer's e-mail address, or else their id.
    pub fn customer_email_or_id(&self) -> Option<&str> {
        self.email.as_deref().or(self.customer_id.as_deref())
    }
}
