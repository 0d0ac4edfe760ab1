//! The questions about `[finish]`.

use std::collections::BTreeMap;

use discover::Finish;
use discover::commented::{LateWorker, VALUE_FORMS};
use mapping::finish::{Expression, Value as FinishValue};
use rehearsal::history::Step;
use serde_json::{Value, json};

use super::{Answers, NONE};
use crate::cli::out::Out;

/// The answer that leaves a column as it is.
const KEEP: &str = "keep";

/// Asks for each value that no rule gives. Returns the columns that are to be left as they are.
pub fn unknown_values(
    finish: &mut Finish,
    answers: &mut Answers<'_>,
    out: &mut Out<'_>,
) -> Vec<String> {
    let mut kept = Vec::new();
    for step in Step::ALL {
        let own = finish.step_mut(step);
        if !own.has_example {
            break;
        }
        let unknown: Vec<String> = own.unknown_columns().into_iter().map(Into::into).collect();
        for column in unknown {
            if kept.contains(&column) {
                own.supply(&column, None);
                continue;
            }
            match unknown_value(step, &column, answers, out) {
                Supplied::Nothing => return kept,
                Supplied::Value(value) => own.supply(&column, Some(&value)),
                Supplied::Keep => {
                    own.supply(&column, None);
                    kept.push(column);
                }
            }
        }
    }
    kept
}

enum Supplied {
    Nothing,
    Keep,
    Value(Value),
}

fn unknown_value(
    step: Step,
    column: &str,
    answers: &mut Answers<'_>,
    out: &mut Out<'_>,
) -> Supplied {
    out.line("");
    out.line(&format!(
        "Your service sets {column} when it finishes, and no rule was found for its value."
    ));
    out.block(VALUE_FORMS);
    let question = format!(
        "What should [finish.{}] write to {column}? \"{KEEP}\" leaves the old value, so a service that checks \
         it may refuse the client's retry instead of replaying the response. {NONE} leaves the step off.",
        step.as_str()
    );
    while let Some(answer) = answers.ask(&question, NONE, out).filter(|one| one != NONE) {
        if answer == KEEP {
            return Supplied::Keep;
        }
        match parse_value(&answer) {
            Ok(value) => return Supplied::Value(value),
            Err(why) => out.line(&format!("  That cannot be used: {why}.")),
        }
    }
    Supplied::Nothing
}

/// Reads a value as it is written in the file. A text needs no quotes, and a document may be JSON.
fn parse_value(answer: &str) -> Result<Value, String> {
    let document: Option<BTreeMap<String, Value>> =
        toml::from_str(&format!("value = {answer}")).ok();
    let value = document
        .and_then(|mut document| document.remove("value"))
        .or_else(|| serde_json::from_str(answer).ok().filter(Value::is_object))
        .unwrap_or_else(|| json!(answer));
    if let Some(sql) = value.get("sql").and_then(Value::as_str) {
        Expression::parse(sql)?;
    } else if let Some(text) = value.as_str() {
        FinishValue::text(text)?;
    }
    Ok(value)
}

/// Shows what a resume would write, and asks whether to allow that. Only a typed yes does.
pub fn turn_on_finish(sections: &str, answers: &mut Answers<'_>, out: &mut Out<'_>) -> bool {
    let steps = sections
        .split_once("\n\n")
        .map_or(sections, |(_, steps)| steps);
    out.block(steps);
    out.line("");
    let question = "Turn [finish] on, so that unstuck resume can write these values?";
    let answer = answers.choose(question, "no", &["yes", "y", "no", "n"], out);
    answer.is_some_and(|answer| answer.starts_with('y'))
}

pub fn late_worker(
    proposed: &str,
    answers: &mut Answers<'_>,
    out: &mut Out<'_>,
) -> Option<LateWorker> {
    let question = "How long can a worker go on with a payment after its lease or its last write? A resume waits that \
         long. Answer \"guarded\" if a worker's last write checks the status and rolls back.";
    loop {
        let answer = answers.ask(question, proposed, out)?;
        if answer == "guarded" {
            return Some(LateWorker::Guarded);
        }
        if declared::parse_duration(&answer).is_ok_and(|duration| duration.0 > 0) {
            return Some(LateWorker::LivesFor(answer));
        }
        out.line("  Write a duration with its unit, such as 90s or 5m, or guarded.");
    }
}
