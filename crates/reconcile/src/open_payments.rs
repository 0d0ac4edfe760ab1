//! Identifies the open payments that put no money at risk, according to the provider.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize, Serializer};

use crate::tracked::TrackedCharge;
use payments::ids::{OrderId, PaymentId};
use payments::money::Totals;
use payments::record::Record;
use payments::time::Instant;

/// The amount and time of a charge that took money or still may, and whose ids match no row.
#[derive(Debug, Clone, Copy)]
pub(super) struct UnmatchedChargeAmountAndTime {
    amount: i64,
    at: Instant,
}

impl UnmatchedChargeAmountAndTime {
    pub(super) fn from_charge(charge: &TrackedCharge) -> Self {
        Self {
            amount: charge.charge.money.amount,
            at: charge.made_at(),
        }
    }

    /// Returns `AMOUNT:DAY` keys for the payments that this charge may have paid: those with its amount or with no
    /// amount, made on its day or the day before. Days are counted from 1970.
    pub(super) fn amount_and_day_keys(self) -> impl Iterator<Item = String> {
        let day = self.at.timestamp().div_euclid(86_400);
        (day - 1..=day).flat_map(move |day| [format!("{}:{day}", self.amount), format!(":{day}")])
    }
}

/// An open payment from this period counts as abandoned, because all charges since it was made have been compared.
/// The times are seconds since 1970, which SQL reads faster than a date.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub struct AbandonedPeriod {
    pub from: i64,
    pub to: i64,
    /// The same as `from`, where an older payment is NOT KNOWN and does not count as money at risk.
    pub not_compared_before: Option<i64>,
}

/// The criteria for open payments that put no money at risk and so raise no alarm.
/// `queries/questions/parts/set_aside.sql` applies them in every poll, so no list of abandoned payments has to be kept,
/// however many there are.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct HarmlessOpenPaymentCriteria {
    /// What is known about the open payments of each payment method and provider account.
    pub methods: BTreeMap<String, BTreeMap<String, AbandonedPeriod>>,
    /// The provider ids whose charges were fetched and took no money. A payment that stores one of these ids also
    /// counts as abandoned.
    #[serde(serialize_with = "as_keys")]
    pub unpaid_ids: BTreeSet<String>,
    /// The payments that were looked up individually at the provider and took no money. They also count as abandoned.
    #[serde(serialize_with = "as_keys")]
    pub unpaid_payments: BTreeSet<PaymentId>,
    /// The payments for which the provider has found nothing, although it could have missed their charge.
    #[serde(serialize_with = "as_keys")]
    pub unproven: BTreeSet<PaymentId>,
    /// Whether there are far more of those than is usual in this shop.
    pub has_unusually_many_unproven: bool,
    /// The stored ids that the provider has forgotten, where its list does not show such ids.
    #[serde(serialize_with = "as_keys")]
    pub forgotten_ids: BTreeSet<String>,
    /// The payments without money that nobody has abandoned, because the service's call failed. Their outcome is unknown.
    pub failed_calls: BTreeSet<PaymentId>,
    /// The payments that must never count as abandoned, because one of their charges took money or the provider does
    /// not know their stored id.
    #[serde(serialize_with = "as_keys")]
    pub except: BTreeSet<PaymentId>,
    /// The amount and day, as `AMOUNT:DAY`, of each charge that could not be attributed to a payment. An open payment
    /// with the same amount and day does not count as abandoned.
    #[serde(serialize_with = "as_keys")]
    pub unattributed: BTreeSet<String>,
    /// The payments whose charge the provider is still processing, such as a direct debit, or for which it keeps an
    /// authorisation hold for a placed order. A charge that the shop still has time to record counts too.
    #[serde(serialize_with = "as_keys")]
    pub processing: BTreeSet<PaymentId>,
    /// The payments whose finding a person has acknowledged.
    #[serde(serialize_with = "as_keys")]
    pub acknowledged: BTreeSet<PaymentId>,
    /// The payment methods that do not go through a payment provider.
    #[serde(serialize_with = "as_keys")]
    pub offline_methods: BTreeSet<String>,
    /// The ids of the orders that have a declined charge, and of such payments without an order. No query reads them.
    #[serde(skip)]
    pub declined: BTreeSet<String>,
}

/// Writes a set as the keys of an object. PostgreSQL's `?` finds a key by binary search, but reads an array from its start.
fn as_keys<T: Serialize, S: Serializer>(set: &BTreeSet<T>, to: S) -> Result<S::Ok, S::Error> {
    to.collect_map(set.iter().map(|member| (member, ())))
}

impl HarmlessOpenPaymentCriteria {
    /// Whether a payment that is set aside may have been declined, and not just left by its customer.
    pub fn may_be_declined(&self, record: &Record) -> bool {
        let order = record.order.as_ref().map(OrderId::as_str);
        let payment = record.payment.as_ref();
        let purchase = order.or(payment.map(PaymentId::as_str));
        let charge = record.provider_ref.as_ref();
        purchase.is_some_and(|id| self.declined.contains(id))
            || charge.is_some_and(|id| self.unpaid_ids.contains(id.as_str()))
            || payment.is_some_and(|id| self.unpaid_payments.contains(id))
    }

    /// Adds another provider's criteria.
    pub fn merge(&mut self, other: Self) {
        self.methods.extend(other.methods);
        self.unpaid_ids.extend(other.unpaid_ids);
        self.unpaid_payments.extend(other.unpaid_payments);
        self.unproven.extend(other.unproven);
        self.has_unusually_many_unproven |= other.has_unusually_many_unproven;
        self.forgotten_ids.extend(other.forgotten_ids);
        self.failed_calls.extend(other.failed_calls);
        self.except.extend(other.except);
        self.unattributed.extend(other.unattributed);
        self.processing.extend(other.processing);
        self.acknowledged.extend(other.acknowledged);
        self.offline_methods.extend(other.offline_methods);
        self.declined.extend(other.declined);
    }
}

/// The counts of overdue open payments that put no money at risk, and that the health signals therefore leave out.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OpenPaymentCountsWithoutRisk {
    /// The number of payments that were abandoned or declined, so that the provider shows no money for them.
    pub abandoned: u64,
    pub abandoned_money: Totals,
    /// The number of payments that the provider does not find, where that proves nothing.
    #[serde(default)]
    pub unproven: u64,
    /// The same, while there are far more of them than usual. They raise a NOT KNOWN alarm.
    #[serde(default)]
    pub unusually_unproven: u64,
    pub processing: u64,
    /// The number of open payments that await an offline payment, such as a bank transfer or cash.
    pub offline: u64,
    /// The number of open payments whose finding a person has acknowledged.
    #[serde(default)]
    pub acknowledged: u64,
    /// The number of open payments from before the charges that have been compared. They raise a NOT KNOWN alarm.
    #[serde(default)]
    pub not_compared: u64,
    /// The number of open payments whose call has failed. The signals count them as of unknown outcome.
    #[serde(default)]
    pub failed_calls: u64,
}

impl OpenPaymentCountsWithoutRisk {
    /// Returns the count and label of each category of open payments that put no money at risk, leaving out empty
    /// categories.
    pub fn nonzero_counts_with_labels(&self) -> impl Iterator<Item = (u64, &'static str)> {
        [
            (self.abandoned, "abandoned or declined"),
            (self.unproven, "not found, unproven"),
            (self.processing, "processing at the provider"),
            (self.offline, "awaiting a transfer or cash"),
            (self.acknowledged, "acknowledged"),
        ]
        .into_iter()
        .filter(|(count, _)| *count > 0)
    }

    /// Formats the counts of the open payments that put no money at risk as a sentence without a full stop. Returns
    /// `None` if all counts are zero.
    pub fn describe_nonzero_counts(&self) -> Option<String> {
        let parts: Vec<String> = self
            .nonzero_counts_with_labels()
            .map(|(count, name)| format!("{count} {name}"))
            .collect();
        let lead = if self.unproven > 0 {
            "Open, without an alarm"
        } else {
            "Open and not at risk"
        };
        (!parts.is_empty()).then(|| format!("{lead}: {}", parts.join(", ")))
    }
}
