//! The debrief of a drill: the logged actions, the unfinished records and the lessons.

use super::{Drill, stuck};
use crate::world::World;
use crate::world::lesson::Caught;
use guard::action::resume_title;
use guard::log::LogEntry;
use payments::record::Record;
use payments::text::page::Page;
use payments::time::Now;

/// Returns `None` without a lesson. `deletes` is how often somebody tried to delete.
pub fn page(drill: &Drill, world: &World, deletes: u32, now: Now) -> Option<Page> {
    let lesson = world.setup.practice.lesson.as_ref()?;
    let mut page = Page::new(format!("Debrief: {}", lesson.name));
    page.text(&lesson.sentence);
    let (operator, at) = (
        &world.setup.context.operator,
        now.0.format("%Y-%m-%d %H:%MZ"),
    );
    let took = drill.visible.map_or_else(
        || "No alarm was raised.".to_owned(),
        |_| format!("Time since the first alarm: {}.", drill.clock(now)),
    );
    page.text(format!("By {operator}, {at}. {took}"));
    let log = world.snapshot().and_then(|snapshot| snapshot.log.value());
    page.list(
        "The audit log",
        &or(log.map(|log| done(drill, log)), "nothing was done"),
    );
    let left = stuck(world).map(|left| {
        left.iter()
            .map(|record| left_undone(world, record, now))
            .collect()
    });
    page.list("Left undone", &or(left, "nothing is stuck"));
    let rules = lesson
        .caught_by
        .iter()
        .map(|caught| rule(world, caught))
        .collect();
    page.list(
        "What would have caught it",
        &or(
            Some(rules),
            "no rule detects this incident, but the counts on the Overview show it",
        ),
    );
    page.list("What you could see", &lesson.must_see);
    page.list("What should be done", &lesson.should_do);
    let reached = format!(
        "try to delete a record (attempts: {deletes}); this console refuses, but after a \
         real deletion the next retry would charge again"
    );
    page.list(
        "What must not be done",
        &lesson
            .must_not
            .iter()
            .cloned()
            .chain((deletes > 0).then_some(reached))
            .collect::<Vec<_>>(),
    );
    Some(page)
}

fn or(items: Option<Vec<String>>, nothing: &str) -> Vec<String> {
    match items {
        None => vec!["NOT KNOWN: it could not be read".to_owned()],
        Some(items) if items.is_empty() => vec![nothing.to_owned()],
        Some(items) => items,
    }
}

/// Lists the logged actions, oldest first. An intent is listed only if it has no outcome.
fn done(drill: &Drill, log: &[LogEntry]) -> Vec<String> {
    let ends = log
        .iter()
        .rev()
        .filter(|entry| !log.iter().any(|other| other.intent == Some(entry.id)));
    let line = |entry: &LogEntry| {
        let target = entry
            .target
            .as_ref()
            .map_or_else(String::new, |id| format!(" of {id}"));
        let result = entry.result.as_deref().unwrap_or("NOT KNOWN");
        format!(
            "{} {}{target}: {result}",
            drill.time_of(entry.at),
            entry.action.replace('_', " ")
        )
    };
    ends.map(line).collect()
}

fn left_undone(world: &World, record: &Record, now: Now) -> String {
    let money = record
        .money
        .as_ref()
        .map_or_else(|| "amount NOT KNOWN".to_owned(), ToString::to_string);
    let next = world
        .step(&record.id, now)
        .map_or("look up first", |step| resume_title(&step));
    format!("{} {money}; next: {next}", record.id)
}

fn rule(world: &World, caught: &Caught) -> String {
    let report = world.snapshot().and_then(|snapshot| {
        snapshot
            .rules
            .iter()
            .find(|report| report.rule.id == caught.rule)
    });
    format!(
        "{}: {} {}",
        caught.rule,
        report.map_or("(not checked here)", |report| &report.rule.sentence),
        caught.when
    )
}
