//! Folds the audit log into rows: one for each plan, one for each run of lookups, and one for each other action.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::entries::{log_entry_screen_cells, result_level};
use super::history::History;
use crate::data::ConsoleData;
use crate::ui::Span;
use guard::action::LoggedAction;
use guard::log::LogEntry;
use guard::saved_plan::PlanId;
use payments::ids::{LogId, RecordId};
use payments::time::{Seconds, age};

/// A longer pause between two lookups of one person begins a new row.
const LONGEST_PAUSE_IN_RUN: Seconds = Seconds(60);

#[derive(Debug, Clone)]
pub struct Group {
    /// The entries, oldest first. An intent is left out once it has its outcome.
    pub entries: Vec<LogId>,
    /// The newest entry of the furthest stage, which stands for the row.
    pub lead: LogId,
    /// The payment, if all entries are about the same one.
    pub target: Option<RecordId>,
    pub cells: Vec<Span>,
}

#[derive(Debug, PartialEq, Eq, Hash)]
enum Bond<'e> {
    Plan(String),
    Lookups(&'e str),
}

/// Returns the rows, each under the id of its first entry.
pub fn fold(
    data: &ConsoleData,
    history: &History,
    is_wanted: impl Fn(&LogEntry) -> bool,
) -> BTreeMap<LogId, Group> {
    let answered: HashSet<LogId> = history.entries().filter_map(|entry| entry.intent).collect();
    let mut plan_of_step = HashMap::new();
    let mut open: HashMap<Bond<'_>, LogId> = HashMap::new();
    let mut rows: BTreeMap<LogId, Vec<&LogEntry>> = BTreeMap::new();
    for entry in history
        .entries()
        .filter(|entry| !answered.contains(&entry.id))
    {
        let bond = bond_of(entry, &mut plan_of_step);
        if !is_wanted(entry) {
            continue;
        }
        let mut first = entry.id;
        if let Some(bond) = bond {
            let is_run = matches!(bond, Bond::Lookups(_));
            let row = open.entry(bond).or_insert(entry.id);
            let last = rows.get(row).and_then(|entries| entries.last());
            if is_run && last.is_some_and(|last| age(last.at, entry.at) > LONGEST_PAUSE_IN_RUN) {
                *row = entry.id;
            }
            first = *row;
        }
        rows.entry(first).or_default().push(entry);
    }
    rows.into_iter()
        .filter_map(|(first, entries)| Some((first, Group::new(data, &entries)?)))
        .collect()
}

/// Returns what ties an entry to others. An approver's entry names only its step, whose plan an earlier entry has named.
fn bond_of<'e>(
    entry: &'e LogEntry,
    plan_of_step: &mut HashMap<&'e str, String>,
) -> Option<Bond<'e>> {
    if let Some(plan) = entry.reason.as_deref().and_then(PlanId::parse_from_reason) {
        plan_of_step.extend(
            entry
                .plan_hash
                .as_deref()
                .map(|step| (step, plan.to_string())),
        );
        return Some(Bond::Plan(plan.to_string()));
    }
    if LoggedAction::parse(&entry.action) == LoggedAction::LookUp {
        return Some(Bond::Lookups(
            entry
                .operator
                .as_ref()
                .map_or(&entry.session_user, |name| name.as_str()),
        ));
    }
    plan_of_step
        .get(entry.plan_hash.as_deref()?)
        .cloned()
        .map(Bond::Plan)
}

/// Ranks what a plan logs: its lookups, its requests and their answers, and its changes.
fn stage(entry: &LogEntry) -> u8 {
    match LoggedAction::parse(&entry.action) {
        LoggedAction::LookUp => 0,
        LoggedAction::Resume(_) => 2,
        LoggedAction::Escalate | LoggedAction::Acknowledge | LoggedAction::Other => 1,
    }
}

impl Group {
    pub fn new(data: &ConsoleData, entries: &[&LogEntry]) -> Option<Self> {
        let lead = *entries.iter().max_by_key(|entry| stage(entry))?;
        let is_resume = matches!(LoggedAction::parse(&lead.action), LoggedAction::Resume(_));
        let mut steps = entries.to_vec();
        steps.retain(|entry| {
            entry.action == lead.action || (is_resume && stage(entry) == stage(lead))
        });
        if LoggedAction::parse(&lead.action) == LoggedAction::LookUp {
            // A payment that was asked about twice counts once, with its newest result.
            let mut seen = HashSet::new();
            steps.reverse();
            steps.retain(|entry| seen.insert(&entry.target));
        }
        let targets: HashSet<_> = entries.iter().map(|entry| &entry.target).collect();
        let mut cells = log_entry_screen_cells(data, lead);
        cells.level = entries.iter().map(|entry| result_level(entry)).max()?;
        if targets.len() > 1 {
            cells.target = format!("{} payments", targets.len());
        }
        if steps.len() > 1 {
            cells.result = count_results(&steps);
        }
        if steps.iter().any(|step| step.action != lead.action) {
            "resume".clone_into(&mut cells.action);
        }
        Some(Self {
            entries: entries.iter().map(|entry| entry.id).collect(),
            lead: lead.id,
            target: if targets.len() == 1 {
                lead.target.clone()
            } else {
                None
            },
            cells: cells.into_spans(),
        })
    }
}

/// Counts the results, the rarest first, so that a narrow column does not hide an exception.
fn count_results(steps: &[&LogEntry]) -> String {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for step in steps {
        *counts
            .entry(step.result.as_deref().unwrap_or("started"))
            .or_default() += 1;
    }
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|(_, count)| *count);
    let parts: Vec<String> = counts
        .iter()
        .map(|(result, count)| format!("{count} {result}"))
        .collect();
    parts.join(", ")
}
