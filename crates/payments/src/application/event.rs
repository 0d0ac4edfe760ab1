//! The provider's event that announces a charge, which can be sent to the application again.

use serde::{Deserialize, Serialize};

use crate::ids::ProviderRef;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChargeEvent {
    /// The provider's type of the event, such as `charge.succeeded`.
    pub kind: String,
    pub id: EventId,
    /// The adapter's instructions for sending an event again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub how: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EventId {
    Found(String),
    /// The events that were read do not include it.
    NotListed,
    /// The API key is not permitted to read events.
    Forbidden,
    /// The events were not read for another reason.
    NotKnown,
}

impl ChargeEvent {
    pub(super) fn not_searched(kind: &str) -> Self {
        Self {
            kind: kind.to_owned(),
            id: EventId::NotKnown,
            how: None,
        }
    }

    pub fn found_id(&self) -> Option<&str> {
        match &self.id {
            EventId::Found(id) => Some(id),
            EventId::NotListed | EventId::Forbidden | EventId::NotKnown => None,
        }
    }

    /// The text that follows the verb "send".
    pub(super) fn resend_text(&self, charge: &ProviderRef) -> String {
        let kind = &self.kind;
        let unnamed = |note: &str| format!("the {kind} event of {charge} again.{note}");
        let text = match &self.id {
            EventId::Found(id) => format!("event {id} ({kind}) again."),
            EventId::NotListed => unnamed(" Its id was not found; the event may be too old."),
            EventId::Forbidden => {
                unnamed(" To see the event's id, give the API key permission to read events.")
            }
            EventId::NotKnown => unnamed(""),
        };
        match &self.how {
            Some(how) => format!("{text} {how}"),
            None => text,
        }
    }
}
