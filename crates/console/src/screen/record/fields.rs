//! The facts of a record: ids, lease, version; and everything raw.

use std::cmp::Ordering;

use super::summary::{KeyTimeLeft, provider_key_time_left};
use crate::data::ConsoleData;
use crate::ui::{Line, StyleRole};
use document::record::describe_lease;
use monitor::cause;
use payments::ids::RecordId;
use payments::record::{Record, RecordStatus, RecoveryPoint};
use payments::time::{Now, format_duration};
use payments::time::{format_time_dated_unless_today, format_time_of_day};
use safetext::safe_truncated_text;

/// Returns the lines that show the payment's progress and its main ids, such as the order number.
pub fn progress_and_id_lines(
    data: &ConsoleData,
    id: &RecordId,
    width: usize,
    now: Now,
) -> Vec<Line> {
    let Some(record) = data.newest_known_record(id) else {
        return Vec::new();
    };
    let or = |text: Option<String>| text.unwrap_or_else(|| "not known".into());
    let fact = |name: &str, value: String| {
        Line::new(StyleRole::Dim, format!("{name} ")).append_plain(format!("{value}   "))
    };
    let whose = match data.customer_label_of_record(record) {
        Some(customer) => fact("customer", customer.to_owned()),
        None => fact(
            "payment",
            or(record.payment.as_ref().map(ToString::to_string)),
        ),
    };
    let order = fact("order", or(data.order_number_of_record(record))).append_line(whose);
    let key = fact(
        "provider remembers the key for",
        provider_key_retention_text(data, id, now),
    );
    let mut lines = match (
        payment_progress_lines(record),
        width >= MIN_WIDTH_FOR_SIDE_IDS,
    ) {
        (Some([marks, names]), true) => vec![
            marks.append_plain("      ").append_line(order),
            names.append_plain("      ").append_line(key),
        ],
        (Some([marks, names]), false) => {
            vec![
                marks,
                names,
                Line::plain("   ").append_line(order),
                Line::plain("   ").append_line(key),
            ]
        }
        (None, _) if !data.has_idempotency_table() => vec![Line::plain("   ").append_line(order)],
        (None, _) => vec![Line::plain("   ").append_line(order).append_line(key)],
    };
    let attempt = record
        .attempt
        .map(|attempt| ("attempt", attempt.0.to_string()));
    let tries = attempt.into_iter().chain([
        ("last error", last_error_text(data, id)),
        (
            "next automatic try",
            next_recovery_worker_run_text(data, now),
        ),
    ]);
    if record.status != RecordStatus::Done && data.has_idempotency_table() {
        lines.push(tries.fold(Line::plain("   "), |line, (name, value)| {
            line.append_line(fact(name, value))
        }));
    }
    lines.extend(
        configured_links_for_record(data, id)
            .map(|(name, link)| Line::plain("   ").append_line(fact(name, link))),
    );
    lines
}

/// Returns the name and URL of each link that the team has configured, filled in for one payment record. A link is left
/// out if the record lacks a value that its URL template needs.
pub(crate) fn configured_links_for_record<'w>(
    data: &'w ConsoleData,
    id: &'w RecordId,
) -> impl Iterator<Item = (&'w String, String)> {
    data.setup.team.links.iter().filter_map(|(name, link)| {
        Some((name, link.url_for_record(data.newest_known_record(id)?)?))
    })
}

fn last_error_text(data: &ConsoleData, id: &RecordId) -> String {
    let record = data.records.get(id);
    let Some((timeline, read_at)) =
        record.and_then(|record| Some((record.timeline.value()?, record.at)))
    else {
        return "not known".into();
    };
    let last = timeline
        .iter()
        .rfind(|entry| entry.logged().is_none() && entry.is_error());
    last.map_or_else(
        || "none stored".into(),
        |entry| {
            format!(
                "{} at {}",
                entry.what,
                format_time_dated_unless_today(entry.at, read_at)
            )
        },
    )
}

/// Returns the time of the next run of the service's recovery worker as text, if the service reports it.
fn next_recovery_worker_run_text(data: &ConsoleData, now: Now) -> String {
    let Some(snapshot) = data.snapshot() else {
        return "not known".into();
    };
    match (
        cause::recovery_worker_off_event(snapshot),
        snapshot
            .recoverer
            .value()
            .and_then(|recoverer| recoverer.next_at),
    ) {
        (Some(_), _) => "none, the recoverer is off".into(),
        (None, Some(at)) if at < data.database_time_for_ages(now) => {
            format!(
                "was due at {}",
                format_time_dated_unless_today(at, data.database_time_for_ages(now))
            )
        }
        (None, next) => next.map_or_else(|| "not known".into(), format_time_of_day),
    }
}

/// The minimum width at which the ids are shown beside the progress line.
const MIN_WIDTH_FOR_SIDE_IDS: usize = 110;

/// Draws the steps of a payment, and marks the completed ones and the current one.
fn payment_progress_lines(record: &Record) -> Option<[Line; 2]> {
    use RecoveryPoint as P;
    let here = match record.recovery_point.as_ref()? {
        P::Created => 0,
        P::ProviderCalled => 1,
        P::Charged => 2,
        P::Done => 3,
        P::Unrecognised(_) => return None,
    };
    let (mut marks, mut names) = (Line::plain("   "), Line::plain("   "));
    for (place, name) in ["created", "provider called", "charged", "done"]
        .into_iter()
        .enumerate()
    {
        let role = if place == here && here < 3 {
            StyleRole::Caution
        } else if place <= here {
            StyleRole::Normal
        } else {
            StyleRole::Dim
        };
        let mark = match place.cmp(&here) {
            Ordering::Less => "●",
            Ordering::Equal if here == 3 => "●",
            Ordering::Equal => "◉",
            Ordering::Greater => "○",
        };
        marks.push(role, mark);
        if place < 3 {
            let (line, role) = if place < here {
                ("━", StyleRole::Normal)
            } else {
                ("╌", StyleRole::Dim)
            };
            marks.push(role, line.repeat(name.len() + 2));
        } else {
            marks.push(StyleRole::Normal, " ".repeat(name.len() - 1));
        }
        names.push(
            role,
            if place < 3 {
                format!("{name}   ")
            } else {
                name.to_owned()
            },
        );
    }
    Some([marks, names])
}

fn provider_key_retention_text(data: &ConsoleData, id: &RecordId, now: Now) -> String {
    let Some(record) = data.newest_known_record(id) else {
        return "NOT KNOWN".into();
    };
    match provider_key_time_left(data, record, now) {
        KeyTimeLeft::NotKnown => {
            "NOT KNOWN: the provider's key retention or the key's first use is unknown".into()
        }
        KeyTimeLeft::Expired => "no longer (it has expired)".into(),
        KeyTimeLeft::Running(left) => format!("{} more", format_duration(left)),
    }
}

pub fn record_field_lines(data: &ConsoleData, id: &RecordId, now: Now) -> Vec<Line> {
    let Some(record) = data.newest_known_record(id) else {
        return Vec::new();
    };
    let at = data.database_time_for_ages(now);
    let history = data.records.get(id);
    let or = |text: Option<String>| text.unwrap_or_else(|| "not known".into());
    let fact = |name: &str, value: String| {
        Line::new(StyleRole::Dim, format!("   {name:<14} "))
            .append_plain(safe_truncated_text(&value).into_owned())
    };
    let mut lines = vec![
        fact(
            "payment",
            or(record.payment.as_ref().map(ToString::to_string)),
        ),
        fact("order", or(data.order_number_of_record(record))),
        fact("amount", or(record.money.as_ref().map(ToString::to_string))),
        fact(
            "provider",
            or(record.provider.as_ref().map(ToString::to_string)),
        ),
        fact(
            "provider id",
            record
                .provider_ref
                .as_ref()
                .map_or_else(|| "none stored".into(), ToString::to_string),
        ),
    ];
    if data.has_idempotency_table() {
        let point = record.recovery_point.as_ref().map(ToString::to_string);
        lines.extend([
            fact("scope", record.id.scope.to_string()),
            fact("key", record.id.key.to_string()),
            fact("recovery point", or(point)),
            fact("lease", describe_lease(&record.lease, at)),
            fact("attempt", or(record.attempt.map(|a| a.0.to_string()))),
            fact("key kept for", provider_key_retention_text(data, id, now)),
        ]);
    }
    let Some(history) = history else { return lines };
    let detail = &history.detail;
    let stored = [
        (
            "provider key",
            detail.provider_key.as_ref().map(ToString::to_string),
        ),
        ("fingerprint", detail.fingerprint.clone()),
        (
            "HTTP status",
            detail.response_code.map(|code| code.to_string()),
        ),
    ];
    lines.extend(
        stored
            .into_iter()
            .filter_map(|(name, value)| Some(fact(name, value?))),
    );
    if let Some(owner) = &detail.ref_owner {
        lines.push(Line::new(
            StyleRole::Critical,
            format!("!! payment {owner} has the same provider id"),
        ));
    }
    if detail.siblings.is_empty() {
        lines.push(fact("same order", "no other payment".into()));
    }
    for sibling in &detail.siblings {
        let money = sibling
            .money
            .as_ref()
            .map_or_else(|| "amount not known".into(), ToString::to_string);
        let mut text = format!("{} {} {money}", sibling.payment, sibling.status);
        if data.has_idempotency_table() {
            text = format!("{text} under {}/{}", sibling.scope, sibling.key);
        }
        lines.push(fact("same order", text));
    }
    lines
}

/// Returns the record's raw data as JSON lines.
pub(crate) fn raw_json_lines(data: &ConsoleData, id: &RecordId) -> Vec<Line> {
    let text = match (data.records.get(id), data.newest_known_record(id)) {
        (Some(history), _) => serde_json::to_string_pretty(history),
        (None, Some(record)) => serde_json::to_string_pretty(record),
        (None, None) => Ok("nothing was read".to_owned()),
    };
    let text = text.unwrap_or_else(|error| error.to_string());
    text.lines()
        .map(|line| Line::plain(format!("   {}", safe_truncated_text(line))))
        .collect()
}
