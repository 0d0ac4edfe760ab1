//! What a step of a lookup is about, and how that is stored.

use std::fmt;

use serde::{Deserialize, Serialize};

// Released lookups store these markers, and `unstuck.is_from_reports` reads the first two, so they must not change.
const SETTLEMENT_REPORT: &str = "settlement report";
const VERIFIED_EVENT: &str = "verified event";
const SAVED_EVIDENCE: &str = "saved evidence";
const SEARCH_INDEX: &str = "search index";
const ID_OF_OTHER_KIND: &str = "stored id of another kind";
const ID_NOT_SHOWN: &str = "stored id not shown";
// `unstuck.supports_statement` reads this one.
const NOTHING_TO_ASK: &str = "nothing to ask";
const NEVER_COMPLETE: &str = "limit of the lookups";

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub enum LookupSubject {
    /// A settlement report took the place of a request. The text follows the marker, and names the charge.
    SettlementReport(String),
    /// The same for a webhook event.
    VerifiedEvent(String),
    /// The charge was taken from saved evidence, and was not read again.
    SavedEvidence,
    /// The charge was taken from the provider's search index, and was not read again.
    SearchIndex,
    /// See [`super::UnknownIdReason::OtherKind`].
    IdOfOtherKind,
    /// See [`super::UnknownIdReason::HiddenIfUnpaid`].
    IdNotShown,
    /// See [`super::Evidence::had_nothing_to_ask`].
    NothingToAsk,
    /// See [`super::Evidence::why_never_complete`].
    NeverComplete,
    /// A text that is only shown, usually the method and path of a request, without secrets.
    Described(String),
}

impl LookupSubject {
    pub fn described(text: impl Into<String>) -> Self {
        Self::Described(text.into())
    }
}

impl Default for LookupSubject {
    fn default() -> Self {
        Self::Described(String::new())
    }
}

impl From<String> for LookupSubject {
    fn from(stored: String) -> Self {
        if let Some(rest) = stored.strip_prefix(SETTLEMENT_REPORT) {
            return Self::SettlementReport(rest.to_owned());
        }
        if let Some(rest) = stored.strip_prefix(VERIFIED_EVENT) {
            return Self::VerifiedEvent(rest.to_owned());
        }
        match stored.as_str() {
            SAVED_EVIDENCE => Self::SavedEvidence,
            SEARCH_INDEX => Self::SearchIndex,
            ID_OF_OTHER_KIND => Self::IdOfOtherKind,
            ID_NOT_SHOWN => Self::IdNotShown,
            NOTHING_TO_ASK => Self::NothingToAsk,
            NEVER_COMPLETE => Self::NeverComplete,
            _ => Self::Described(stored),
        }
    }
}

impl From<LookupSubject> for String {
    fn from(subject: LookupSubject) -> Self {
        subject.to_string()
    }
}

impl fmt::Display for LookupSubject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::SettlementReport(rest) => write!(f, "{SETTLEMENT_REPORT}{rest}"),
            Self::VerifiedEvent(rest) => write!(f, "{VERIFIED_EVENT}{rest}"),
            Self::SavedEvidence => f.write_str(SAVED_EVIDENCE),
            Self::SearchIndex => f.write_str(SEARCH_INDEX),
            Self::IdOfOtherKind => f.write_str(ID_OF_OTHER_KIND),
            Self::IdNotShown => f.write_str(ID_NOT_SHOWN),
            Self::NothingToAsk => f.write_str(NOTHING_TO_ASK),
            Self::NeverComplete => f.write_str(NEVER_COMPLETE),
            Self::Described(text) => f.write_str(text),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::LookupSubject as Subject;

    #[test]
    fn released_steps_keep_their_meaning_and_their_stored_form() {
        for (stored, subject) in [
            (
                "settlement report of ch_1",
                Subject::SettlementReport(" of ch_1".into()),
            ),
            (
                "verified event of ch_1",
                Subject::VerifiedEvent(" of ch_1".into()),
            ),
            ("saved evidence", Subject::SavedEvidence),
            ("search index", Subject::SearchIndex),
            ("stored id of another kind", Subject::IdOfOtherKind),
            ("stored id not shown", Subject::IdNotShown),
            ("nothing to ask", Subject::NothingToAsk),
            ("limit of the lookups", Subject::NeverComplete),
            (
                "GET /saved evidence",
                Subject::described("GET /saved evidence"),
            ),
        ] {
            assert_eq!(Subject::from(stored.to_owned()), subject);
            assert_eq!(String::from(subject), stored);
        }
    }
}
