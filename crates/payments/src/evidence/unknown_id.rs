//! The reasons, other than a wrong key or account, for which a provider does not know a stored id.

use super::{Evidence, LookupSubject, LookupTraceEntry};

/// The reason why the provider found nothing under the id that our payment row stores. Each variant holds the
/// explanation in sentences.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UnknownIdReason {
    /// The stored id names a kind of provider object that the adapter cannot fetch, such as a subscription.
    OtherKind(String),
    /// The stored id may name a checkout that nobody has paid, and this provider returns nothing for such checkouts.
    HiddenIfUnpaid(String),
}

impl UnknownIdReason {
    pub fn into_explanation(self) -> String {
        match self {
            Self::OtherKind(why) | Self::HiddenIfUnpaid(why) => why,
        }
    }
}

/// Converts the reason why the provider does not know an id into a lookup step, so that it is stored with the lookup
/// even though it is not a request.
impl From<UnknownIdReason> for LookupTraceEntry {
    fn from(unknown: UnknownIdReason) -> Self {
        let asked = match unknown {
            UnknownIdReason::OtherKind(_) => LookupSubject::IdOfOtherKind,
            UnknownIdReason::HiddenIfUnpaid(_) => LookupSubject::IdNotShown,
        };
        Self {
            asked,
            answered: unknown.into_explanation(),
            ..Self::default()
        }
    }
}

impl Evidence {
    /// Returns the adapter's explanation of why the stored id was not found, if it has one.
    pub fn reason_stored_id_not_found(&self) -> Option<UnknownIdReason> {
        self.steps.iter().find_map(|step| match step.asked {
            LookupSubject::IdOfOtherKind => Some(UnknownIdReason::OtherKind(step.answered.clone())),
            LookupSubject::IdNotShown => {
                Some(UnknownIdReason::HiddenIfUnpaid(step.answered.clone()))
            }
            LookupSubject::SettlementReport(_)
            | LookupSubject::VerifiedEvent(_)
            | LookupSubject::SavedEvidence
            | LookupSubject::SearchIndex
            | LookupSubject::NothingToAsk
            | LookupSubject::NeverComplete
            | LookupSubject::Described(_) => None,
        })
    }
}
