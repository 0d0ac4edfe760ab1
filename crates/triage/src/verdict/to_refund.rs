//! Words the refunds that the balance of a purchase owes.

use serde::{Deserialize, Serialize};

use super::by_purchase::Purchase;
use payments::ids::ProviderRef;
use payments::money::Money;

/// A charge to refund.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChargeToRefund {
    /// The id that the provider's refund call takes.
    pub charge: ProviderRef,
    /// The amount that has not been refunded yet.
    pub money: Money,
    /// The reason why this charge, rather than another one of the order, should be refunded.
    pub why: String,
}

impl ChargeToRefund {
    /// Describes the charge, the amount and the reason.
    pub fn describe(&self) -> String {
        format!("{}, {}: {}", self.charge, self.money, self.why)
    }
}

pub(super) fn charges_to_refund(purchase: &Purchase<'_>) -> Vec<ChargeToRefund> {
    let balance = &purchase.balance;
    let Some(keep) = balance.charge_to_keep() else {
        return Vec::new();
    };
    let row = keep.booked_by.and_then(|index| balance.rows.get(index));
    let why = format!(
        "{} already pays {}{}",
        keep.charge.id_for_refund(),
        purchase.name,
        row.map(|row| format!(", as {}", row.name()))
            .unwrap_or_default()
    );
    let owed = balance
        .refunds_owed()
        .map(|(charge, money)| ChargeToRefund {
            charge: charge.id_for_refund().clone(),
            money,
            why: why.clone(),
        });
    owed.collect()
}
