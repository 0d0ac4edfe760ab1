//! Puts the events of a version 1 recording into words. They are read as plain JSON, because the
//! types that wrote them no longer exist.

use std::collections::BTreeSet;

use serde_json::Value;

use payments::money::Money;

pub(super) fn header(header: &Value) -> String {
    format!(
        "recording of {} in {} ({}), made by unstuck {} on {}",
        text(header, "/operator"),
        text(header, "/environment/name"),
        text(header, "/environment/kind"),
        text(header, "/tool"),
        text(header, "/started_at").get(..10).unwrap_or_default()
    )
}

/// Remembers what was reported last, so that polls and repeated reads add only what has changed.
#[derive(Debug, Default)]
pub(super) struct Narrator {
    snapshot: BTreeSet<String>,
    record: BTreeSet<String>,
}

impl Narrator {
    pub(super) fn lines(&mut self, event: &Value) -> Vec<String> {
        let (name, body) = variant(event);
        let line = match name {
            "polled" => return changes(&mut self.snapshot, poll(at(body, "/result"))),
            "dossier" => return changes(&mut self.record, record(at(body, "/0"), at(body, "/1"))),
            "guard" => return guard(at(body, "/1")),
            "ticket" => format!("support screen: {}", summary(body)),
            "connected" => format!(
                "connected to {} ({}) as {}",
                text(body, "/database"),
                text(body, "/server"),
                text(body, "/role")
            ),
            "key" => format!("key {}", key(body)),
            "paste" => "pasted a text".to_owned(),
            "opened" => format!("opened {}", id(body)),
            "found" => format!("search result: {}", summary(at(body, "/1"))),
            "said" => format!("notice: {}", summary(body)),
            "left" => format!("too large to be recorded: {}", text(body, "/0")),
            "terminate" | "end" => "the console ended".to_owned(),
            _ => return Vec::new(),
        };
        vec![line]
    }
}

/// Returns the lines that are not in `before`, and then remembers the current ones.
fn changes(before: &mut BTreeSet<String>, mut lines: Vec<String>) -> Vec<String> {
    let before = std::mem::replace(before, lines.iter().cloned().collect());
    lines.retain(|line| !before.contains(line));
    lines
}

fn poll(result: &Value) -> Vec<String> {
    let Some(snapshot) = result.get("Ok") else {
        return vec![format!("poll failed: {}", summary(at(result, "/Err")))];
    };
    let mut lines = Vec::new();
    let signals = items(snapshot, "/pulse/value").filter(|signal| at(signal, "/signal") != "xmin");
    let counts: Vec<String> = signals
        .map(|signal| format!("{} {}", text(signal, "/signal"), text(signal, "/count")))
        .collect();
    lines.extend((!counts.is_empty()).then(|| format!("signals: {}", counts.join(", "))));
    for (name, part) in snapshot.as_object().into_iter().flatten() {
        if at(part, "/answer") == "not_known" {
            lines.push(format!("{name}: NOT KNOWN, {}", text(part, "/why")));
        }
    }
    for list in ["stuck", "unknown"] {
        let rows = items(at(snapshot, &format!("/{list}")), "/value");
        lines.extend(rows.map(|row| format!("{list}: {}", row_summary(row))));
    }
    for rule in items(snapshot, "/rules") {
        let name = text(rule, "/rule/id");
        lines.extend(items(rule, "/state/breaches").map(|breach| {
            format!(
                "rule {name} violated by {}: {}",
                id(breach),
                text(breach, "/detail")
            )
        }));
    }
    let breaks = items(snapshot, "/reconciliation/value/breaks");
    lines.extend(breaks.map(|one| {
        format!(
            "settlement break: {} {}",
            text(one, "/kind"),
            text(one, "/provider_ref")
        )
    }));
    lines.extend(items(snapshot, "/changes/value").map(|change| {
        format!(
            "{} at {}: {}",
            text(change, "/kind"),
            clock(change),
            text(change, "/what")
        )
    }));
    lines.extend(items(snapshot, "/log/value").rev().map(|row| {
        let words = ["/action", "/entry", "/result"].map(|field| text(row, field));
        let (number, operator) = (text(row, "/id"), text(row, "/operator"));
        format!(
            "audit log {number} at {}: {} by {operator}",
            clock(row),
            words.join(" ")
        )
    }));
    lines
}

fn record(which: &Value, result: &Value) -> Vec<String> {
    let Some(facts) = result.get("Ok").filter(|facts| !facts.is_null()) else {
        return vec![format!(
            "record {} could not be read: {}",
            id(which),
            summary(result)
        )];
    };
    let history = items(facts, "/timeline/value").map(|step| {
        format!(
            "  {} {} {}: {}",
            id(which),
            clock(step),
            text(step, "/lane"),
            text(step, "/what")
        )
    });
    let first = format!("record {}", row_summary(at(facts, "/detail/record")));
    std::iter::once(first).chain(history).collect()
}

fn guard(message: &Value) -> Vec<String> {
    let (name, body) = variant(message);
    let target = id(at(body, "/Ok/detail/record/id"));
    match name {
        "prepared" => vec![format!("planning an action on {target}")],
        "checked" => vec![format!("checked {target} again before the action")],
        "acted" => {
            let mut lines = vec![format!(
                "action on {}: {}",
                id(at(body, "/after/Ok/detail/record/id")),
                outcome(at(body, "/outcome"))
            )];
            let evidence = body.get("evidence").filter(|evidence| !evidence.is_null());
            lines.extend(evidence.map(|evidence| {
                let charges = items(evidence, "/outcome/observed")
                    .map(|charge| format!(", {} {}", text(charge, "/ref"), text(charge, "/class")));
                format!(
                    "look-up at {}: {}{}",
                    text(evidence, "/provider"),
                    text(evidence, "/outcome/outcome"),
                    charges.collect::<Vec<_>>().concat()
                )
            }));
            lines
        }
        _ => vec![format!("{name}: {}", summary(body))],
    }
}

fn outcome(outcome: &Value) -> String {
    let words = ["/outcome", "/detail", "/why"].map(|field| at(outcome, field).as_str());
    words.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

fn row_summary(row: &Value) -> String {
    let amount = at(row, "/money/minor").as_i64().map_or_else(
        || "amount NOT KNOWN".to_owned(),
        |minor| Money::new(minor, text(row, "/money/currency")).to_string(),
    );
    format!(
        "{}, order {}, {amount}, {}, payment {}",
        id(at(row, "/id")),
        text(row, "/order"),
        text(row, "/status"),
        text(row, "/payment_status")
    )
}

fn key(chord: &Value) -> String {
    let (name, body) = variant(at(chord, "/key"));
    let name = body.as_str().unwrap_or(name);
    match text(chord, "/held").as_str() {
        "nothing" => name.to_owned(),
        held => format!("{held}+{name}"),
    }
}

/// Returns the beginning of any value, for events that have no wording of their own.
fn summary(value: &Value) -> String {
    const LONGEST: usize = 300;
    let plain = value
        .to_string()
        .replace(['"', '{', '}'], "")
        .replace(',', ", ");
    plain.chars().take(LONGEST).collect()
}

/// Returns the name and the content of an enum's variant.
fn variant(value: &Value) -> (&str, &Value) {
    let first = value.as_object().and_then(|fields| fields.iter().next());
    first.map_or(
        (value.as_str().unwrap_or_default(), &Value::Null),
        |(name, body)| (name, body),
    )
}

fn at<'v>(value: &'v Value, pointer: &str) -> &'v Value {
    value.pointer(pointer).unwrap_or(&Value::Null)
}

fn items<'v>(value: &'v Value, pointer: &str) -> std::slice::Iter<'v, Value> {
    at(value, pointer)
        .as_array()
        .map_or(&[][..], Vec::as_slice)
        .iter()
}

fn text(value: &Value, pointer: &str) -> String {
    match at(value, pointer) {
        Value::Null => "-".to_owned(),
        Value::String(text) => text.clone(),
        other @ (Value::Bool(_) | Value::Number(_) | Value::Array(_) | Value::Object(_)) => {
            other.to_string()
        }
    }
}

fn id(value: &Value) -> String {
    format!("{}/{}", text(value, "/scope"), text(value, "/key"))
}

/// Returns the time of day of the field `at`.
fn clock(value: &Value) -> String {
    format!("{}Z", text(value, "/at").get(11..19).unwrap_or("?"))
}
