//! The reasons, other than a wrong key or account, for which a provider does not know a stored id.

use super::{Evidence, LookupStep};

const OTHER_KIND: &str = "stored id of another kind";
const HIDDEN_IF_UNPAID: &str = "stored id not shown";

/// Why a look-up found nothing under the stored id. Each variant holds the reason in sentences.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UnknownId {
    /// The id names an object that the adapter cannot ask about, such as a subscription.
    OtherKind(String),
    /// The provider does not show a checkout that nobody has paid.
    HiddenIfUnpaid(String),
}

impl UnknownId {
    pub fn into_reason(self) -> String {
        match self {
            Self::OtherKind(why) | Self::HiddenIfUnpaid(why) => why,
        }
    }
}

/// The reason is stored as a step of the look-up, although it is not a request.
impl From<UnknownId> for LookupStep {
    fn from(unknown: UnknownId) -> Self {
        let asked = match unknown {
            UnknownId::OtherKind(_) => OTHER_KIND,
            UnknownId::HiddenIfUnpaid(_) => HIDDEN_IF_UNPAID,
        };
        Self {
            asked: asked.to_owned(),
            answered: unknown.into_reason(),
            ..Self::default()
        }
    }
}

impl Evidence {
    /// Returns the adapter's explanation of why the stored id was not found, if it has one.
    pub fn unknown_id(&self) -> Option<UnknownId> {
        self.steps
            .iter()
            .find_map(|step| match step.asked.as_str() {
                OTHER_KIND => Some(UnknownId::OtherKind(step.answered.clone())),
                HIDDEN_IF_UNPAID => Some(UnknownId::HiddenIfUnpaid(step.answered.clone())),
                _ => None,
            })
    }
}
