//! The result of `unstuck findings` for one database: the purchases by state, their cause and the next commands.

use std::collections::HashMap;

use super::ReconciledDatabase;
use document::{Count, Document, Text, Tone};
use guard::acknowledgement::FindingToAcknowledge;
use monitor::cause;
use monitor::incident::{Incident, Purchases, Subject, describe_attention};
use monitor::snapshot::Snapshot;
use payments::balance::PaymentState;
use payments::ids::{OrderId, RecordId};
use payments::record::Record;
use payments::time::{age, format_duration, format_hh_mm_dated_unless_today};

/// The examples of a state end once they take this many columns.
const EXAMPLES_WIDTH: usize = 12;

const CHARGED_TWICE: Subject = Subject::Payment(PaymentState::ChargedTwice);

/// `orders` has the order number of each open finding. `flags` are what a next command needs to reach this database.
pub fn build(
    database: &ReconciledDatabase,
    orders: &[Option<OrderId>],
    stuck: &[Record],
    flags: &str,
) -> Document {
    let snapshot = &database.snapshot;
    let incident = Incident::unasked(snapshot, stuck);
    let mut page = Document::new(verdict(database, &incident));
    add_states(&mut page, database, &incident, orders);
    add_stuck_without_finding(&mut page, &incident, flags);
    page.details(|page| add_each_finding(page, database, orders));
    for summary in &snapshot.live {
        if let Some(sentence) = summary.summary_sentence(snapshot.db_now) {
            let tone = if summary.not_covered.is_empty() {
                Tone::Faint
            } else {
                Tone::Plain
            };
            page.add_paragraph(Text::toned(tone, format!("{sentence}.")));
        }
    }
    if let Some(sentence) = incident.sentence() {
        page.details(|page| page.add_paragraph(format!("{sentence}.")));
    }
    if !database.has_findings() {
        return page;
    }
    if let Some(why) = database.why_findings_may_be_incomplete() {
        let doubt = format!("There may be more findings: {why}");
        page.add_paragraph(Text::toned(Tone::Unknown, doubt));
    }
    let found = stuck
        .iter()
        .zip(&incident.entries)
        .filter(|(_, entry)| entry.has_finding);
    let found: Vec<&Record> = found.map(|(record, _)| record).collect();
    if let Some(cause) = main_cause(database, &found) {
        page.add_labelled_value("Cause", cause);
    }
    for (nth, command) in next_commands(&incident, snapshot).into_iter().enumerate() {
        let name = if nth == 0 { "Next" } else { "" };
        page.add_labelled_value(name, Text::command(format!("unstuck {command}{flags}")));
    }
    page.add_verbose_hint("to list each finding");
    page
}

fn add_each_finding(
    page: &mut Document,
    database: &ReconciledDatabase,
    orders: &[Option<OrderId>],
) {
    for (finding, order) in database.snapshot.open_findings().zip(orders) {
        let mut sentences = vec![FindingToAcknowledge::from(finding).description];
        let order = order.as_ref().or(finding.order.as_ref());
        sentences.extend(order.map(|order| format!("Order {order}")));
        let rule = Text::strong(Tone::Plain, finding.kind.rule_id()) + " ";
        page.add_item(rule, sentences.join(". ") + ".");
        if let Some(link) = &finding.dashboard {
            page.add_item("   ", Text::faint(link));
        }
    }
    for mismatch in database.snapshot.breaks_without_finding() {
        page.add_paragraph(FindingToAcknowledge::from(mismatch).description);
    }
}

/// A payment without a charge has no finding, and still needs attention while it is stuck.
fn add_stuck_without_finding(page: &mut Document, incident: &Incident, flags: &str) {
    let stuck = incident.entries.iter().filter(|entry| !entry.has_finding);
    for total in Purchases::by_state(stuck).into_values() {
        page.add_count(Count {
            count: total.count,
            label: "stuck, without a finding".into(),
            money: total.money.to_string(),
            hint: Text::command(format!("unstuck resume --all{flags}")),
        });
    }
}

fn verdict(database: &ReconciledDatabase, incident: &Incident) -> Text {
    let headline = describe_attention(incident.needing_attention());
    let snapshot = &database.snapshot;
    let times = || snapshot.open_findings().map(|finding| finding.at);
    let Some((first, last)) = times().min().zip(times().max()) else {
        return if database.has_findings() {
            Text::verdict(
                Tone::Caution,
                "The settlement reports differ from our database",
            )
        } else if incident.needing_attention() > 0 {
            Text::verdict(Tone::Caution, &headline)
        } else if database.why_findings_may_be_incomplete().is_some() {
            Text::verdict(Tone::Unknown, "No findings so far, but there may be some")
        } else {
            Text::verdict(Tone::Good, "No findings")
        };
    };
    let tone = if incident.has_state(PaymentState::is_charged) {
        Tone::Critical
    } else {
        Tone::Caution
    };
    Text::verdict(tone, &headline)
        + Text::faint(format!(
            "  since {}, none new for {}",
            format_hh_mm_dated_unless_today(first, snapshot.db_now),
            format_duration(age(last, snapshot.db_now))
        ))
}

fn add_states(
    page: &mut Document,
    database: &ReconciledDatabase,
    incident: &Incident,
    orders: &[Option<OrderId>],
) {
    let mut names: HashMap<RecordId, &str> = HashMap::new();
    for (finding, order) in database.snapshot.open_findings().zip(orders) {
        let name = order
            .as_ref()
            .map_or(finding.charge.as_str(), OrderId::as_str);
        names.insert(finding.operation(), name);
    }
    for (subject, total) in incident.findings_by_state() {
        let named = total.ids.iter().filter_map(|id| names.get(id));
        let tone = if subject.is_charged() {
            Tone::Critical
        } else {
            Tone::Plain
        };
        page.add_count(Count {
            count: total.count,
            label: Text::toned(tone, subject.label()),
            money: total.money.to_string(),
            hint: Text::faint(examples(named.copied())),
        });
    }
    let mismatches = database.snapshot.breaks_without_finding();
    if !mismatches.is_empty() {
        page.add_count(Count {
            count: mismatches.len(),
            label: "in settlement reports".into(),
            ..Count::default()
        });
    }
}

fn examples<'n>(names: impl Iterator<Item = &'n str>) -> String {
    let mut shown: Vec<&str> = Vec::new();
    for name in names {
        if shown.concat().len() >= EXAMPLES_WIDTH {
            shown.push("…");
            break;
        }
        shown.push(name);
    }
    shown.join(", ")
}

/// Returns the first cause of these payments.
fn main_cause(database: &ReconciledDatabase, stuck: &[&Record]) -> Option<String> {
    let causes = cause::group_records_by_cause(&database.snapshot, stuck);
    match causes.as_slice() {
        [] => None,
        [only] => Some(format!("{}.", only.description)),
        [first, ..] => Some(format!(
            "{} of them: {}.",
            first.count_label(),
            first.description
        )),
    }
}

fn next_commands(incident: &Incident, snapshot: &Snapshot) -> Vec<&'static str> {
    const REFUNDS: &str = "findings --refunds refunds.csv";
    // Only the tickets behind the sheet tell which lines of an export are double charges.
    let mut commands = Vec::from_iter((!snapshot.exported.is_empty()).then_some(REFUNDS));
    for subject in incident.findings_by_state().into_keys() {
        let command = match subject {
            CHARGED_TWICE => REFUNDS,
            Subject::Payment(_) => "resume --all",
            Subject::Finding(_) | Subject::Finished | Subject::Unasked | Subject::Unlisted => {
                "triage ORDER --lookup"
            }
        };
        if !commands.contains(&command) {
            commands.push(command);
        }
    }
    commands
}
