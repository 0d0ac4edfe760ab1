//! The provider's event that announces a charge, which can be sent to the application again.

use serde::{Deserialize, Serialize};

use crate::ids::ProviderRef;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ResendableWebhookEvent {
    /// The provider's type of the event, such as `charge.succeeded`.
    pub kind: String,
    pub id: WebhookEventIdSearchResult,
    /// The provider adapter's instructions on how to resend a webhook event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub how: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WebhookEventIdSearchResult {
    Found(String),
    /// The webhook event was not among the events that were read from the provider.
    NotListed,
    /// The event's id could not be looked up, because the API key is not permitted to read the provider's events.
    Forbidden,
    /// The provider's events were not read, for a reason other than missing permission.
    NotKnown,
}

impl ResendableWebhookEvent {
    pub(super) fn with_unknown_event_id(kind: &str) -> Self {
        Self {
            kind: kind.to_owned(),
            id: WebhookEventIdSearchResult::NotKnown,
            how: None,
        }
    }

    pub fn event_id_if_found(&self) -> Option<&str> {
        match &self.id {
            WebhookEventIdSearchResult::Found(id) => Some(id),
            WebhookEventIdSearchResult::NotListed
            | WebhookEventIdSearchResult::Forbidden
            | WebhookEventIdSearchResult::NotKnown => None,
        }
    }

    /// Returns the text that names the event to resend and says how to resend it. The caller puts the verb "send"
    /// before it.
    pub(super) fn resend_instructions(&self, charge: &ProviderRef) -> String {
        let kind = &self.kind;
        let unnamed = |note: &str| format!("the {kind} event of {charge} again.{note}");
        let text = match &self.id {
            WebhookEventIdSearchResult::Found(id) => format!("event {id} ({kind}) again."),
            WebhookEventIdSearchResult::NotListed => {
                unnamed(" Its id was not found; the event may be too old.")
            }
            WebhookEventIdSearchResult::Forbidden => {
                unnamed(" To see the event's id, give the API key permission to read events.")
            }
            WebhookEventIdSearchResult::NotKnown => unnamed(""),
        };
        match &self.how {
            Some(how) => format!("{text} {how}"),
            None => text,
        }
    }
}
