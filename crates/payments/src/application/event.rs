//! The provider's event that announces a charge, which can be sent to the application again.

use serde::{Deserialize, Serialize};

use crate::ids::ProviderRef;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResendableWebhookEvent {
    /// The provider's type of the event, such as `charge.succeeded`.
    pub kind: String,
    pub id: WebhookEventIdLookup,
    /// The adapter's instructions for sending an event again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub how: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WebhookEventIdLookup {
    Found(String),
    /// The events that were read do not include it.
    NotListed,
    /// The API key is not permitted to read events.
    Forbidden,
    /// The events were not read for another reason.
    NotKnown,
}

impl ResendableWebhookEvent {
    pub(super) fn with_unknown_id(kind: &str) -> Self {
        Self {
            kind: kind.to_owned(),
            id: WebhookEventIdLookup::NotKnown,
            how: None,
        }
    }

    pub fn found_id(&self) -> Option<&str> {
        match &self.id {
            WebhookEventIdLookup::Found(id) => Some(id),
            WebhookEventIdLookup::NotListed
            | WebhookEventIdLookup::Forbidden
            | WebhookEventIdLookup::NotKnown => None,
        }
    }

    /// Returns the text that names the event to resend and says how to resend it. The caller puts the verb "send"
    /// before it.
    pub(super) fn resend_instructions(&self, charge: &ProviderRef) -> String {
        let kind = &self.kind;
        let unnamed = |note: &str| format!("the {kind} event of {charge} again.{note}");
        let text = match &self.id {
            WebhookEventIdLookup::Found(id) => format!("event {id} ({kind}) again."),
            WebhookEventIdLookup::NotListed => {
                unnamed(" Its id was not found; the event may be too old.")
            }
            WebhookEventIdLookup::Forbidden => {
                unnamed(" To see the event's id, give the API key permission to read events.")
            }
            WebhookEventIdLookup::NotKnown => unnamed(""),
        };
        match &self.how {
            Some(how) => format!("{text} {how}"),
            None => text,
        }
    }
}
