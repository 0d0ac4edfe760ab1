//! The reason why a provider's charges could not be listed.

use serde::{Deserialize, Serialize};

use payments::ids::ProviderAccount;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ListFailure {
    pub kind: ListFailureKind,
    pub why: String,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ListFailureKind {
    /// The provider rejects the request itself, with the status 400, so it has no list of that period.
    Rejected,
    /// The list has more pages than the reading may take.
    TooLong,
    /// The list may exist, but could not be read to its end.
    #[default]
    Unavailable,
}

/// The reason why a request that the adapter calls optional gave no list.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum ListRefusal {
    /// The provider rejects the request, as it does if it has no such list or filter.
    NotOffered,
    /// The provider has the list, but cannot limit it to a period.
    Unfiltered,
    /// The key lacks the permission.
    Forbidden,
}

impl ListFailure {
    pub fn unavailable(why: impl Into<String>) -> Self {
        Self {
            kind: ListFailureKind::Unavailable,
            why: why.into(),
        }
    }

    /// Names a connected account. A rejection may be about its id, and so no longer shows that there is no list.
    #[must_use]
    pub fn on(self, account: Option<&ProviderAccount>) -> Self {
        match account {
            Some(account) => Self::unavailable(format!("account {account}: {}", self.why)),
            None => self,
        }
    }
}
