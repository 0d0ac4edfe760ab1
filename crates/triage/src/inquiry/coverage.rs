//! Finds the payments that cannot be looked up at any configured provider.

use crate::case::{ProviderNotQueryableReason, SupportCase};
use payments::ids::ProviderName;
use payments::policy::OperatorContext;

/// Parts of the names that shops give to methods which involve no payment provider.
const OFFLINE_METHOD_SUBSTRINGS: &[&str] = &[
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

/// Names of offline payment methods that must match exactly, because they are too short to look for inside another
/// name: `cash` is also part of `cashfree`.
const EXACT_OFFLINE_PAYMENT_METHOD_NAMES: &[&str] = &[
    "cash", "cod", "free", "check", "cheque", "bacs", "wire", "invoice",
];

/// Marks each payment of the support case that cannot be looked up at a provider, because its provider has no adapter
/// or its payment method, such as cash, involves no provider.
pub(super) fn mark_payments_not_queryable(case: &mut SupportCase, context: &OperatorContext) {
    for row in case.payments.iter_mut().flatten() {
        row.coverage = row
            .provider
            .as_ref()
            .filter(|name| !context.terms.contains_key(name))
            .map(|name| {
                if is_offline_payment_method(name) {
                    ProviderNotQueryableReason::OtherMethod
                } else {
                    ProviderNotQueryableReason::NoAdapter
                }
            });
    }
}

fn is_offline_payment_method(name: &ProviderName) -> bool {
    let mut name = name.as_str().to_ascii_lowercase();
    name.retain(|letter| letter.is_ascii_alphabetic());
    EXACT_OFFLINE_PAYMENT_METHOD_NAMES.contains(&name.as_str())
        || OFFLINE_METHOD_SUBSTRINGS
            .iter()
            .any(|part| name.contains(part))
}
