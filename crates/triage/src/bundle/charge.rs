//! A bundle's `[[charge]]` rows, and those of the payer's other charges. They hold nothing about who paid.

use serde::de::IntoDeserializer;
use serde::de::value::{Error, StrDeserializer};
use serde::{Deserialize, Deserializer, Serialize};

use super::convert_rows;
use super::document::MAX_LIST_ITEMS_PER_ROW;
use crate::case::{Charge, ChargeWarning, IncompleteAmount, PayerCharges};
use payments::evidence::{
    ChargeAmounts, ChargeDetails, ChargeStatusClass, DisputeState, ObservedCharge, Refund,
    RefundVisibility,
};
use payments::ids::{OrderId, PaymentId, ProviderKey, ProviderName, ProviderRef};
use payments::time::Instant;

/// A [`Charge`] in a bundle.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct ChargeRow {
    /// The provider's id for the charge.
    #[serde(rename = "ref")]
    pub provider_ref: Option<ProviderRef>,
    /// Other ids of the same charge: reports and events may use one of them.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<ProviderRef>,
    /// The merchant reference that the provider stored with the charge, which identifies one of our orders or payments.
    pub reference: Option<String>,
    /// The order id that the provider stored on the charge, if the provider has a field for it besides the merchant
    /// reference.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub order: Option<OrderId>,
    /// The idempotency key that was sent to the provider with the charge. It is an empty string if no key was sent, and
    /// `None` if that is not known.
    pub provider_key: Option<ProviderKey>,
    /// The provider-neutral state of the charge.
    #[serde(deserialize_with = "deserialize_class")]
    pub class: Option<ChargeStatusClass>,
    /// The requested amount in minor units.
    pub amount: Option<i64>,
    pub captured: Option<i64>,
    pub refunded: Option<i64>,
    pub currency: Option<String>,
    /// The time at which the charge was created, by the provider's clock.
    pub created_at: Option<Instant>,
    /// The time of payment, where that can be later than the creation of the charge.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub paid_at: Option<Instant>,
    /// The reason why the charge may not be ours, if there is one.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[serde(rename = "doubt")]
    pub warning: Option<ChargeWarning>,
    /// The time of the lookup, if it was recorded.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub asked_at: Option<Instant>,
    /// The provider's reason for declining the last attempt.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub declined_because: Option<String>,
    /// The last moment at which a hold can be captured.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub hold_expires_at: Option<Instant>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub refunds: Vec<Refund>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dispute: Option<DisputeState>,
    /// Whether the charge's customer or card differs from that of the order's own charges. It applies only to a charge
    /// that no id ties to a payment or order.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub other_payer: bool,
    /// Whether the provider shows only a status, so that the amount is that of our row.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub lacks_amount: bool,
    /// Sentences that say what the provider cannot report about this charge.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub caveats: Vec<String>,
    #[serde(skip_serializing_if = "RefundVisibility::is_shown")]
    pub refund_visibility: RefundVisibility,
    /// The id that the provider's refund call takes, where that is not the main id.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub refund_by: Option<ProviderRef>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subscription: Option<ProviderRef>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub invoice: Option<ProviderRef>,
    /// The price before tax and discounts, where it differs from the amount.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub subtotal: Option<i64>,
    /// Whether the money went to the customer.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub payout: bool,
    /// The URL of the charge in the provider's dashboard.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub dashboard: Option<String>,
    /// The provider whose lookup returned the charge.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub provider: Option<ProviderName>,
}

/// The [`PayerCharges`] in a bundle.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PayerRows {
    #[serde(rename = "charge", skip_serializing_if = "Vec::is_empty")]
    pub charges: Vec<ChargeRow>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub without_row: Vec<ProviderRef>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub recorded_alike: Vec<PaymentId>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub unanswered: Option<String>,
}

fn deserialize_class<'de, D: Deserializer<'de>>(
    from: D,
) -> Result<Option<ChargeStatusClass>, D::Error> {
    let word = Option::<String>::deserialize(from)?;
    // An unknown state is never final.
    Ok(word.map(|word| parse_class(&word).unwrap_or(ChargeStatusClass::Unrecognised)))
}

/// Parses the state of a charge, which other systems may spell with capitals, spaces or hyphens.
pub(super) fn parse_class(word: &str) -> Option<ChargeStatusClass> {
    let word = word.trim().to_ascii_lowercase().replace([' ', '-'], "_");
    let word: StrDeserializer<'_, Error> = word.as_str().into_deserializer();
    ChargeStatusClass::deserialize(word).ok()
}

impl From<ChargeRow> for Charge {
    fn from(row: ChargeRow) -> Self {
        let class = row.class.unwrap_or(ChargeStatusClass::Unrecognised);
        let amount = row.amount.or(row.captured);
        let observed = ObservedCharge {
            provider_ref: row.provider_ref.unwrap_or_else(|| ProviderRef::new("")),
            aliases: row.aliases,
            reference: row.reference.map(PaymentId::new),
            order: row.order,
            provider_key: row.provider_key,
            class,
            raw: (row.declined_because.clone())
                .unwrap_or_else(|| class.display_label().to_lowercase()),
            money: ChargeAmounts {
                amount: amount.unwrap_or(0),
                captured: row.captured,
                refunded: row.refunded,
                // Without a currency, the balance takes the amount as not known.
                currency: amount.and(row.currency.clone()).unwrap_or_default(),
            },
            created_at: row.created_at,
            mode: None,
            details: ChargeDetails {
                subtotal: row.subtotal,
                paid_at: row.paid_at,
                hold_expires_at: row.hold_expires_at,
                declined_because: row.declined_because,
                refunds: row.refunds,
                dispute: row.dispute,
                lacks_amount: row.lacks_amount,
                caveats: row.caveats,
                refund_visibility: row.refund_visibility,
                refund_by: row.refund_by,
                subscription: row.subscription,
                invoice: row.invoice,
                is_payout: row.payout,
                dashboard: row.dashboard,
                ..ChargeDetails::default()
            },
        };
        Self {
            observed,
            asked_at: row.asked_at,
            provider: row.provider,
            warning: row.warning,
            other_payer: row.other_payer,
            incomplete_amount: IncompleteAmount::new(row.amount, row.currency),
        }
    }
}

impl From<Charge> for ChargeRow {
    fn from(charge: Charge) -> Self {
        let provider_ref = charge.id().cloned();
        let amount = charge.amount();
        let currency = charge.currency().map(str::to_owned);
        let observed = charge.observed;
        let mut details = observed.details;
        // A bundle with longer lists could not be read again.
        details.refunds.truncate(MAX_LIST_ITEMS_PER_ROW);
        details.caveats.truncate(MAX_LIST_ITEMS_PER_ROW);
        Self {
            provider_ref,
            aliases: observed.aliases,
            reference: observed.reference.as_ref().map(ToString::to_string),
            order: observed.order,
            provider_key: observed.provider_key,
            class: Some(observed.class),
            amount,
            captured: observed.money.captured,
            refunded: observed.money.refunded,
            currency,
            created_at: observed.created_at,
            paid_at: details.paid_at,
            warning: charge.warning,
            asked_at: charge.asked_at,
            declined_because: details.declined_because,
            hold_expires_at: details.hold_expires_at,
            refunds: details.refunds,
            dispute: details.dispute,
            other_payer: charge.other_payer,
            lacks_amount: details.lacks_amount,
            caveats: details.caveats,
            refund_visibility: details.refund_visibility,
            refund_by: details.refund_by,
            subscription: details.subscription,
            invoice: details.invoice,
            subtotal: details.subtotal,
            payout: details.is_payout,
            dashboard: details.dashboard,
            provider: charge.provider,
        }
    }
}

impl From<PayerRows> for PayerCharges {
    fn from(payer: PayerRows) -> Self {
        Self {
            charges: convert_rows(payer.charges),
            without_row: payer.without_row,
            recorded_alike: payer.recorded_alike,
            unanswered: payer.unanswered,
        }
    }
}

impl From<PayerCharges> for PayerRows {
    fn from(payer: PayerCharges) -> Self {
        Self {
            charges: convert_rows(payer.charges),
            without_row: payer.without_row,
            recorded_alike: payer.recorded_alike,
            unanswered: payer.unanswered,
        }
    }
}
