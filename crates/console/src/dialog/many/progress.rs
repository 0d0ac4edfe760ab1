//! The progress page and the result page of a run over several records.

use super::{Entry, Many};
use crate::decision;
use crate::dialog::steps::{Finished, Phase, Steps, Wish};
use crate::texts::CANARY_DONE;
use crate::ui::{Line, Role};
use crate::world::World;
use guard::log::Outcome;
use guard::plan::{BulkRequest, Progress};
use guard::plan_line::ReadBack;
use payments::evidence::LookupOutcome;
use payments::money::Totals;
use payments::time::{Now, until, words};
use std::collections::BTreeMap;

/// The number of completed records that stay visible above the current one.
const BEHIND: usize = 4;

/// Returns the page that is shown during the run.
pub fn running(world: &World, bulk: &Many, steps: &Steps, now: Now) -> Vec<Line> {
    let all = bulk.entries.len();
    let ended = bulk
        .entries
        .iter()
        .filter(|entry| entry.end.is_some())
        .count();
    let waits = bulk
        .armed
        .as_ref()
        .is_some_and(|armed| armed.progress() == Progress::Canary);
    let mut lines = vec![match steps.phase {
        Phase::Acting => Line::new(Role::Write, " SENT ").then(format!(
            "  {} of {all}: waiting for the database to respond, then verifying.",
            ended.saturating_add(1)
        )),
        Phase::Checking => Line::plain(format!(
            "{} of {all}: rereading the record before anything is sent.",
            ended.saturating_add(1)
        )),
        _ if waits => {
            let rules = world.snapshot().map_or(&[][..], |s| &s.rules);
            let unread = bulk.armed.as_ref().map_or(0, |armed| armed.unread(rules));
            Line::new(Role::Info, format!(" i {CANARY_DONE} ")).then(format!(
                "The rules are checked again before the other records start; {unread} still \
                 to check."
            ))
        }
        _ => {
            let at = bulk.turn.unwrap_or(now.0);
            Line::plain(format!(
                "{ended} of {all} done. The next record starts in {}.",
                words(until(at, now.0))
            ))
        }
    }];
    lines.push(match steps.wish {
        Wish::GoOn => Line::new(
            Role::Dim,
            "Esc stops after the current record. A sent request cannot be cancelled.",
        ),
        Wish::Stop => Line::new(
            Role::Caution,
            " ! The run stops after this record. Press Esc again to leave without waiting.",
        ),
        Wish::Leave => Line::new(
            Role::Caution,
            " ! If you quit now, you will not see this record's result, but the audit log (tab \
         8) will have it. Nothing more is sent. Press Esc to stay or Q to quit.",
        ),
    });
    lines.push(Line::empty());
    let skip = ended.saturating_sub(BEHIND);
    if skip > 0 {
        lines.push(Line::new(
            Role::Dim,
            format!("   {skip} earlier records have ended. The result page lists them all."),
        ));
    }
    let sent = (steps.phase == Phase::Acting).then_some(ended);
    lines.extend(
        bulk.entries
            .iter()
            .enumerate()
            .skip(skip)
            .map(|(place, entry)| head(place, entry, bulk, sent)),
    );
    lines
}

/// Tests whether an entry belongs to a group.
type Belongs = fn(&Entry) -> bool;

/// Returns the page that is shown after the run.
pub fn result(world: &World, bulk: &Many) -> Vec<Line> {
    let all = bulk.entries.len();
    let done: Vec<&Entry> = bulk.entries.iter().filter(|entry| is_done(entry)).collect();
    let sum: Totals = done
        .iter()
        .filter_map(|entry| entry.money.clone())
        .collect();
    let sum = if done.is_empty() {
        String::new()
    } else {
        format!(", {sum}")
    };
    let mut lines = Vec::new();
    match bulk.progress().unwrap_or(Progress::Finished) {
        Progress::Stopped(why) => {
            lines.push(
                Line::new(
                    Role::Caution,
                    format!(" ! STOPPED. {} of {all} done{sum}. ", done.len()),
                )
                .then(why.why.clone()),
            );
            lines.push(Line::plain(format!("   {}", why.way_out)));
        }
        Progress::Finished | Progress::Next(_) | Progress::Sent | Progress::Canary => {
            lines.push(
                Line::new(
                    Role::Good,
                    format!("ok DONE  {} of {all}{sum}.", done.len()),
                )
                .then(match bulk.request {
                    BulkRequest::LookUp => " Nothing was charged and no state was changed.",
                    BulkRequest::Adopt => " Each change was verified.",
                }),
            );
        }
    }
    lines.extend(answers(&done));
    if bulk.request == BulkRequest::Adopt {
        lines.extend(left_to_service(world, &done));
    }
    let broken = match bulk.request {
        BulkRequest::LookUp => "NO RESPONSE, OR NOT SENT",
        BulkRequest::Adopt => "STOPPED AT",
    };
    // Groups that need attention come first.
    let groups: [(&str, Belongs); 3] = [
        (broken, |entry| !is_done(entry) && entry.end.is_some()),
        ("NOT STARTED: nothing was sent for these records", |entry| {
            entry.end.is_none()
        }),
        ("DONE", is_done),
    ];
    for (title, belongs) in groups {
        let rows: Vec<(usize, &Entry)> = bulk
            .entries
            .iter()
            .enumerate()
            .filter(|(_, entry)| belongs(entry))
            .collect();
        if rows.is_empty() {
            continue;
        }
        lines.push(Line::empty());
        lines.push(Line::new(Role::Heading, format!("{title}, {}", rows.len())));
        for (place, entry) in rows {
            lines.push(head(place, entry, bulk, None));
            lines.extend(detail(entry));
        }
    }
    if !bulk.left_out.is_empty() {
        lines.push(Line::empty());
        lines.push(Line::new(
            Role::Heading,
            format!("LEFT OUT OF THE PLAN, {}", bulk.left_out.len()),
        ));
        lines.extend(
            bulk.left_out
                .iter()
                .map(|left| Line::plain(format!("   {}  {}", left.id, left.why.why))),
        );
    }
    lines.push(Line::empty());
    lines.push(Line::new(Role::Dim, what_now(world, bulk)));
    lines
}

/// Says how many of the finished steps only stored a decision, which the service has yet to carry out.
fn left_to_service(world: &World, done: &[&Entry]) -> Vec<Line> {
    let waiting: Vec<&&Entry> = done
        .iter()
        .filter(|entry| decision::waiting(world, &entry.id).is_some())
        .collect();
    let Some(first) = waiting.first() else {
        return Vec::new();
    };
    let count = Line::new(
        Role::Info,
        format!(" i {} waiting for your service.", waiting.len()),
    )
    .then(" The decisions are stored; your tables are unchanged.");
    let facts = world.records.get(&first.id);
    let own_steps = facts
        .and_then(guard::record_facts::RecordFacts::awaited_instruction)
        .map(|_| {
            Line::plain(
                "   Each record shows what your application must do. To print all steps, \
                 run: unstuck resume --all",
            )
        });
    std::iter::once(count)
        .chain(own_steps)
        .chain(decision::advice_line(world, &first.id))
        .collect()
}

/// Returns one line for each look-up outcome, with the count and the total amount.
fn answers(done: &[&Entry]) -> impl Iterator<Item = Line> {
    let mut by_answer: BTreeMap<&str, Vec<&Entry>> = BTreeMap::new();
    for entry in done {
        if let Some(Ok(Finished {
            evidence: Some(evidence),
            ..
        })) = &entry.end
        {
            by_answer
                .entry(evidence.outcome.word())
                .or_default()
                .push(entry);
        }
    }
    by_answer.into_iter().map(|(word, entries)| {
        let sum: Totals = entries
            .iter()
            .filter_map(|entry| entry.money.clone())
            .collect();
        let money = if sum.is_empty() {
            "amounts are not stored".to_owned()
        } else {
            format!("payments of {sum}")
        };
        Line::new(Role::Heading, format!("{:>5} {word:<16} ", entries.len())).then(money)
    })
}

fn what_now(world: &World, bulk: &Many) -> String {
    match bulk.request {
        BulkRequest::LookUp => {
            "Press Enter to close. Tabs 2, 3 and 7 show each record's next step under NEXT."
                .to_owned()
        }
        BulkRequest::Adopt => {
            let band = world.setup.context.environment.kind.band();
            format!("{band}: writing is off again. The finished records are no longer marked.")
        }
    }
}

fn is_done(entry: &Entry) -> bool {
    match &entry.end {
        Some(Ok(finished)) => {
            let answered = finished
                .evidence
                .as_ref()
                .is_none_or(|e| !matches!(e.outcome, LookupOutcome::Unreachable { .. }));
            let denied = finished.evidence.is_none()
                && finished
                    .read_back
                    .iter()
                    .any(|(_, said)| !matches!(said, ReadBack::Yes(_)));
            matches!(finished.outcome, Outcome::Done { .. }) && answered && !denied
        }
        None | Some(Err(_)) => false,
    }
}

/// Returns the summary line of one record. `sent` is the index of the record in progress.
fn head(place: usize, entry: &Entry, bulk: &Many, sent: Option<usize>) -> Line {
    let (sign, role, word) = match &entry.end {
        None if sent == Some(place) => (" > ", Role::Write, "SENT".to_owned()),
        None => ("   ", Role::Dim, "not started".to_owned()),
        Some(Err(_)) => (" ! ", Role::Caution, "NOT SENT".to_owned()),
        Some(Ok(finished)) if is_done(entry) => ("ok ", Role::Good, said(finished)),
        Some(Ok(finished)) => match &finished.outcome {
            Outcome::Done { .. } => (" ? ", Role::Unknown, said(finished)),
            Outcome::Unknown { .. } => (" ? ", Role::Unknown, finished.outcome.word().to_owned()),
            Outcome::Refused { .. } | Outcome::Conflict { .. } => {
                (" ! ", Role::Caution, finished.outcome.word().to_owned())
            }
        },
    };
    let canary = if place == 0 && bulk.request == BulkRequest::Adopt {
        "canary: "
    } else {
        ""
    };
    let money = entry
        .money
        .as_ref()
        .map_or_else(String::new, |money| format!("  {money}"));
    Line::new(role, sign)
        .then(format!(
            "{:>2} {canary}{}{money}  ",
            place.saturating_add(1),
            entry.id
        ))
        .and(role, word)
}

/// Returns the look-up outcome if there is one, and otherwise the outcome of the action.
fn said(finished: &Finished) -> String {
    match (&finished.evidence, &finished.outcome) {
        (Some(evidence), _) if evidence.id.is_none() => {
            format!("{} (NOT STORED)", evidence.outcome.word())
        }
        (Some(evidence), _) => evidence.outcome.word().to_owned(),
        (None, outcome) => outcome.word().to_owned(),
    }
}

/// Returns one line for each planned change, with its verification.
fn detail(entry: &Entry) -> Vec<Line> {
    match &entry.end {
        None => Vec::new(),
        Some(Err(why)) => vec![Line::plain(format!("      {} {}", why.why, why.way_out))],
        Some(Ok(finished)) => {
            let mut lines = Vec::new();
            match &finished.outcome {
                Outcome::Done { log: Some(log), .. } if finished.evidence.is_none() => {
                    lines.push(Line::new(
                        Role::Dim,
                        format!("      {}, log {log}", entry.asked),
                    ));
                }
                Outcome::Done { .. } => {}
                Outcome::Refused { why }
                | Outcome::Conflict { why }
                | Outcome::Unknown { why, .. } => {
                    lines.push(Line::plain(format!("      {why}")));
                }
            }
            lines.extend(
                finished
                    .log_line()
                    .map(|line| Line::plain("     ").join(line)),
            );
            let done = matches!(finished.outcome, Outcome::Done { .. });
            if is_done(entry) && finished.evidence.is_some() {
                return lines;
            }
            lines.extend(finished.read_back.iter().map(|(asked, said)| {
                let (role, said) = match said {
                    ReadBack::Yes(what) => (Role::Good, format!("ok yes  {what}")),
                    ReadBack::No(what) if done => (Role::Critical, format!("!! no  {what}")),
                    // The action was not carried out, so "no" is the expected result.
                    ReadBack::No(what) => (Role::Normal, format!("no  {what}")),
                    ReadBack::NotKnown(what) => (Role::Unknown, format!("? NOT KNOWN  {what}")),
                };
                Line::new(Role::Dim, format!("      planned: {asked}; verified: ")).and(role, said)
            }));
            lines.extend(
                finished
                    .trouble
                    .iter()
                    .map(|why| Line::new(Role::Unknown, format!("      ? {why}"))),
            );
            lines
        }
    }
}
