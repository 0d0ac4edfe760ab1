//! Lets a team declare how its provider answers the optional lookups of an adapter.

use super::template::LookupIdKind;
use super::{Adapter, LookupConsistency, ProviderFilterSupport};

/// The id, idempotency key or order id, by which an optional lookup of an adapter filters the provider's charges.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum OptionalChargeSearchFilter {
    Key,
    Order,
}

/// How reliably the provider filters its charges by one kind of id, as the team declares it in the configuration.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum LookUpFilterConsistency {
    /// A lookup with this filter is strongly consistent, so its response has every matching charge that exists.
    Strong,
    /// The provider supports the filter, but recent charges may take a while to appear in its results.
    Search,
    /// The optional lookup that uses this filter is never sent to the provider.
    Off,
}

/// The adapter has no optional lookup that uses this filter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "this adapter has no optional lookup by {0}. Remove the line, or set `consistency` in an adapter file of your own"
)]
pub struct MissingOptionalLookUpError(OptionalChargeSearchFilter);

impl Adapter {
    /// Applies a team's statement to the optional lookups that use `filter`.
    ///
    /// Other lookups cannot be changed, so that a search index that is known to lag never becomes proof.
    pub fn configure_optional_look_ups(
        &mut self,
        filter: OptionalChargeSearchFilter,
        guarantee: LookUpFilterConsistency,
    ) -> Result<(), MissingOptionalLookUpError> {
        let id = match filter {
            OptionalChargeSearchFilter::Key => LookupIdKind::ProviderKey,
            OptionalChargeSearchFilter::Order => LookupIdKind::Order,
        };
        let consistency = match guarantee {
            LookUpFilterConsistency::Strong => Some(LookupConsistency::Strong),
            LookUpFilterConsistency::Search => Some(LookupConsistency::Search),
            LookUpFilterConsistency::Off => None,
        };
        let mut result = Err(MissingOptionalLookUpError(filter));
        self.look_ups.retain_mut(|lookup| {
            if lookup.support != ProviderFilterSupport::Optional || lookup.matched != Some(id) {
                return true;
            }
            result = Ok(());
            let Some(consistency) = consistency else {
                return false;
            };
            lookup.consistency = consistency;
            lookup.support = ProviderFilterSupport::Declared;
            true
        });
        result
    }
}
