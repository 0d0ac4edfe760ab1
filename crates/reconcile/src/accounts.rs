//! How far each account at a provider has been compared, so that one that fails does not stop the others.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::coverage::CoveredTimeIntervals;
use crate::list_failure::ListRefusal;
use payments::ids::ProviderAccount;
use payments::query::TimeWindow;
use payments::time::Instant;

/// Returns the name under which an account's data is stored. The API key's own account has the empty name.
pub(super) fn account_name(account: Option<&ProviderAccount>) -> &str {
    account.map_or("", ProviderAccount::as_str)
}

/// The reverse of [`account_name`].
pub(super) fn named_account(name: &str) -> Option<ProviderAccount> {
    (!name.is_empty()).then(|| ProviderAccount::new(name))
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct AccountProgress {
    pub covered: CoveredTimeIntervals,
    /// The time up to which the account has been compared without a gap.
    pub compared_to: Option<Instant>,
    /// The position in each list of refunds or disputes, by its name.
    pub changes: BTreeMap<String, ChangeListProgress>,
    pub list_position: Option<ListPosition>,
}

/// A page of a list that has no filter by time. All charges from before `before` are on that page or a later one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ListPosition {
    pub before: Instant,
    pub cursor: String,
}

pub type ListPositions = BTreeMap<Option<ProviderAccount>, ListPosition>;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct ChangeListProgress {
    pub listed_to: Option<Instant>,
    /// The period that is being listed, and the provider's cursor for its next page.
    pub unfinished: Option<(TimeWindow, String)>,
    pub refusal: Option<ListRefusal>,
    /// Whether the provider has ever returned this list.
    pub was_read: bool,
}
