//! Finds the payments that cannot be looked up at any configured provider.

use crate::case::{Case, Coverage};
use payments::ids::ProviderName;
use payments::policy::Context;

/// Parts of the names that shops give to methods which involve no payment provider.
const OFFLINE_PARTS: &[&str] = &[
    "transfer",
    "manual",
    "offline",
    "giftcard",
    "voucher",
    "storecredit",
    "boxoffice",
    "offsetting",
    "cashondelivery",
    "moneyorder",
    "purchaseorder",
    "prepayment",
];

/// Such names that are too short to look for inside another one: `cash` is also part of `cashfree`.
const OFFLINE_NAMES: &[&str] = &[
    "cash", "cod", "free", "check", "cheque", "bacs", "wire", "invoice",
];

/// Notes on each payment row whether its provider has no adapter, or is no provider at all.
pub(super) fn mark(case: &mut Case, context: &Context) {
    for row in case.payments.iter_mut().flatten() {
        row.coverage = row
            .provider
            .as_ref()
            .filter(|name| !context.terms.contains_key(name))
            .map(|name| {
                if is_offline(name) {
                    Coverage::OtherMethod
                } else {
                    Coverage::NoAdapter
                }
            });
    }
}

fn is_offline(name: &ProviderName) -> bool {
    let mut name = name.as_str().to_ascii_lowercase();
    name.retain(|letter| letter.is_ascii_alphabetic());
    OFFLINE_NAMES.contains(&name.as_str()) || OFFLINE_PARTS.iter().any(|part| name.contains(part))
}
