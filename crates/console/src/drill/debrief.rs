//! The debrief of a drill: the logged actions, the unfinished records and the lessons.

use super::{Drill, stuck_records};
use crate::world::ConsoleData;
use crate::world::lesson::IncidentDetectionRule;
use guard::action::recovery_step_title;
use guard::log::LogEntry;
use payments::record::Record;
use payments::text::page::ExportDocument;
use payments::time::Now;

/// Builds the debrief page of a drill, or returns `None` if there is no lesson. `deletes` is how often somebody tried
/// to delete a record.
pub fn debrief_page(
    drill: &Drill,
    world: &ConsoleData,
    deletes: u32,
    now: Now,
) -> Option<ExportDocument> {
    let lesson = world.setup.practice.lesson.as_ref()?;
    let mut page = ExportDocument::new(format!("Debrief: {}", lesson.name));
    page.add_paragraph(&lesson.sentence);
    let (operator, at) = (
        &world.setup.context.operator,
        now.0.format("%Y-%m-%d %H:%MZ"),
    );
    let took = drill.visible.map_or_else(
        || "No alarm was raised.".to_owned(),
        |_| format!("Time since the first alarm: {}.", drill.timer_text(now)),
    );
    page.add_paragraph(format!("By {operator}, {at}. {took}"));
    let log = world.snapshot().and_then(|snapshot| snapshot.log.value());
    page.add_list(
        "The audit log",
        &items_or_placeholder(
            log.map(|log| logged_action_lines(drill, log)),
            "nothing was done",
        ),
    );
    let left = stuck_records(world).map(|left| {
        left.iter()
            .map(|record| describe_unfinished_record(world, record, now))
            .collect()
    });
    page.add_list(
        "Left undone",
        &items_or_placeholder(left, "nothing is stuck"),
    );
    let rules = lesson
        .caught_by
        .iter()
        .map(|caught| describe_rule_detecting_incident(world, caught))
        .collect();
    page.add_list(
        "What would have caught it",
        &items_or_placeholder(
            Some(rules),
            "no rule detects this incident, but the counts on the Overview show it",
        ),
    );
    page.add_list("What you could see", &lesson.must_see);
    page.add_list("What should be done", &lesson.should_do);
    let reached = format!(
        "try to delete a record (attempts: {deletes}); this console refuses, but after a \
         real deletion the next retry would charge again"
    );
    page.add_list(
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

fn items_or_placeholder(items: Option<Vec<String>>, nothing: &str) -> Vec<String> {
    match items {
        None => vec!["NOT KNOWN: it could not be read".to_owned()],
        Some(items) if items.is_empty() => vec![nothing.to_owned()],
        Some(items) => items,
    }
}

/// Lists the actions in the audit log, oldest first. The entry for an action's start is listed only if no outcome was
/// logged.
fn logged_action_lines(drill: &Drill, log: &[LogEntry]) -> Vec<String> {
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
            drill.timer_text_at(entry.at),
            entry.action.replace('_', " ")
        )
    };
    ends.map(line).collect()
}

fn describe_unfinished_record(world: &ConsoleData, record: &Record, now: Now) -> String {
    let money = record
        .money
        .as_ref()
        .map_or_else(|| "amount NOT KNOWN".to_owned(), ToString::to_string);
    let next = world
        .next_recovery_step(&record.id, now)
        .map_or("look up first", |step| recovery_step_title(&step));
    format!("{} {money}; next: {next}", record.id)
}

fn describe_rule_detecting_incident(world: &ConsoleData, caught: &IncidentDetectionRule) -> String {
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
