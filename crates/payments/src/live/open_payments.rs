//! Identifies the open payments that put no money at risk, according to the provider.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};

use super::tracked::TrackedCharge;
use crate::ids::PaymentId;
use crate::money::Totals;
use crate::time::Instant;

/// The amount and time of a charge that took money or still may, and whose ids match no row.
#[derive(Debug, Clone, Copy)]
pub(super) struct UnattributedChargeAmount {
    amount: i64,
    at: Instant,
}

impl UnattributedChargeAmount {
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

/// Describes the open payments that raise no alarm. `queries/questions/parts/set_aside.sql` applies it with every poll, so no list of
/// abandoned payments is kept, however many there are.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct NoRiskPaymentCriteria {
    /// Payments of these methods and accounts, made from `from` to `to`, are abandoned: all charges since then were compared.
    pub methods: BTreeSet<String>,
    pub accounts: BTreeSet<String>,
    pub from: Option<Instant>,
    pub to: Option<Instant>,
    /// Provider ids that were fetched and took no money. Payments that store one are also
    /// abandoned.
    pub unpaid_ids: BTreeSet<String>,
    /// Payments that were looked up one by one and took no money. They are also abandoned.
    pub unpaid_payments: BTreeSet<PaymentId>,
    /// Payments that are never abandoned, because one of their charges took money or the provider
    /// does not know their id.
    pub except: BTreeSet<PaymentId>,
    /// The `AMOUNT:DAY` keys of unattributed charges. A payment that matches one is not abandoned.
    pub unattributed: BTreeSet<String>,
    /// Payments whose charge the provider is still processing, such as a direct debit, or holds for a
    /// placed order.
    pub processing: BTreeSet<PaymentId>,
    /// Methods that involve no provider.
    pub offline_methods: BTreeSet<String>,
}

impl NoRiskPaymentCriteria {
    /// Merges in the criteria from another provider. Only the period that was reconciled at both providers counts.
    pub fn merge(&mut self, other: Self) {
        self.from = self.from.max(other.from);
        self.to = self.to.into_iter().chain(other.to).min();
        self.methods.extend(other.methods);
        self.accounts.extend(other.accounts);
        self.unpaid_ids.extend(other.unpaid_ids);
        self.unpaid_payments.extend(other.unpaid_payments);
        self.except.extend(other.except);
        self.unattributed.extend(other.unattributed);
        self.processing.extend(other.processing);
        self.offline_methods.extend(other.offline_methods);
    }
}

/// The late open payments that no signal counts.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NoRiskPaymentCounts {
    /// Abandoned or declined: the provider shows no money.
    pub abandoned: u64,
    pub abandoned_money: Totals,
    pub processing: u64,
    /// Awaiting a bank transfer, cash or the like.
    pub offline: u64,
}

impl NoRiskPaymentCounts {
    /// Returns the counts of open payments without risk that are not zero, each with its label.
    pub fn nonzero_counts(&self) -> impl Iterator<Item = (u64, &'static str)> {
        [
            (self.abandoned, "abandoned or declined"),
            (self.processing, "processing at the provider"),
            (self.offline, "awaiting a transfer or cash"),
        ]
        .into_iter()
        .filter(|(count, _)| *count > 0)
    }

    /// Formats the counts of open payments without risk as a sentence without a full stop. Returns `None` if all are
    /// zero.
    pub fn summary_sentence(&self) -> Option<String> {
        let parts: Vec<String> = self
            .nonzero_counts()
            .map(|(count, name)| format!("{count} {name}"))
            .collect();
        (!parts.is_empty()).then(|| format!("Open and not at risk: {}", parts.join(", ")))
    }
}
