//! Reads `[events]` of an adapter.

use super::{optional_json_pointer, parse_plain_text, parse_required_value};
use crate::adapter::events::{EventListSettings, PaidEventType};
use crate::adapter::template::RequestPathTemplate;
use crate::declared::TomlSection;
use crate::json::JsonPointer;

pub(super) fn parse_events_section(mut section: TomlSection<'_>) -> EventListSettings {
    section.require_key("charge");
    section.require_key("paid");
    let events = EventListSettings {
        path: parse_required_value(&mut section, "path", parse_event_list_path),
        type_parameter: parse_required_value(&mut section, "type_parameter", parse_plain_text),
        page_parameter: parse_required_value(&mut section, "page_parameter", parse_plain_text),
        items: parse_required_value(&mut section, "items", JsonPointer::parse),
        more: parse_required_value(&mut section, "more", JsonPointer::parse),
        id: parse_required_value(&mut section, "id", JsonPointer::parse),
        kind: parse_required_value(&mut section, "type", JsonPointer::parse),
        charge: section.parse_string_list("charge", JsonPointer::parse),
        undelivered: optional_json_pointer(&mut section, "undelivered"),
        paid: section
            .read_table_list("paid")
            .into_iter()
            .map(parse_paid_event_type)
            .collect(),
        resend: section.read_string("resend").map(toml::Spanned::into_inner),
    };
    section.report_unknown_keys();
    events
}

fn parse_event_list_path(path: &str) -> Result<RequestPathTemplate, String> {
    let template = RequestPathTemplate::parse(path)?;
    if template.id_placeholders().next().is_some() {
        return Err("events are listed by time: use {from} and {to}, and no id".to_owned());
    }
    Ok(template)
}

fn parse_paid_event_type(mut section: TomlSection<'_>) -> PaidEventType {
    let paid = PaidEventType {
        kind: parse_required_value(&mut section, "type", parse_plain_text),
        id_prefix: parse_required_value(&mut section, "id_prefix", parse_plain_text),
    };
    section.report_unknown_keys();
    paid
}
