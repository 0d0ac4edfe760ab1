//! Details of a charge other than its state and amounts, from the provider and from our database.

use serde::{Deserialize, Serialize};

use super::Observed;
use crate::application::ResendableWebhookEvent;
use crate::ids::{OrderId, PaymentId, ProviderRef};
use crate::time::Instant;

/// Optional facts about a charge. Look-ups that were stored without them have none.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ChargeDetails {
    /// The provider's id for the customer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub customer: Option<String>,
    /// The provider's fingerprint of the card. It is not a card number.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub card: Option<String>,
    /// The time of payment, where that can be later than the creation of the charge.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub paid_at: Option<Instant>,
    /// The last moment at which an authorisation can be captured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hold_expires_at: Option<Instant>,
    /// The reason why the last attempt was declined. A charge that is still open can have one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub declined_because: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub refunds: Vec<Refund>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dispute: Option<DisputeState>,
    /// The payment rows that store one of the charge's ids.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub stored_by: Vec<RowStoringChargeId>,
    #[serde(skip_serializing_if = "ChargeMatchBasis::is_matched_by_id")]
    pub found_by: ChargeMatchBasis,
    /// The event that announces the charge. It is looked for only while the service has yet to record the charge.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub event: Option<ResendableWebhookEvent>,
    /// Sentences on what the provider cannot show about this charge.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub caveats: Vec<String>,
    #[serde(skip_serializing_if = "RefundVisibility::is_shown")]
    pub refund_visibility: RefundVisibility,
    /// Those of its aliases that name a checkout, which may have other charges too.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub checkouts: Vec<ProviderRef>,
    /// The id that the provider's refund call takes, where that is not the charge's main id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refund_by: Option<ProviderRef>,
    /// The address of the charge in the provider's dashboard.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dashboard: Option<String>,
}

/// Whether a look-up would show that a charge was refunded.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RefundVisibility {
    #[default]
    Shown,
    /// A refunded charge looks like a paid one.
    Hidden,
}

impl RefundVisibility {
    pub fn is_shown(&self) -> bool {
        *self == Self::Shown
    }
}

/// One refund of a charge.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Refund {
    #[serde(rename = "ref")]
    pub provider_ref: Option<ProviderRef>,
    /// In minor units of the charge's currency.
    pub amount: Option<i64>,
    pub state: RefundState,
    pub created_at: Option<Instant>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RefundState {
    /// Not final. A status that the adapter does not list counts as pending.
    Pending,
    Succeeded,
    /// Failed or cancelled: the merchant still has the money.
    Failed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DisputeState {
    Open,
    /// The merchant keeps the money.
    Won,
    /// The bank returned the money to the customer.
    Lost,
}

/// A payment row that stores an id of a charge.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RowStoringChargeId {
    pub payment: PaymentId,
    pub order: Option<OrderId>,
}

/// The reason why a look-up returned a charge.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ChargeMatchBasis {
    /// It carries one of our ids, or the provider returned it when asked for one.
    #[default]
    Id,
    /// It has our amount and was made at about our time. Nothing ties it to the payment.
    AmountAndTime,
}

impl ChargeMatchBasis {
    pub fn is_matched_by_id(&self) -> bool {
        *self == Self::Id
    }
}

impl Observed {
    /// Returns true if one person may have made both charges. Only a different customer or card at the provider rules
    /// that out, and if either the customer or the card is equal, a difference in the other is ignored.
    pub fn may_be_same_payer_as(&self, other: &Self) -> bool {
        self.same_payer_if_known(other).unwrap_or(true)
    }

    /// Whether the provider shows the same customer or card on both charges.
    pub fn has_same_payer_as(&self, other: &Self) -> bool {
        self.same_payer_if_known(other).unwrap_or(false)
    }

    fn same_payer_if_known(&self, other: &Self) -> Option<bool> {
        let equal =
            |one: &Option<String>, other: &Option<String>| Some(one.as_ref()? == other.as_ref()?);
        let customer = equal(&self.details.customer, &other.details.customer);
        let card = equal(&self.details.card, &other.details.card);
        customer.max(card)
    }
}
