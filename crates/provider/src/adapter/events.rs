//! `[events]` of an adapter.

use super::template::RequestPathTemplate;
use crate::json::JsonPointer;

/// The `[events]` section of an adapter, which says how to list and read the provider's events.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct EventListSettings {
    /// The path of the request that lists the provider's events of a period.
    pub path: RequestPathTemplate,
    /// The name of the query parameter that filters the event list by type. It is repeated for each wanted event type.
    pub type_parameter: String,
    /// The query parameter that takes the id of a page's last event.
    pub page_parameter: String,
    pub items: JsonPointer,
    pub more: JsonPointer,
    pub id: JsonPointer,
    pub kind: JsonPointer,
    /// The fields of a provider event that identify its charge. They may hold any of the charge's ids.
    pub charge: Vec<JsonPointer>,
    /// The field with the number of an event's deliveries that have not succeeded.
    pub undelivered: Option<JsonPointer>,
    /// The event types that announce a paid charge, the most specific first.
    pub paid: Vec<PaidEventType>,
    /// A sentence that explains how to have the provider send an event again.
    pub resend: Option<String>,
}

/// An event type that announces a paid charge. It applies to charges that have an id with the given prefix.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PaidEventType {
    pub kind: String,
    pub id_prefix: String,
}
