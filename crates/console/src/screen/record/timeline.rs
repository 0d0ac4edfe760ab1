//! A record's timeline table and its provider lookups.

use crate::data::ConsoleData;
use crate::navigation::TimeDisplayMode;
use crate::ui::widgets::rows::data_unavailable_line;
use crate::ui::{Line, StyleRole, document_lines};
use document::record::add_named_lookups;
use payments::ids::{EvidenceId, RecordId};
use payments::record::{Record, RecoveryPoint};
use payments::time::{Instant, Now, age, format_duration};
use safetext::safe_truncated_text;
use safetext::wide::{Align, EndKeptOnTruncation, fit_to_width};

/// Returns the record's timeline: its events, oldest first, followed by the recovery points that were not reached.
pub fn timeline_lines(data: &ConsoleData, id: &RecordId) -> Vec<Line> {
    let Some(record) = data.records.get(id) else {
        return vec![match data.record_read_error(id) {
            Some(why) => data_unavailable_line("the timeline", why),
            None => Line::new(StyleRole::Dim, "   reading…"),
        }];
    };
    let Some(entries) = record.timeline.value() else {
        return vec![data_unavailable_line(
            "the timeline",
            record.timeline.missing_value_reason().unwrap_or_default(),
        )];
    };
    let charset = data.setup.look.charset();
    let (happened, failed, not_reached) = data.setup.look.glyphs.steps;
    let start = entries.first().map(|e| e.at);
    let rows = entries.iter().map(|entry| {
        let (mark, role) = if entry.is_error() {
            (failed, StyleRole::Caution)
        } else {
            (happened, StyleRole::Normal)
        };
        let when = format_event_time(data, entry.at, start);
        let lane = fit_to_width(
            &entry.lane,
            10,
            Align::Left,
            EndKeptOnTruncation::Start,
            charset,
        );
        let mut line = Line::new(role, format!(" {mark} "))
            .append_styled(StyleRole::Dim, when)
            .append_styled(StyleRole::Heading, format!(" {lane} "));
        line.push(role, safe_truncated_text(&entry.what).into_owned());
        if let Some(money) = &entry.money {
            line.push(
                StyleRole::Normal,
                format!("  {}", safe_truncated_text(&money.to_string())),
            );
        }
        if let Some(detail) = &entry.detail {
            line.push(
                StyleRole::Normal,
                format!("  {}", safe_truncated_text(detail)),
            );
        }
        // The record's own ids are not repeated on every line.
        if let Some(reference) = entry
            .reference
            .as_ref()
            .filter(|r| !is_id_of_record(&record.detail.record, r))
        {
            line.push(
                StyleRole::Dim,
                format!("  {}", safe_truncated_text(reference)),
            );
        }
        line
    });
    let mut lines = vec![Line::new(StyleRole::Heading, " TIMELINE (UTC)")];
    lines.extend(rows);
    for step in unreached_recovery_points(record.detail.record.recovery_point.as_ref()) {
        let text = format!(
            " {not_reached} {:<20} {:<10} {step}: not reached",
            "--:--:--", "?"
        );
        lines.push(Line::new(StyleRole::Dim, text));
    }
    lines
}

fn unreached_recovery_points(point: Option<&RecoveryPoint>) -> &'static [&'static str] {
    match point {
        Some(RecoveryPoint::Created) => &["provider_called", "charged", "done"],
        Some(RecoveryPoint::ProviderCalled) => &["charged", "done"],
        Some(RecoveryPoint::Charged) => &["done"],
        Some(RecoveryPoint::Done | RecoveryPoint::Unrecognised(_)) | None => &[],
    }
}

/// Whether an id is the record's own key, payment or order.
fn is_id_of_record(record: &Record, id: &str) -> bool {
    id == record.id.key.as_str()
        || record.payment.as_ref().is_some_and(|p| p.as_str() == id)
        || record.order.as_ref().is_some_and(|o| o.as_str() == id)
}

fn format_event_time(data: &ConsoleData, at: Instant, start: Option<Instant>) -> String {
    let after = start.map_or_else(String::new, |start| {
        let tenths = at.signed_duration_since(start).num_milliseconds() / 100;
        // Show tenths of a second in the first minute, where the order of events matters most.
        if (0..600).contains(&tenths) {
            format!("+{}.{}s", tenths / 10, tenths % 10)
        } else {
            format!("+{}", format_duration(age(start, at)))
        }
    });
    match data.zone {
        TimeDisplayMode::Ages => format!("{:<12}{:>8}", at.format("%H:%M:%S%.3f"), after),
        TimeDisplayMode::Utc => format!("{:<20}", at.format("%m-%dT%H:%M:%S%.3f")),
    }
}

/// Returns the record's provider lookups, newest first, with the charges that each one found.
pub fn provider_lookup_lines(data: &ConsoleData, id: &RecordId, now: Now) -> Vec<Line> {
    let Some(record) = data.records.get(id) else {
        return Vec::new();
    };
    let at = data.database_time_for_ages(now);
    if record.evidence.is_empty() {
        let text = match data.payment_state_at_provider(&record.detail.record) {
            Some(_) => "  was asked in the background. Press l to see its response.",
            None => "  has not been asked yet. Press l to look up this record.",
        };
        return vec![
            Line::new(StyleRole::Heading, " THE PROVIDER").append_styled(StyleRole::Dim, text),
        ];
    }
    let mut lines = vec![Line::new(StyleRole::Heading, " PROVIDER LOOKUPS")];
    lines.extend(document_lines(|page| {
        add_named_lookups(page, record, at, EvidenceId::in_words);
    }));
    lines
}
