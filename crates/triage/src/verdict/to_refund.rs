//! Decides which charge pays the order and which charges have to be refunded.

use serde::{Deserialize, Serialize};

use super::case_facts::{LinkedCharge, Purchase};
use super::same_purchase::payment_paid_by_charge;
use crate::case::money_if_known;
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

/// Returns every charge except the one that pays the order, which is the earliest that our database
/// records as paid and that has no refund. Returns none if there is no such charge, or if an amount
/// is not known.
pub(super) fn surplus_charges_to_refund(purchase: &Purchase<'_>) -> Vec<ChargeToRefund> {
    let whole =
        |charge: &&LinkedCharge<'_>| charge.seen.kept == charge.payment.and_then(|row| row.amount);
    // Providers report whole seconds, so break ties by the payment's creation time.
    let when = |charge: &LinkedCharge<'_>| {
        (
            charge.seen.at.is_none(),
            charge.seen.at,
            charge.payment.map(|row| row.created_at),
        )
    };
    let paying = purchase
        .unrefunded_charges()
        .filter(whole)
        .filter_map(|charge| Some((charge, payment_paid_by_charge(charge)?)));
    let pays = paying.min_by_key(|(charge, _)| when(charge));
    let Some((pays, payment)) = pays else {
        return Vec::new();
    };
    let surplus = |charge: &LinkedCharge<'_>| {
        Some(ChargeToRefund {
            charge: charge_id_for_refund(charge),
            money: money_if_known(charge.seen.kept, charge.seen.currency)?,
            why: format!(
                "{} already pays {}, as payment {payment}",
                charge_id_for_refund(pays),
                purchase.name
            ),
        })
    };
    let others = purchase
        .unrefunded_charges()
        .filter(|charge| charge.seen.name != pays.seen.name);
    others
        .map(surplus)
        .collect::<Option<_>>()
        .unwrap_or_default()
}

fn charge_id_for_refund(charge: &LinkedCharge<'_>) -> ProviderRef {
    let declared = charge.seen.charge.and_then(|row| row.refund_by.clone());
    declared.unwrap_or_else(|| ProviderRef::new(charge.seen.name.clone()))
}
