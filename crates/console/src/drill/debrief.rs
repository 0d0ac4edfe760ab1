//! The debrief of a drill: what the report said, the logged actions, the checklist and the lessons.

use super::Drill;
use crate::data::ConsoleData;
use crate::data::lesson::IncidentDetectionRule;
use crate::msg::ReportStatus;
use document::Document;
use guard::action::action_label;
use guard::log::LogEntry;
use monitor::incident::{LineKey, Purchases, Queue};
use payments::next_step::NextStep;
use payments::time::Now;

/// Builds the debrief page of a drill, or returns `None` if there is no lesson. `deletes` is how often somebody tried
/// to delete a record.
pub fn debrief_page(drill: &Drill, data: &ConsoleData, deletes: u32, now: Now) -> Option<Document> {
    let lesson = data.setup.practice.lesson.as_ref()?;
    let mut page = Document::new(format!("Debrief: {}", lesson.name));
    page.add_paragraph(&lesson.sentence);
    let (operator, at) = (
        &data.setup.context.operator,
        now.0.format("%Y-%m-%d %H:%MZ"),
    );
    let took = drill.visible.map_or_else(
        || "No alarm was raised.".to_owned(),
        |_| format!("Time since the first alarm: {}.", drill.timer_text(now)),
    );
    page.add_paragraph(format!("By {operator}, {at}. {took}"));
    page.add_paragraph(match data.report {
        Some((ReportStatus::Closed, _)) if drill.is_closed(data) => "The report said: Closed.",
        Some((ReportStatus::Closed, _)) => {
            "The report said Closed, but it was written before the whole incident had shown."
        }
        Some((ReportStatus::Open, _)) => "The report said: NOT CLOSED.",
        Some((ReportStatus::Failed, _)) | None => "No report was written.",
    });
    let log = data.snapshot().and_then(|snapshot| snapshot.log.value());
    page.add_list(
        "The audit log",
        &items_or_placeholder(
            log.map(|log| logged_action_lines(drill, log)),
            "nothing was done",
        ),
    );
    let left = data.snapshot().map(|_| {
        let lines = data.checklist().lines;
        lines.iter().map(checklist_line).collect()
    });
    page.add_list("Left undone", &items_or_placeholder(left, "nothing"));
    let rules = lesson
        .caught_by
        .iter()
        .map(|caught| describe_rule_detecting_incident(data, caught))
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
/// logged. The entries of the demo's set-up are left out.
fn logged_action_lines(drill: &Drill, log: &[LogEntry]) -> Vec<String> {
    let ends = log
        .iter()
        .rev()
        .filter(|entry| !entry.action.starts_with("set_"))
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
            action_label(&entry.action).replace('_', " ")
        )
    };
    ends.map(line).collect()
}

fn checklist_line((key, all): (&LineKey, &Purchases)) -> String {
    let next = match key.step {
        _ if key.queue == Queue::Escalated => "wait for the colleague to whom it is escalated",
        NextStep::Refund => "refund the extra charge",
        NextStep::Escalate => "open and decide",
        NextStep::LookUp => "ask the provider",
        NextStep::Resume(_)
        | NextStep::Correct(_)
        | NextStep::State
        | NextStep::Wait
        | NextStep::Nothing => key.step.label(),
    };
    let money = if all.money.is_empty() {
        String::new()
    } else {
        format!(", {}", all.money)
    };
    format!("{} {}{money}; next: {next}", all.count, key.subject.label())
}

fn describe_rule_detecting_incident(data: &ConsoleData, caught: &IncidentDetectionRule) -> String {
    let report = data.snapshot().and_then(|snapshot| {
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
