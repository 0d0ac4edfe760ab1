//! Marks in the record lists: setting and clearing them, their sign, and their summary line.

use super::{RecordsScreenState, matches};
use crate::notice::Notice;
use crate::out::MarkChange;
use crate::ui::{Line, Role};
use crate::world::World;
use crate::world::marks::{MOST_MARKS, MarkState, Toggled};
use payments::ids::RecordId;
use payments::time::Now;

/// Marks a record at the version on screen, unmarks it, or clears all marks.
pub fn change(world: &mut World, change: MarkChange, now: Now) -> Option<Notice> {
    let id = match change {
        MarkChange::Toggle(id) => id,
        MarkChange::Remove(ids) => {
            for id in &ids {
                world.marks.remove(id);
            }
            return None;
        }
        MarkChange::Clear => {
            return Some(match world.marks.clear() {
                0 => Notice::info("Nothing is marked. Press Space to mark a record.", now),
                count => Notice::info(format!("{count} unmarked. Nothing is marked now."), now),
            });
        }
    };
    let Some(record) = world.latest_poll.record(&id).cloned() else {
        return Some(Notice::caution(
            "This record is no longer listed, so it cannot be marked.",
            now,
        ));
    };
    match world.marks.toggle(&record) {
        Toggled::Marked | Toggled::Unmarked => None,
        Toggled::UnmarkedChanged => Some(Notice::info(
            "Unmarked. The record changed after you marked it. Press Space to mark its \
             current version.",
            now,
        )),
        Toggled::Full => {
            let text = format!(
                "You can mark at most {MOST_MARKS} records. Press a to act on them, or U to clear \
                 the marks."
            );
            Some(Notice::caution(text, now))
        }
    }
}

/// Returns `*` for a marked record, `~` if it changed since it was marked, and nothing otherwise.
pub fn sign(world: &World, id: &RecordId) -> &'static str {
    match world
        .marks
        .get(id)
        .map(|mark| mark.standing(&world.latest_poll))
    {
        None => "",
        Some(MarkState::Same) => "*",
        Some(MarkState::Changed | MarkState::Gone | MarkState::NotKnown) => "~",
    }
}

/// Summarises the marks, including changed and hidden ones. Returns `None` if nothing is marked.
pub fn line(world: &World, state: &RecordsScreenState) -> Option<Line> {
    if world.marks.is_empty() {
        return None;
    }
    let mut line = Line::new(Role::Dim, " Marked: ").and(Role::Heading, world.marks.summary());
    let here = state.records(world);
    let row = |id: &RecordId| here.iter().find(|record| record.id == *id);
    let hidden =
        |id: &RecordId| row(id).is_some_and(|record| !matches(world, record, &state.filter));
    let hidden = world
        .marks
        .iter()
        .filter(|mark| hidden(&mark.target.id))
        .count();
    let read = world
        .snapshot()
        .is_some_and(|snapshot| state.answer(snapshot).value().is_some());
    let elsewhere =
        |id: &RecordId| read && row(id).is_none() && world.latest_poll.record(id).is_some();
    let elsewhere = world
        .marks
        .iter()
        .filter(|mark| elsewhere(&mark.target.id))
        .count();
    for part in world.marks.changes(&world.latest_poll) {
        line.push(Role::Caution, format!("   {part}"));
    }
    if hidden > 0 {
        line.push(Role::Caution, format!("   {hidden} hidden by the filter"));
    }
    if elsewhere > 0 {
        line.push(Role::Caution, format!("   {elsewhere} not on this list"));
    }
    Some(line)
}
