//! Words the refunds that the balance of a purchase owes.

use serde::{Deserialize, Serialize};

use super::forming::Purchase;
use payments::balance::OwedRefund;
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
        row.map_or_default(|row| format!(", as {}", row.name()))
    );
    let owed = balance
        .refunds_owed()
        .into_iter()
        .map(|OwedRefund { charge, money }| ChargeToRefund {
            charge: charge.id_for_refund().clone(),
            money,
            why: match subscription_advice(
                charge.details.subscription.as_ref(),
                keep.charge.details.subscription.as_ref(),
            ) {
                Some(advice) => format!("{why}. {advice}"),
                None => why.clone(),
            },
        });
    owed.collect()
}

/// A second subscription would charge again. Nobody is told to cancel one that may be the customer's only one.
fn subscription_advice(
    refunded: Option<&ProviderRef>,
    kept: Option<&ProviderRef>,
) -> Option<String> {
    match (refunded, kept) {
        (Some(refunded), Some(kept)) if refunded != kept => Some(format!(
            "A refund ends no subscription, so also cancel {refunded}, and keep {kept}"
        )),
        (Some(known), None) | (None, Some(known)) => Some(format!(
            "A refund ends no subscription, so check whether the customer has a second one beside {known}"
        )),
        (Some(_), Some(_)) | (None, None) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_subscription_that_is_known_to_be_the_second_is_cancelled() {
        let [first, second] = ["sub_1", "sub_2"].map(ProviderRef::new);
        let both = subscription_advice(Some(&second), Some(&first)).unwrap();
        assert!(both.ends_with("cancel sub_2, and keep sub_1"), "{both}");
        let unsure = subscription_advice(Some(&second), None).unwrap();
        assert!(!unsure.contains("cancel"), "{unsure}");
        assert_eq!(subscription_advice(Some(&first), Some(&first)), None);
    }
}
