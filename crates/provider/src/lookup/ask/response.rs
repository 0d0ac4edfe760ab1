//! Holds what one lookup returned, and how sure it is that nothing is missing.

use payments::evidence::ObservedCharge;

use crate::adapter::template::LookupSkipReason;

/// The charges that one lookup of a provider adapter returned, and whether there may be more.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LookupResponse {
    /// The charges that were found and may belong to the payment being looked up.
    pub charges: Vec<ObservedCharge>,
    /// Whether the provider may have other matching charges besides those in `hits`.
    pub completeness: Completeness,
}

/// How complete the result of a lookup is. Later variants are worse.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Completeness {
    /// The lookup missed nothing: the provider has no other charges with the requested id or in the requested period.
    Complete,
    /// The adapter declares no paging, so the list may be incomplete.
    Unpaged,
    /// The list of charges for the period has more pages than a lookup reads, so trying again does not help.
    TooLong(usize),
    /// The list held charges that were not requested, so its filter cannot be trusted.
    FilterIgnored,
    /// The provider gave no complete, usable response.
    NoResponse {
        why: String,
        /// The number of seconds that the provider asked us to wait.
        retry_after_s: Option<u64>,
        /// The HTTP status, if a response arrived.
        status: Option<u16>,
    },
    NotAsked(LookupSkipReason),
    /// The provider rejected or ignored the filter of an optional lookup, as the text explains.
    Unsupported(String),
}

pub fn no_response(why: impl Into<String>) -> Completeness {
    Completeness::NoResponse {
        why: why.into(),
        retry_after_s: None,
        status: None,
    }
}

impl Completeness {
    /// Returns the reason why a request has no complete result.
    pub fn into_reason(self) -> String {
        match self {
            Self::NoResponse { why, .. } => why,
            Self::FilterIgnored => {
                "the provider listed charges outside the requested period".to_owned()
            }
            Self::NotAsked(_) => "the provider has no lookup by that id".to_owned(),
            Self::Complete | Self::TooLong(_) | Self::Unpaged | Self::Unsupported(_) => {
                "the provider's list may be incomplete".to_owned()
            }
        }
    }
}
