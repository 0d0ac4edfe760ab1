//! Details of a charge other than its state and amounts, from the provider and from our database.

use serde::{Deserialize, Serialize};

use super::ObservedCharge;
use crate::evidence::ChargeEvents;
use crate::ids::{OrderId, PaymentId, ProviderName, ProviderRef};
use crate::links::{ChargeMetadataFields, FurtherIds};
use crate::time::Instant;

/// Optional details of a charge, such as its customer and card. They are empty in provider lookups that were stored
/// without them.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[expect(
    clippy::struct_excessive_bools,
    reason = "independent facts in a stored format"
)]
pub struct ChargeDetails {
    /// The provider of a charge that was not made at the provider of its lookup.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub other_provider: Option<ProviderName>,
    /// The provider's id for the customer.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub customer: Option<String>,
    /// The provider's fingerprint of the card. It is not a card number.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub card: Option<String>,
    /// The payer's e-mail address. It is never stored.
    #[serde(skip)]
    pub email: Option<String>,
    /// The fields of a listed charge that has none of the payment's ids. They are never stored.
    #[serde(skip)]
    pub fields: Option<ChargeMetadataFields>,
    /// Whether `compare_only` or `compare_except` gives such a charge to another application. It then fits no payment.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_foreign: bool,
    /// Who made the charge. That is needed only while it is listed.
    #[serde(skip)]
    pub origin: ChargeOrigin,
    #[serde(skip_serializing_if = "ChargeExtras::is_empty")]
    pub extras: ChargeExtras,
    /// The price before tax and discounts, in minor units, where the charge's checkout or invoice states another one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subtotal: Option<i64>,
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
    /// Whether the provider shows only a status, so that the charge's amount is taken from our row.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub lacks_amount: bool,
    /// Whether the time comes from a report that has only dates, or names no time zone.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_rough_time: bool,
    /// Whether the charge named the purchase only by serial ids of rows that are younger than it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub has_reused_id: bool,
    /// Whether a field that is no link has the id of the order that was looked up. That proves nothing, but the charge
    /// may then be the order's although another payer made it.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub mentions_order: bool,
    /// Our ids in the charge's further links. They count only if its links name no order and no payment.
    #[serde(skip_serializing_if = "FurtherIds::is_empty")]
    pub further_ids: FurtherIds,
    /// The provider's webhook event that announces this charge. The event is searched for only while the service has
    /// not recorded the charge.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub event: Option<ChargeEvents>,
    /// The customer's next purchase of the same amount. It is searched for where our rows do not name the payer, and
    /// before a correction.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub repeated: Option<RepeatedPurchase>,
    /// Warnings, one sentence each, about information on this charge that the provider cannot supply.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub caveats: Vec<String>,
    #[serde(skip_serializing_if = "RefundVisibility::is_shown")]
    pub refund_visibility: RefundVisibility,
    /// The charge's alternative ids that identify a checkout. The same checkout may have other charges too.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub checkouts: Vec<ProviderRef>,
    /// The id that the provider's refund call takes, where that is not the charge's main id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refund_by: Option<ProviderRef>,
    /// The subscription that the charge pays, which a refund does not end.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subscription: Option<ProviderRef>,
    /// The provider's invoice that the charge pays.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub invoice: Option<ProviderRef>,
    /// Whether the provider has made the charge for an invoice, without a checkout in the shop.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_renewal: bool,
    /// Whether the money went to the customer, so that there is nothing to refund.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_payout: bool,
    /// The address of the charge in the provider's dashboard.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dashboard: Option<String>,
}

/// What shows that a charge on a connected account is no sale of the platform.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ChargeOrigin {
    #[default]
    Unstated,
    /// The money came from another account at the provider, and not from a customer.
    Transfer,
    /// The holder of the account made the charge, and no platform did.
    AccountHolder,
}

/// The values of a charge that `[finish]` may write. The fields have the names of their placeholders.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ChargeExtras {
    /// The id of the charge or capture itself, where the main id is that of an intent or an order.
    pub charge_id: Option<ProviderRef>,
    pub card_brand: Option<String>,
    pub card_last4: Option<String>,
}

impl ChargeExtras {
    fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// What the provider shows about a customer who may have bought the same again.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RepeatedPurchase {
    With(ProviderRef),
    /// The customer's other charges could not be read.
    NotKnown,
}

/// Whether a lookup would show that a charge was refunded.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, schemars::JsonSchema,
)]
#[serde(rename_all = "snake_case")]
pub enum RefundVisibility {
    #[default]
    Shown,
    /// The lookup would not show a refund, so a refunded charge looks like a paid one.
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
    /// The refunded amount, in minor units of the charge's currency.
    pub amount: Option<i64>,
    pub state: RefundState,
    pub created_at: Option<Instant>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum RefundState {
    /// The refund is not final yet. A refund status that the provider adapter does not list also counts as pending.
    Pending,
    Succeeded,
    /// The refund failed or was cancelled, so the merchant still has the money.
    Failed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum DisputeState {
    Open,
    /// The dispute was decided in favour of the merchant, who keeps the money.
    Won,
    /// The bank returned the money to the customer.
    Lost,
}

/// Identifies a payment row in our database that stores one of the provider's ids for a charge.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RowStoringChargeId {
    pub payment: PaymentId,
    pub order: Option<OrderId>,
}

/// The reason why a lookup returned a charge.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ChargeMatchBasis {
    /// The charge carries one of our ids, or the provider returned it in response to a request for one of our ids.
    #[default]
    Id,
    /// The charge has the payment's amount and was made at about the same time, but no id ties it to the payment.
    AmountAndTime,
    /// A person has stated that it is the payment's. Only the recovery table sees such a charge, and none is stored.
    Statement,
}

impl ChargeMatchBasis {
    pub fn is_matched_by_id(&self) -> bool {
        *self == Self::Id
    }
}

impl ObservedCharge {
    /// Whether only a further link can lead to the charge's order.
    pub fn needs_further_link(&self) -> bool {
        self.order.is_none() && self.reference.is_none() && !self.details.further_ids.is_empty()
    }

    /// Returns true if one person may have made both charges. Only a different customer or card at the provider rules
    /// that out, and if either the customer or the card is equal, a difference in the other is ignored.
    pub fn may_have_same_payer_as(&self, other: &Self) -> bool {
        self.same_payer_if_known(other).unwrap_or(true)
    }

    /// Whether the provider shows the same customer or card on both charges.
    pub fn has_same_payer_as(&self, other: &Self) -> bool {
        self.same_payer_if_known(other).unwrap_or(false)
    }

    /// Returns the address of the payer, or else the provider's id for the customer.
    pub fn payer(&self) -> Option<&str> {
        self.details
            .email
            .as_deref()
            .or(self.details.customer.as_deref())
    }

    /// Removes all that names the payer or the card.
    pub fn forget_payer(&mut self) {
        let details = &mut self.details;
        (details.email, details.customer, details.card) = (None, None, None);
        details.extras = ChargeExtras::default();
    }

    fn same_payer_if_known(&self, other: &Self) -> Option<bool> {
        let equal =
            |one: &Option<String>, other: &Option<String>| Some(one.as_ref()? == other.as_ref()?);
        let customer = equal(&self.details.customer, &other.details.customer);
        let card = equal(&self.details.card, &other.details.card);
        customer.max(card)
    }
}
