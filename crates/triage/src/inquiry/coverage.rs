//! Finds the payments that cannot be looked up at any configured provider.

use crate::case::{ProviderNotQueryableReason, SupportCase};
use payments::balance::is_offline_payment_method;
use payments::policy::OperatorContext;

/// Marks each payment of the support case that cannot be looked up at a provider, because its provider has no adapter
/// or its payment method, such as cash, involves no provider.
pub(super) fn mark_payments_not_queryable(case: &mut SupportCase, context: &OperatorContext) {
    for row in case.payments.iter_mut().flatten() {
        row.coverage = match &row.provider {
            Some(name) if context.terms.contains_key(name) => None,
            Some(name) if is_offline_payment_method(name.as_str()) => {
                Some(ProviderNotQueryableReason::OtherMethod)
            }
            None if !context.terms.is_empty() => None,
            Some(_) | None => Some(ProviderNotQueryableReason::NoAdapter),
        };
    }
}
