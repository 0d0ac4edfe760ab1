//! What the console says about one payment record: its state, its next step, its timeline and its stored values.
//!
//! The lists, the action menu and the page of a purchase are made of these parts.

use crate::decision;
use crate::retry_text;
use crate::ui::widgets::rows::data_unavailable_line;
use crate::ui::{Line, StyleRole};
use crate::world::ConsoleData;
use guard::approval::ResumeRequestState;
use payments::ids::RecordId;
use payments::time::Now;

mod facts;
mod sequence;
mod story;
mod summary;

pub use facts::{configured_links_for_record, raw_json_lines};
pub use sequence::sequence_diagram_lines;
pub use summary::{
    describe_record_state, next_recovery_step_lines, provider_key_time_left_text,
    record_preview_lines, record_severity_marker,
};

/// Returns the record's own state and next step, for a purchase whose case cannot be read.
pub fn heading_lines(world: &ConsoleData, id: &RecordId, now: Now) -> Vec<Line> {
    let Some(record) = world.newest_known_record(id) else {
        let why = world.record_read_error(id).unwrap_or("loading");
        return vec![data_unavailable_line(&format!("record {id}"), why)];
    };
    let mut lines = summary::record_heading_lines(world, record, now);
    lines.extend(next_recovery_step_lines(world, id, now));
    lines
}

/// Returns what is under way for the record: a hold or lease, an escalation, a retry request or a stored decision.
pub fn in_progress_lines(world: &ConsoleData, id: &RecordId, width: usize, now: Now) -> Vec<Line> {
    let Some(record) = world.newest_known_record(id) else {
        return Vec::new();
    };
    let held = summary::describe_holder(world, record, now).into_iter();
    let held = held.map(|(sentence, more)| [vec![sentence], more].concat().join(" "));
    let escalated = (record.owner.iter()).map(|owner| format!("Escalated to {owner}."));
    let mut lines: Vec<Line> = (held.chain(escalated))
        .map(|text| Line::new(StyleRole::Info, " i ").append_plain(text))
        .collect();
    lines.extend(retry_text::retry_state_lines(world, id, now));
    lines.extend(retry_text::retry_verification_lines(
        world,
        id,
        width.min(100),
        now,
    ));
    let is_left_to_service = decision::newest_resume_decision(world, id).is_some_and(|decision| {
        decision.waits_for_service() || decision.state == ResumeRequestState::Expired
    });
    if is_left_to_service {
        lines.extend(decision::enable_direct_writes_hint_line(world, id));
    }
    lines
}

/// Returns the record's progress, its timeline as a table, its look-ups and its stored values.
pub fn detail_lines(world: &ConsoleData, id: &RecordId, width: usize, now: Now) -> Vec<Line> {
    let parts = [
        facts::progress_and_id_lines(world, id, width, now),
        story::timeline_lines(world, id),
        story::provider_lookup_lines(world, id, now),
        vec![Line::new(StyleRole::Heading, " FACTS")],
    ];
    [
        parts.join(&Line::empty()),
        facts::record_field_lines(world, id, now),
    ]
    .concat()
}
