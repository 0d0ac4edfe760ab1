//! Which charge pays the order, and which ones have to be given back.

use serde::{Deserialize, Serialize};

use super::books::{Placed, Purchase};
use super::same_purchase::paid_for;
use crate::case::money;
use payments::ids::ProviderRef;
use payments::money::Money;

/// A charge that the customer gets back.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GiveBack {
    pub charge: ProviderRef,
    /// What stands of it.
    pub money: Money,
    /// Why this one and not another.
    pub why: String,
}

impl GiveBack {
    /// Which charge, how much, and why.
    pub fn sentence(&self) -> String {
        format!("{}, {}: {}", self.charge, self.money, self.why)
    }
}

/// Names every charge beside the one that pays the order: the earliest that our books count as its payment, and of which
/// the whole amount is still with us. Names none when there is no such charge, or when one of the amounts is not known.
pub(super) fn surplus(purchase: &Purchase<'_>) -> Vec<GiveBack> {
    let whole =
        |charge: &&Placed<'_>| charge.seen.kept == charge.payment.and_then(|row| row.amount);
    // Providers count whole seconds: within one, the older payment came first.
    let when = |charge: &Placed<'_>| {
        (
            charge.seen.at.is_none(),
            charge.seen.at,
            charge.payment.map(|row| row.created_at),
        )
    };
    let paying = purchase
        .standing()
        .filter(whole)
        .filter_map(|charge| Some((charge, paid_for(charge)?)));
    let pays = paying.min_by_key(|(charge, _)| when(charge));
    let Some((pays, payment)) = pays else {
        return Vec::new();
    };
    let surplus = |charge: &Placed<'_>| {
        Some(GiveBack {
            charge: ProviderRef::new(charge.seen.name.clone()),
            money: money(charge.seen.kept, charge.seen.currency)?,
            why: format!(
                "{} already pays {}, as payment {payment}",
                pays.seen.name, purchase.name
            ),
        })
    };
    let others = purchase
        .standing()
        .filter(|charge| charge.seen.name != pays.seen.name);
    others
        .map(surplus)
        .collect::<Option<_>>()
        .unwrap_or_default()
}
