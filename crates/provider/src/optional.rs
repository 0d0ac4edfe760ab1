//! Lets a team declare how its provider answers the optional look-ups of an adapter.

use super::adapter::{Adapter, FilterSupport, LookUpConsistency};
use super::template::LookUpIdKind;

/// A filter for which an adapter may have an optional look-up.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::Display)]
#[strum(serialize_all = "snake_case")]
pub enum OptionalLookUpFilter {
    Key,
    Order,
}

/// A team's statement about one filter of its provider.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumString)]
#[strum(serialize_all = "snake_case")]
pub enum FilterGuarantee {
    /// Every charge that exists is in the response.
    Strong,
    /// The filter works, but its results may lag.
    Search,
    /// The request is never sent.
    Off,
}

/// The adapter has no optional look-up that uses this filter.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "this adapter has no optional look-up by {0}. Remove the line, or set `consistency` in an adapter file of your own"
)]
pub struct NoOptionalLookUp(OptionalLookUpFilter);

impl Adapter {
    /// Applies a team's statement to the optional look-ups that use `filter`.
    ///
    /// Other look-ups cannot be changed, so that a search index that is known to lag never becomes proof.
    pub fn apply_filter_guarantee(
        &mut self,
        filter: OptionalLookUpFilter,
        guarantee: FilterGuarantee,
    ) -> Result<(), NoOptionalLookUp> {
        let id = match filter {
            OptionalLookUpFilter::Key => LookUpIdKind::ProviderKey,
            OptionalLookUpFilter::Order => LookUpIdKind::Order,
        };
        let consistency = match guarantee {
            FilterGuarantee::Strong => Some(LookUpConsistency::Strong),
            FilterGuarantee::Search => Some(LookUpConsistency::Search),
            FilterGuarantee::Off => None,
        };
        let mut result = Err(NoOptionalLookUp(filter));
        self.look_ups.retain_mut(|look_up| {
            if look_up.support != FilterSupport::Optional || look_up.matched != Some(id) {
                return true;
            }
            result = Ok(());
            let Some(consistency) = consistency else {
                return false;
            };
            look_up.consistency = consistency;
            look_up.support = FilterSupport::Declared;
            true
        });
        result
    }
}
