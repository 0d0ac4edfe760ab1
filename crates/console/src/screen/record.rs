//! What the console says about one payment record: its state, its next step, its timeline and its stored values.
//!
//! The lists, the action menu and the page of a purchase are made of these parts.

use crate::data::ConsoleData;
use crate::ui::widgets::rows::data_unavailable_line;
use crate::ui::{Line, StyleRole};
use crate::{decision, retry_text};
use guard::approval::ResumeRequestState;
use payments::ids::RecordId;
use payments::time::Now;

mod fields;
mod sequence;
mod summary;
mod timeline;

pub(crate) use fields::{configured_links_for_record, raw_json_lines};
pub(crate) use sequence::sequence_diagram_lines;
pub(crate) use summary::{
    advice_lines, describe_record_state, next_recovery_step_lines, provider_key_time_left_text,
    record_preview_lines, record_severity_marker,
};

/// Returns the record's own state and next step, for a purchase whose case cannot be read.
pub(crate) fn heading_lines(data: &ConsoleData, id: &RecordId, now: Now) -> Vec<Line> {
    let Some(record) = data.newest_known_record(id) else {
        let why = data.record_read_error(id).unwrap_or("loading");
        return vec![data_unavailable_line(&format!("record {id}"), why)];
    };
    let mut lines = summary::record_heading_lines(data, record, now);
    lines.extend(next_recovery_step_lines(data, id, now));
    lines
}

/// Returns what is under way for the record: a hold or lease, an escalation, a retry request or a stored decision.
pub(crate) fn in_progress_lines(
    data: &ConsoleData,
    id: &RecordId,
    width: usize,
    now: Now,
) -> Vec<Line> {
    let Some(record) = data.newest_known_record(id) else {
        return Vec::new();
    };
    let held = summary::describe_holder(data, record, now).into_iter();
    let held = held.map(|(sentence, more)| [vec![sentence], more].concat().join(" "));
    let escalated = (record.owner.iter()).map(|owner| format!("Escalated to {owner}."));
    let mut lines: Vec<Line> = (held.chain(escalated))
        .map(|text| Line::new(StyleRole::Info, " i ").append_plain(text))
        .collect();
    lines.extend(retry_text::retry_state_lines(data, id, now));
    lines.extend(retry_text::retry_verification_lines(
        data,
        id,
        width.min(100),
        now,
    ));
    let is_left_to_service = decision::newest_resume_decision(data, id).is_some_and(|decision| {
        decision.waits_for_service() || decision.state == ResumeRequestState::Expired
    });
    if is_left_to_service {
        lines.extend(decision::enable_direct_writes_hint_line(data, id));
    }
    lines
}

/// Returns the record's progress, its timeline as a table, its lookups and its stored values.
pub(crate) fn detail_lines(data: &ConsoleData, id: &RecordId, width: usize, now: Now) -> Vec<Line> {
    let parts = [
        fields::progress_and_id_lines(data, id, width, now),
        timeline::timeline_lines(data, id),
        timeline::provider_lookup_lines(data, id, now),
        vec![Line::new(StyleRole::Heading, " FACTS")],
    ];
    [
        parts.join(&Line::empty()),
        fields::record_field_lines(data, id, now),
    ]
    .concat()
}
