//! The charges of a case.

use serde::{Deserialize, Serialize};

use super::{ChargeWarning, IncompleteAmount};
use payments::evidence::ObservedCharge;
use payments::ids::{ProviderName, ProviderRef};
use payments::money::Money;
use payments::time::Instant;

/// A charge as the provider reported it, and how the ticket came by it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Charge {
    pub observed: ObservedCharge,
    /// The time of the lookup, if it was recorded.
    pub asked_at: Option<Instant>,
    /// The provider whose lookup returned the charge.
    pub provider: Option<ProviderName>,
    /// The reason why the charge may not be ours, if there is one.
    pub warning: Option<ChargeWarning>,
    /// Whether the charge's customer or card differs from that of the order's own charges. It applies only to a charge
    /// that no id ties to a payment or order.
    pub other_payer: bool,
    /// It is set where a bundle leaves out the requested amount or its currency, which a provider always reports.
    pub incomplete_amount: Option<IncompleteAmount>,
}

impl From<ObservedCharge> for Charge {
    fn from(observed: ObservedCharge) -> Self {
        Self {
            observed,
            asked_at: None,
            provider: None,
            warning: None,
            other_payer: false,
            incomplete_amount: None,
        }
    }
}

impl Charge {
    pub fn looked_up(observed: ObservedCharge, asked_at: Instant) -> Self {
        Self {
            asked_at: Some(asked_at),
            ..observed.into()
        }
    }

    /// Returns the charge's main id, which a bundle may leave out.
    pub fn id(&self) -> Option<&ProviderRef> {
        Some(&self.observed.provider_ref).filter(|id| !id.as_str().is_empty())
    }

    /// Returns the charge's main id and its aliases.
    pub fn ids(&self) -> impl Iterator<Item = &ProviderRef> {
        self.id().into_iter().chain(&self.observed.aliases)
    }

    /// Whether `id` is the charge's main id or one of its aliases.
    pub fn has_id(&self, id: &ProviderRef) -> bool {
        self.ids().any(|own| own == id)
    }

    /// Returns the requested amount in minor units.
    pub(crate) fn amount(&self) -> Option<i64> {
        match &self.incomplete_amount {
            Some(incomplete) => incomplete.minor,
            None => Some(self.observed.money.amount),
        }
    }

    pub(crate) fn currency(&self) -> Option<&str> {
        match &self.incomplete_amount {
            Some(incomplete) => incomplete.currency.as_deref(),
            None => Some(&self.observed.money.currency),
        }
    }

    /// Returns an amount in the charge's currency, if both are known.
    pub(crate) fn money_of(&self, minor: Option<i64>) -> Option<Money> {
        Some(Money::new(minor?, self.currency()?))
    }
}
