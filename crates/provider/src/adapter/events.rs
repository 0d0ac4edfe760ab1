//! `[events]` of an adapter.

use super::template::RequestPathTemplate;
use crate::json::JsonPointer;

/// The `[events]` section of an adapter, which says how to list and read the provider's events.
#[derive(Debug, Clone, Default, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct EventListSettings {
    /// The path and query of the list, with `{from}` and `{to}`.
    pub path: RequestPathTemplate,
    /// The query parameter that selects event types.
    pub type_parameter: String,
    /// The query parameter that takes the id of the previous page's last event.
    pub page_parameter: String,
    /// The list in the response.
    pub items: JsonPointer,
    /// The boolean that says whether more pages follow.
    pub more: JsonPointer,
    /// The id of an event.
    pub id: JsonPointer,
    /// The type of an event.
    #[serde(rename = "type")]
    pub kind: JsonPointer,
    /// The ids of the charge that an event is about.
    pub charge: Vec<JsonPointer>,
    /// The number of an event's deliveries that have not succeeded.
    pub undelivered: Option<JsonPointer>,
    /// A sentence that tells the operator how to send an event again.
    pub resend: Option<String>,
    /// The event types that announce a paid charge, the most specific first.
    pub paid: Vec<PaidEventType>,
}

/// An event type that announces a paid charge. It applies to charges that have an id with the given prefix.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize, schemars::JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct PaidEventType {
    /// The type of the event.
    #[serde(rename = "type")]
    pub kind: String,
    /// The prefix of the ids of the object that the event is about.
    pub id_prefix: String,
}
