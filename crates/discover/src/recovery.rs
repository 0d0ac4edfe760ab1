//! Proposes what recovery needs to know about a record: its recovery points, and when its outcome is unknown.

use std::collections::BTreeMap;

use super::catalogue::{Column, Responses, Table};
use super::evidence::Certainty::{Sure, Unsure};
use super::names::words;
use super::proposal::Relation;
use mapping::Source;

/// How far a request has come at a recovery point.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    NotSent,
    MaybeSent,
    Charged,
    Finished,
}

/// Points whose whole name is one of these words.
const FIRST_POINTS: &str =
    "created started start new init initial initiated received begun accepted";
const LAST_POINTS: &str = "done finished completed complete resolved responded end ended";

/// A point with one of these words is set around the call to the provider.
const CALLING: &str =
    "call calling called sending sent submitted submitting requested charging capturing paying";

const CHARGED: &str = "charged captured paid";

/// Sets `points` from the words of the recovery point column.
pub(super) fn put_points(records: &mut Relation, table: &Table) {
    let Some(column) = records
        .column("recovery_point")
        .and_then(|name| table.column(name))
    else {
        return;
    };
    let named: Vec<(String, Option<Stage>)> = column
        .words_with_default()
        .into_iter()
        .map(|point| {
            let stage = stage(&point);
            (point, stage)
        })
        .collect();
    // The first point proves that nothing was sent only if the service stores another one before it calls.
    let marks_the_call = named
        .iter()
        .any(|(_, stage)| *stage == Some(Stage::MaybeSent));
    let mut certainty = Sure;
    let mut points: BTreeMap<String, Vec<String>> = BTreeMap::new();
    for (point, stage) in named {
        let name = match stage {
            Some(Stage::Finished) => continue,
            Some(Stage::NotSent) if marks_the_call => "not_sent",
            Some(Stage::Charged) => "charged",
            Some(Stage::MaybeSent) => "maybe_sent",
            Some(Stage::NotSent) | None => {
                certainty = Unsure;
                "maybe_sent"
            }
        };
        points.entry(name.to_owned()).or_default().push(point);
    }
    if !points.is_empty() {
        records.set("points", Source::Parts(points), certainty);
    }
}

fn stage(point: &str) -> Option<Stage> {
    let words = words(point);
    let has = |list: &str| {
        list.split(' ')
            .any(|known| words.iter().any(|word| word == known))
    };
    if has("not no un before pre") {
        None
    } else if words.len() == 1 && has(FIRST_POINTS) {
        Some(Stage::NotSent)
    } else if words.len() == 1 && has(LAST_POINTS) {
        Some(Stage::Finished)
    } else if has(CALLING) && has("provider gateway psp charge payment")
        || words.len() == 1 && has(CALLING)
    {
        Some(Stage::MaybeSent)
    } else if has(CHARGED) || has("charge") && has("succeeded confirmed") {
        Some(Stage::Charged)
    } else {
        None
    }
}

/// Sets `unknown` on the records. It is for services in which no payment row can say that a call timed out.
pub(super) fn put_unknown(records: &mut Relation, table: &Table) {
    let status = records.column("status").and_then(|name| table.column(name));
    let (unanswered, answered): (Vec<String>, Vec<String>) = records
        .words("failed")
        .iter()
        .cloned()
        .partition(|word| status.is_some_and(|status| never_has_response(status, word)));
    if !unanswered.is_empty() {
        // A decline leaves a response to replay. A failure without one may be a timeout, after which money may have moved.
        records.set_words("failed", answered, Sure);
        records.set("unknown", Source::Many(unanswered), Unsure);
    } else if let Some(condition) = waiting_for_provider(records, table) {
        let certainty = records
            .get("points")
            .map_or(Unsure, |entry| entry.certainty);
        records.set("unknown", Source::Where(condition), certainty);
    }
}

fn never_has_response(status: &Column, word: &str) -> bool {
    status.responses(word) == Responses::Never
}

/// The condition for a record in progress whose recovery point says that the call may have been sent.
fn waiting_for_provider(records: &Relation, table: &Table) -> Option<String> {
    let Source::Parts(points) = &records.get("points")?.source else {
        return None;
    };
    let column = table.column(records.column("recovery_point")?)?;
    let at_point = column.is_one_of(points.get("maybe_sent")?);
    let in_progress = records.condition(table, &["in_progress"])?;
    Some(format!("{in_progress} AND {at_point}"))
}
