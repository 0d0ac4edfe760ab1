//! Marks in the record lists: setting and clearing them, their sign, and their summary line.

use super::{RecordsScreenState, record_matches_filter};
use crate::data::ConsoleData;
use crate::data::marks::{MAX_MARKED_RECORDS, MarkToggleResult, MarkedRecordState};
use crate::notice::Notice;
use crate::requests::RecordSelectionChange;
use crate::ui::{Line, StyleRole};
use payments::ids::RecordId;
use payments::time::Now;

/// Marks a record at the version on screen, unmarks it, or clears all marks.
pub(crate) fn mark_or_unmark_records(
    data: &mut ConsoleData,
    change: RecordSelectionChange,
    now: Now,
) -> Option<Notice> {
    let id = match change {
        RecordSelectionChange::Toggle(id) => id,
        RecordSelectionChange::Remove(ids) => {
            for id in &ids {
                data.marks.remove(id);
            }
            return None;
        }
        RecordSelectionChange::Clear => {
            return Some(match data.marks.clear() {
                0 => Notice::info("Nothing is marked. Press Space to mark a record.", now),
                count => Notice::info(format!("{count} unmarked. Nothing is marked now."), now),
            });
        }
    };
    let Some(record) = data.latest_poll.find_listed_record(&id).cloned() else {
        return Some(Notice::caution(
            "This record is no longer listed, so it cannot be marked.",
            now,
        ));
    };
    match data.marks.toggle(&record) {
        MarkToggleResult::Marked | MarkToggleResult::Unmarked => None,
        MarkToggleResult::UnmarkedChanged => Some(Notice::info(
            "Unmarked. The record changed after you marked it. Press Space to mark its \
             current version.",
            now,
        )),
        MarkToggleResult::Full => {
            let text = format!(
                "You can mark at most {MAX_MARKED_RECORDS} records. Press a to act on them, or U to clear \
                 the marks."
            );
            Some(Notice::caution(text, now))
        }
    }
}

/// Returns `*` for a marked record, `~` if it changed since it was marked, and nothing otherwise.
pub fn marked_record_symbol(data: &ConsoleData, id: &RecordId) -> &'static str {
    match data
        .marks
        .get(id)
        .map(|mark| mark.state_in_latest_poll(&data.latest_poll))
    {
        None => "",
        Some(MarkedRecordState::Same) => "*",
        Some(
            MarkedRecordState::Changed | MarkedRecordState::Gone | MarkedRecordState::NotKnown,
        ) => "~",
    }
}

/// Summarises the records that the operator has marked, including changed and hidden ones. Returns `None` if nothing is
/// marked.
pub fn marked_records_summary_line(data: &ConsoleData, state: &RecordsScreenState) -> Option<Line> {
    if data.marks.is_empty() {
        return None;
    }
    let mut line = Line::new(StyleRole::Dim, " Marked: ")
        .append_styled(StyleRole::Heading, data.marks.count_and_total_label());
    let here = data.listed_records(state.which);
    let row = |id: &RecordId| here.iter().find(|record| record.id == *id);
    let hidden = |id: &RecordId| {
        row(id).is_some_and(|record| !record_matches_filter(data, record, &state.filter))
    };
    let hidden = data
        .marks
        .iter()
        .filter(|mark| hidden(&mark.target.id))
        .count();
    let read = data
        .snapshot()
        .is_some_and(|snapshot| data.polled_list(state.which, snapshot).value().is_some());
    let elsewhere = |id: &RecordId| {
        read && row(id).is_none() && data.latest_poll.find_listed_record(id).is_some()
    };
    let elsewhere = data
        .marks
        .iter()
        .filter(|mark| elsewhere(&mark.target.id))
        .count();
    for part in data.marks.describe_changed_records(&data.latest_poll) {
        line.push(StyleRole::Caution, format!("   {part}"));
    }
    if hidden > 0 {
        line.push(
            StyleRole::Caution,
            format!("   {hidden} hidden by the filter"),
        );
    }
    if elsewhere > 0 {
        line.push(
            StyleRole::Caution,
            format!("   {elsewhere} not on this list"),
        );
    }
    Some(line)
}
