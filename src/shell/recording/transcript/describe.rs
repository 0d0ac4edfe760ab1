//! Puts the events of a version 1 recording into words. They are read as plain JSON, because the
//! types that wrote them no longer exist.

use std::collections::BTreeSet;

use serde_json::Value;

use payments::money::Money;

pub(super) fn describe_recording_header(header: &Value) -> String {
    format!(
        "recording of {} in {} ({}), made by unstuck {} on {}",
        text_at_json_pointer(header, "/operator"),
        text_at_json_pointer(header, "/environment/name"),
        text_at_json_pointer(header, "/environment/kind"),
        text_at_json_pointer(header, "/tool"),
        text_at_json_pointer(header, "/started_at")
            .get(..10)
            .unwrap_or_default()
    )
}

/// Describes the events of a version 1 recording. It remembers what it reported last, so that polls and repeated reads
/// add only what has changed.
#[derive(Debug, Default)]
pub(super) struct RecordedEventDescriber {
    snapshot: BTreeSet<String>,
    record: BTreeSet<String>,
}

impl RecordedEventDescriber {
    pub(super) fn describe_event(&mut self, event: &Value) -> Vec<String> {
        let (name, body) = variant_name_and_body(event);
        let line = match name {
            "polled" => {
                return keep_changed_lines(
                    &mut self.snapshot,
                    describe_poll_result(value_at_json_pointer(body, "/result")),
                );
            }
            "dossier" => {
                return keep_changed_lines(
                    &mut self.record,
                    describe_record_and_timeline(
                        value_at_json_pointer(body, "/0"),
                        value_at_json_pointer(body, "/1"),
                    ),
                );
            }
            "guard" => return describe_action_dialog_event(value_at_json_pointer(body, "/1")),
            "ticket" => format!("support screen: {}", abbreviate_json(body)),
            "connected" => format!(
                "connected to {} ({}) as {}",
                text_at_json_pointer(body, "/database"),
                text_at_json_pointer(body, "/server"),
                text_at_json_pointer(body, "/role")
            ),
            "key" => format!("key {}", describe_key_press(body)),
            "paste" => "pasted a text".to_owned(),
            "opened" => format!("opened {}", format_record_id(body)),
            "found" => format!(
                "search result: {}",
                abbreviate_json(value_at_json_pointer(body, "/1"))
            ),
            "said" => format!("notice: {}", abbreviate_json(body)),
            "left" => format!(
                "too large to be recorded: {}",
                text_at_json_pointer(body, "/0")
            ),
            "terminate" | "end" => "the console ended".to_owned(),
            _ => return Vec::new(),
        };
        vec![line]
    }
}

/// Returns the lines that are not in the set `before`, and then replaces that set with all of `lines`.
fn keep_changed_lines(before: &mut BTreeSet<String>, mut lines: Vec<String>) -> Vec<String> {
    let before = std::mem::replace(before, lines.iter().cloned().collect());
    lines.retain(|line| !before.contains(line));
    lines
}

fn describe_poll_result(result: &Value) -> Vec<String> {
    let Some(snapshot) = result.get("Ok") else {
        return vec![format!(
            "poll failed: {}",
            abbreviate_json(value_at_json_pointer(result, "/Err"))
        )];
    };
    let mut lines = Vec::new();
    let signals = array_items_at_json_pointer(snapshot, "/pulse/value")
        .filter(|signal| value_at_json_pointer(signal, "/signal") != "xmin");
    let counts: Vec<String> = signals
        .map(|signal| {
            format!(
                "{} {}",
                text_at_json_pointer(signal, "/signal"),
                text_at_json_pointer(signal, "/count")
            )
        })
        .collect();
    lines.extend((!counts.is_empty()).then(|| format!("signals: {}", counts.join(", "))));
    for (name, part) in snapshot.as_object().into_iter().flatten() {
        if value_at_json_pointer(part, "/answer") == "not_known" {
            lines.push(format!(
                "{name}: NOT KNOWN, {}",
                text_at_json_pointer(part, "/why")
            ));
        }
    }
    for list in ["stuck", "unknown"] {
        let rows = array_items_at_json_pointer(
            value_at_json_pointer(snapshot, &format!("/{list}")),
            "/value",
        );
        lines.extend(rows.map(|row| format!("{list}: {}", summarise_idempotency_record(row))));
    }
    for rule in array_items_at_json_pointer(snapshot, "/rules") {
        let name = text_at_json_pointer(rule, "/rule/id");
        lines.extend(
            array_items_at_json_pointer(rule, "/state/breaches").map(|breach| {
                format!(
                    "rule {name} violated by {}: {}",
                    format_record_id(breach),
                    text_at_json_pointer(breach, "/detail")
                )
            }),
        );
    }
    let breaks = array_items_at_json_pointer(snapshot, "/reconciliation/value/breaks");
    lines.extend(breaks.map(|one| {
        format!(
            "settlement break: {} {}",
            text_at_json_pointer(one, "/kind"),
            text_at_json_pointer(one, "/provider_ref")
        )
    }));
    lines.extend(
        array_items_at_json_pointer(snapshot, "/changes/value").map(|change| {
            format!(
                "{} at {}: {}",
                text_at_json_pointer(change, "/kind"),
                format_time_of_day(change),
                text_at_json_pointer(change, "/what")
            )
        }),
    );
    lines.extend(
        array_items_at_json_pointer(snapshot, "/log/value")
            .rev()
            .map(|row| {
                let words =
                    ["/action", "/entry", "/result"].map(|field| text_at_json_pointer(row, field));
                let (number, operator) = (
                    text_at_json_pointer(row, "/id"),
                    text_at_json_pointer(row, "/operator"),
                );
                format!(
                    "audit log {number} at {}: {} by {operator}",
                    format_time_of_day(row),
                    words.join(" ")
                )
            }),
    );
    lines
}

fn describe_record_and_timeline(which: &Value, result: &Value) -> Vec<String> {
    let Some(facts) = result.get("Ok").filter(|facts| !facts.is_null()) else {
        return vec![format!(
            "record {} could not be read: {}",
            format_record_id(which),
            abbreviate_json(result)
        )];
    };
    let history = array_items_at_json_pointer(facts, "/timeline/value").map(|step| {
        format!(
            "  {} {} {}: {}",
            format_record_id(which),
            format_time_of_day(step),
            text_at_json_pointer(step, "/lane"),
            text_at_json_pointer(step, "/what")
        )
    });
    let first = format!(
        "record {}",
        summarise_idempotency_record(value_at_json_pointer(facts, "/detail/record"))
    );
    std::iter::once(first).chain(history).collect()
}

fn describe_action_dialog_event(message: &Value) -> Vec<String> {
    let (name, body) = variant_name_and_body(message);
    let target = format_record_id(value_at_json_pointer(body, "/Ok/detail/record/id"));
    match name {
        "prepared" => vec![format!("planning an action on {target}")],
        "checked" => vec![format!("checked {target} again before the action")],
        "acted" => {
            let mut lines = vec![format!(
                "action on {}: {}",
                format_record_id(value_at_json_pointer(body, "/after/Ok/detail/record/id")),
                describe_action_outcome(value_at_json_pointer(body, "/outcome"))
            )];
            let evidence = body.get("evidence").filter(|evidence| !evidence.is_null());
            lines.extend(evidence.map(|evidence| {
                let charges =
                    array_items_at_json_pointer(evidence, "/outcome/observed").map(|charge| {
                        format!(
                            ", {} {}",
                            text_at_json_pointer(charge, "/ref"),
                            text_at_json_pointer(charge, "/class")
                        )
                    });
                format!(
                    "lookup at {}: {}{}",
                    text_at_json_pointer(evidence, "/provider"),
                    text_at_json_pointer(evidence, "/outcome/outcome"),
                    charges.collect::<Vec<_>>().concat()
                )
            }));
            lines
        }
        _ => vec![format!("{name}: {}", abbreviate_json(body))],
    }
}

fn describe_action_outcome(outcome: &Value) -> String {
    let words =
        ["/outcome", "/detail", "/why"].map(|field| value_at_json_pointer(outcome, field).as_str());
    words.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

fn summarise_idempotency_record(row: &Value) -> String {
    let amount = value_at_json_pointer(row, "/money/minor")
        .as_i64()
        .map_or_else(
            || "amount NOT KNOWN".to_owned(),
            |minor| Money::new(minor, text_at_json_pointer(row, "/money/currency")).to_string(),
        );
    format!(
        "{}, order {}, {amount}, {}, payment {}",
        format_record_id(value_at_json_pointer(row, "/id")),
        text_at_json_pointer(row, "/order"),
        text_at_json_pointer(row, "/status"),
        text_at_json_pointer(row, "/payment_status")
    )
}

fn describe_key_press(chord: &Value) -> String {
    let (name, body) = variant_name_and_body(value_at_json_pointer(chord, "/key"));
    let name = body.as_str().unwrap_or(name);
    match text_at_json_pointer(chord, "/held").as_str() {
        "nothing" => name.to_owned(),
        held => format!("{held}+{name}"),
    }
}

/// Returns the beginning of a JSON value as plain text, for recorded events that have no description of their own.
fn abbreviate_json(value: &Value) -> String {
    const MAX_SUMMARY_CHARS: usize = 300;
    let plain = value
        .to_string()
        .replace(['"', '{', '}'], "")
        .replace(',', ", ");
    plain.chars().take(MAX_SUMMARY_CHARS).collect()
}

/// Returns the name and the content of an enum variant that was serialised as JSON.
fn variant_name_and_body(value: &Value) -> (&str, &Value) {
    let first = value.as_object().and_then(|fields| fields.iter().next());
    first.map_or(
        (value.as_str().unwrap_or_default(), &Value::Null),
        |(name, body)| (name, body),
    )
}

fn value_at_json_pointer<'v>(value: &'v Value, pointer: &str) -> &'v Value {
    value.pointer(pointer).unwrap_or(&Value::Null)
}

fn array_items_at_json_pointer<'v>(value: &'v Value, pointer: &str) -> std::slice::Iter<'v, Value> {
    value_at_json_pointer(value, pointer)
        .as_array()
        .map_or(&[][..], Vec::as_slice)
        .iter()
}

fn text_at_json_pointer(value: &Value, pointer: &str) -> String {
    match value_at_json_pointer(value, pointer) {
        Value::Null => "-".to_owned(),
        Value::String(text) => text.clone(),
        other @ (Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_)) => {
            other.to_string()
        }
    }
}

fn format_record_id(value: &Value) -> String {
    format!(
        "{}/{}",
        text_at_json_pointer(value, "/scope"),
        text_at_json_pointer(value, "/key")
    )
}

/// Returns the time of day of the field `at`.
fn format_time_of_day(value: &Value) -> String {
    format!(
        "{}Z",
        text_at_json_pointer(value, "/at")
            .get(11..19)
            .unwrap_or("?")
    )
}
