//! Recognises a double charge after its refund, when the purchase no longer has a discrepancy.

use super::{Balance, Role};
use crate::evidence::ObservedCharge;

impl Balance {
    /// Returns the purchase's charges that are refunded in full, or are being so.
    pub fn refunded_charges(&self) -> impl Iterator<Item = &ObservedCharge> {
        let charges = self.counted().map(|entry| &entry.charge);
        charges.filter(|charge| charge.is_fully_refunded() || charge.is_being_refunded_in_full())
    }

    /// Whether another charge of the same amount pays the purchase in place of a refunded one. Two halves of the order's
    /// total do not count.
    pub fn was_double(&self, refunded: &ObservedCharge) -> bool {
        if let (Some(total), Some(amount)) = (&self.total, refunded.captured())
            && total.minor == amount.minor.saturating_mul(2)
            && self.with_role(Role::Pays).count() == 1
        {
            return false;
        }
        self.with_role(Role::Pays).any(|entry| {
            entry.charge.provider_ref != refunded.provider_ref
                && entry.charge.captured() == refunded.captured()
        })
    }
}
