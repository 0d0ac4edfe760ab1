//! The ids of an operation that its rows lack. They come from lookups and operators, and are parameters of its reads.

use std::collections::BTreeSet;
use std::sync::Arc;

use payments::evidence::ObservedCharge;
use payments::ids::{OrderId, PaymentId, ProviderKey, ProviderName};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct KnownIds {
    /// It counts only if the rows name no order.
    pub order: Option<OrderId>,
    /// The payment that the charge was made for, if the idempotency key has several payment rows.
    pub payment: Option<PaymentId>,
    /// The provider keys on charges that seem to be this operation's, and that differ from its own key.
    pub strange_keys: BTreeSet<ProviderKey>,
    pub rowless_charge: Option<Arc<ChargeWithoutRow>>,
}

/// The charge behind an operation that has no row.
#[derive(Debug, PartialEq, Eq)]
pub struct ChargeWithoutRow {
    pub provider: ProviderName,
    pub charge: ObservedCharge,
}

impl ChargeWithoutRow {
    /// Returns the charge as `get_record` takes it.
    pub fn as_parameter(&self) -> String {
        let charge = &self.charge;
        let facts = serde_json::json!({
            "provider": self.provider,
            "charge": {
                "ref": charge.provider_ref,
                "aliases": charge.aliases.iter().collect::<BTreeSet<_>>(),
                "amount": charge.money.amount,
                "subtotal": charge.details.subtotal,
                "currency": charge.money.currency,
                "order": charge.order,
                "created_at": charge.details.paid_at.or(charge.created_at),
            },
        });
        facts.to_string()
    }
}
