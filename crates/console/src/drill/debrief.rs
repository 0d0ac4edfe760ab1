//! The debrief of a drill: its lessons, what the learner did and left undone, and the result.

use super::{Drill, OpenEscalation};
use crate::data::ConsoleData;
use crate::data::lesson::IncidentDetectionRule;
use crate::msg::ReportStatus;
use document::{Document, Text, Tone};
use guard::action::{LoggedAction, action_label};
use monitor::incident::{LineKey, Purchases, Queue};
use payments::next_step::NextStep;
use payments::time::{Instant, Now};

/// Builds the debrief of a drill, or returns `None` if there is no lesson. `deletes` is how often somebody tried to
/// delete a record, and `truth` is what the provider really has.
///
/// The result comes last, because a terminal shows the end of a long text.
pub fn debrief_page(
    drill: &Drill,
    data: &ConsoleData,
    deletes: u32,
    truth: &[String],
    now: Now,
) -> Option<Document> {
    let lesson = data.setup.practice.lesson.as_ref()?;
    let mut page = Document::new(format!("Debrief: {}", lesson.name));
    page.add_paragraph(&lesson.sentence);
    page.add_list("What you could see", &lesson.must_see);
    page.add_list("What should be done", &lesson.should_do);
    page.add_list("What must not be done", &lesson.must_not);
    let rules: Vec<String> = (lesson.caught_by.iter())
        .map(|caught| describe_rule_detecting_incident(data, caught))
        .collect();
    page.add_list("Rules that guard against it", &rules);
    page.add_list("What really happened at the provider", truth);

    let mut done = items_or_placeholder(action_lines(drill, data), "nothing");
    if deletes > 0 {
        done.push(format!(
            "You tried to delete a record (attempts: {deletes}). This console refuses, but after a \
             real deletion the next retry would charge again."
        ));
    }
    page.add_list("What you did", &done);
    page.add_list(
        "Left undone",
        &items_or_placeholder(undone_lines(data), "nothing"),
    );
    page.add_section("Result");
    page.add_paragraph(result(drill, data));
    let took = drill.visible.map_or_else(
        || "No alarm was raised.".to_owned(),
        |_| format!("Time since the first alarm: {}.", drill.timer_text(now)),
    );
    let (operator, at) = (
        &data.setup.context.operator,
        now.0.format("%Y-%m-%d %H:%MZ"),
    );
    page.add_paragraph(format!("By {operator}, {at}. {took}"));
    Some(page)
}

fn result(drill: &Drill, data: &ConsoleData) -> Text {
    if drill.is_closed(data) {
        return Text::strong(Tone::Good, "Passed.") + Text::from(" The report said: Closed.");
    }
    let why = match (data.report, OpenEscalation::of(data)) {
        (Some((ReportStatus::Closed, _)), Some(_)) => {
            "The report said Closed, because no payment is wrong, but the fault is still there."
        }
        (Some((ReportStatus::Closed, _)), None) => {
            "The report said Closed, but it was written before the incident had ended."
        }
        (Some((ReportStatus::Open, _)), _) => "The report said: NOT CLOSED.",
        (None, _) => "No report was written.",
    };
    Text::strong(Tone::Caution, "Not finished.") + Text::from(format!(" {why}"))
}

fn undone_lines(data: &ConsoleData) -> Option<Vec<String>> {
    data.snapshot()?;
    let mut lines: Vec<String> = data.checklist().lines.iter().map(checklist_line).collect();
    lines.extend(OpenEscalation::of(data).map(|open| match open {
        OpenEscalation::NotMade(escalation) => format!("escalate the fault to {}", escalation.team),
        OpenEscalation::BeingMended(escalation) => {
            format!("wait until {} has mended the fault", escalation.team)
        }
    }));
    Some(lines)
}

fn items_or_placeholder(items: Option<Vec<String>>, nothing: &str) -> Vec<String> {
    match items {
        None => vec!["NOT KNOWN: it could not be read".to_owned()],
        Some(items) if items.is_empty() => vec![nothing.to_owned()],
        Some(items) => items,
    }
}

/// Lists the completed work and the changes that did not succeed, oldest first. The work is taken from its sums,
/// because a snapshot has only the newest entries of the audit log.
fn action_lines(drill: &Drill, data: &ConsoleData) -> Option<Vec<String>> {
    let snapshot = data.snapshot()?;
    let log = snapshot.log.value()?;
    let work = snapshot.details.work.of_last_day(snapshot.db_now);
    let mut lines: Vec<(Instant, String)> = work
        .filter_map(|work| Some((work.last_at, work.describe()?)))
        .collect();
    for entry in log {
        let has_outcome = log.iter().any(|other| other.intent == Some(entry.id));
        let result = entry.result.as_deref().unwrap_or("NOT KNOWN");
        let is_change = !matches!(
            LoggedAction::parse(&entry.action),
            LoggedAction::LookUp | LoggedAction::Other
        );
        if is_change && !has_outcome && result != "done" {
            let action = action_label(&entry.action);
            lines.push((entry.at, format!("{action}: {result}")));
        }
    }
    lines.sort();
    let line = |(at, what)| format!("at {}, {what}", drill.timer_text_at(at));
    Some(lines.into_iter().map(line).collect())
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
