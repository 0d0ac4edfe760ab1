//! The reasons, other than a wrong key or account, for which a provider does not know a stored id.

use super::{Evidence, LookupStep};

const UNSUPPORTED_ID_LOOKUP_STEP_NAME: &str = "stored id of another kind";
const HIDDEN_CHECKOUT_LOOKUP_STEP_NAME: &str = "stored id not shown";

/// The reason why the provider found nothing under the id that our payment row stores. Each variant holds the
/// explanation in sentences.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum UnknownIdReason {
    /// The id names an object that the adapter cannot ask about, such as a subscription.
    OtherKind(String),
    /// The provider does not show a checkout that nobody has paid.
    HiddenIfUnpaid(String),
}

impl UnknownIdReason {
    pub fn into_reason(self) -> String {
        match self {
            Self::OtherKind(why) | Self::HiddenIfUnpaid(why) => why,
        }
    }
}

/// Stores the reason why a provider id was not found as a step of the provider look-up, although it is not a request.
impl From<UnknownIdReason> for LookupStep {
    fn from(unknown: UnknownIdReason) -> Self {
        let asked = match unknown {
            UnknownIdReason::OtherKind(_) => UNSUPPORTED_ID_LOOKUP_STEP_NAME,
            UnknownIdReason::HiddenIfUnpaid(_) => HIDDEN_CHECKOUT_LOOKUP_STEP_NAME,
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
    pub fn unknown_id_reason(&self) -> Option<UnknownIdReason> {
        self.steps
            .iter()
            .find_map(|step| match step.asked.as_str() {
                UNSUPPORTED_ID_LOOKUP_STEP_NAME => {
                    Some(UnknownIdReason::OtherKind(step.answered.clone()))
                }
                HIDDEN_CHECKOUT_LOOKUP_STEP_NAME => {
                    Some(UnknownIdReason::HiddenIfUnpaid(step.answered.clone()))
                }
                _ => None,
            })
    }
}
