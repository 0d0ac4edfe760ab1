//! Holds what one lookup returned, and how sure it is that nothing is missing.

use payments::evidence::ObservedCharge;
use payments::ids::ProviderRef;
use reconcile::ListRefusal;

use crate::adapter::LookupDefinition;
use crate::adapter::template::LookupSkipReason;

#[derive(Debug)]
pub struct LookupResponse<'a> {
    pub lookup: &'a LookupDefinition,
    /// The charges that may belong to the payment.
    pub charges: Vec<ObservedCharge>,
    pub completeness: Completeness,
}

/// Whether the provider may have further charges. Later variants are worse, so `max` combines two results.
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
    NotAsked(LookupSkipReason),
    /// The provider rejected or ignored the filter of an optional lookup, as the text explains.
    Unsupported(String, ListRefusal),
    /// The provider gave no complete, usable response. It is the last variant, so that nothing hides a failure.
    NoResponse {
        why: String,
        /// The number of seconds that the provider asked us to wait.
        retry_after_s: Option<u64>,
        /// The HTTP status, if a response arrived.
        status: Option<u16>,
    },
}

pub fn no_response(why: impl Into<String>) -> Completeness {
    Completeness::NoResponse {
        why: why.into(),
        retry_after_s: None,
        status: None,
    }
}

pub fn refers_to_unknown(id: &ProviderRef) -> Completeness {
    no_response(format!(
        "the response refers to {id}, which the provider does not know"
    ))
}

impl Completeness {
    /// Whether the lookup could not be sent, or the provider does not offer it. Neither is a failure.
    pub fn is_inapplicable(&self) -> bool {
        matches!(self, Self::NotAsked(_) | Self::Unsupported(..))
    }

    /// Returns what this gap in reading one charge means for the list that has shown the charge. That list was sent, so
    /// it has failed even if the charge cannot be asked about.
    pub fn of_listed_charge(self) -> Self {
        match self {
            Self::NotAsked(_) => no_response("a listed charge has an id that no request can carry"),
            Self::Unsupported(why, _) => {
                no_response(format!("a listed charge could not be read: {why}"))
            }
            Self::Complete
            | Self::Unpaged
            | Self::TooLong(_)
            | Self::FilterIgnored
            | Self::NoResponse { .. } => self,
        }
    }

    pub fn into_reason(self) -> String {
        match self {
            Self::NoResponse { why, .. } => why,
            Self::FilterIgnored => {
                "the provider listed charges outside the requested period".to_owned()
            }
            Self::NotAsked(_) => "the provider has no lookup by that id".to_owned(),
            Self::Complete | Self::TooLong(_) | Self::Unpaged | Self::Unsupported(..) => {
                "the provider's list may be incomplete".to_owned()
            }
        }
    }
}
