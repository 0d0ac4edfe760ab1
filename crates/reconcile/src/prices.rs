//! Finds the charges whose amount is not the shop's price. A coupon or tax at the provider's checkout may explain that,
//! and a list of charges does not show it.

use crate::purchases::{ChargeAttribution, NamedOrder, match_to_purchases};
use crate::rows::DatabaseRowMatches;
use crate::state::ReconciliationState;
use crate::tracked::ChargeId;
use payments::ids::ProviderRef;

/// The maximum number of checkouts that are read before one judgement.
const MAX_READS: usize = 200;

impl ReconciliationState {
    pub fn charges_with_unexplained_amount(
        &self,
        databases: &[Option<DatabaseRowMatches>],
    ) -> Vec<ChargeId> {
        let owners = match_to_purchases(self.tracked.len(), databases);
        let mut unexplained = Vec::new();
        for (index, (tracked, owner)) in self.all_tracked().zip(owners).enumerate() {
            let price = if let ChargeAttribution::Purchase(matched) = owner {
                matched.best.row.money.as_ref().map(|money| money.minor)
            } else {
                NamedOrder::of_charge(index, databases).and_then(|named| named.order.total)
            };
            let charge = &tracked.charge;
            if charge.holds_money()
                && charge.details.subtotal.is_none()
                && price.is_some_and(|price| price != charge.money.amount)
            {
                unexplained.push(tracked.id_with_account());
            }
        }
        unexplained.truncate(MAX_READS);
        unexplained
    }

    /// Takes the price that a charge's checkout shows. Without a checkout, the price is the charge's own amount.
    pub fn note_subtotal(&mut self, id: &ProviderRef, subtotal: Option<i64>) {
        if let Some(tracked) = self.tracked.get_mut(id) {
            tracked.charge.details.subtotal = Some(subtotal.unwrap_or(tracked.charge.money.amount));
        }
    }
}
