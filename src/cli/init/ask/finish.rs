//! The questions about `[finish]`.

use std::collections::BTreeMap;

use discover::commented::{LateWorkerBehaviour, RESUME_VALUE_SYNTAX_HELP, order_status_question};
use discover::{Candidate, DiscoveredOrderTable, ProposedResumeWrites};
use mapping::finish::{ConfiguredValue as FinishValue, Expression};
use rehearsal::history::RehearsedRecoveryStep;
use serde_json::{Value, json};

use super::{Choice, PromptInputReader, Question, USER_INPUT_FOR_NONE};
use crate::cli::init::show::print_wrapped;
use crate::cli::out::Out;

/// The text that the user types so that a resume leaves a column unchanged.
const USER_INPUT_TO_KEEP_COLUMN: &str = "keep";

/// Asks what a resume should write to each `[finish]` column for whose value no rule was found. Returns the columns
/// that are to be left unchanged.
pub fn ask_for_unknown_column_values(
    finish: &mut ProposedResumeWrites,
    mut order: Option<&mut DiscoveredOrderTable>,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Vec<String> {
    let mut kept = Vec::new();
    for step in RehearsedRecoveryStep::ALL {
        let own = finish.writes_for_step_mut(step);
        if !own.has_example {
            break;
        }
        let unknown: Vec<String> = own.unknown_columns().into_iter().map(Into::into).collect();
        for column in unknown {
            if kept.contains(&column) {
                own.set_undetermined_column_value(&column, None);
                continue;
            }
            let choice = match own.order_statuses.get(&column).zip(order.as_deref_mut()) {
                Some((candidates, order)) => {
                    ask_for_order_status(order, &column, candidates, answers, out)
                }
                None => ask_for_column_value(step, &column, answers, out),
            };
            match choice {
                UserChoiceForColumnValue::Nothing => return kept,
                UserChoiceForColumnValue::Value(value) => {
                    own.set_undetermined_column_value(&column, Some(&value));
                }
                UserChoiceForColumnValue::Keep => {
                    own.set_undetermined_column_value(&column, None);
                    kept.push(column);
                }
            }
        }
    }
    kept
}

enum UserChoiceForColumnValue {
    Nothing,
    Keep,
    Value(Value),
}

fn ask_for_order_status(
    order: &mut DiscoveredOrderTable,
    column: &str,
    candidates: &[Candidate],
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> UserChoiceForColumnValue {
    let declared = order
        .table
        .column(column)
        .map(discover::CatalogueColumn::known_values)
        .unwrap_or_default();
    let question = Question {
        text: &format!(
            "{} Your rows do not prove it, so look at your code. You can also type another value, or \"{USER_INPUT_TO_KEEP_COLUMN}\" if paying does not change it.",
            order_status_question(column)
        ),
        candidates,
        default: None,
    };
    let is_allowed = |status: &str| {
        let is_new_word = declared.is_empty()
            && !status.contains(['{', '}'])
            && !["yes", "y", "no", "n"].contains(&status);
        status == USER_INPUT_TO_KEEP_COLUMN
            || is_new_word
            || declared.iter().any(|known| known == status)
    };
    match answers.choose(&question, is_allowed, out) {
        Some(Choice::Answer(status)) if status == USER_INPUT_TO_KEEP_COLUMN => {
            UserChoiceForColumnValue::Keep
        }
        Some(Choice::Answer(status)) => {
            order.add_paid_status(column, status.clone());
            UserChoiceForColumnValue::Value(status.into())
        }
        Some(Choice::None) | None => UserChoiceForColumnValue::Nothing,
    }
}

/// Asks whether a resume may leave out tables that the service writes, or that cannot be compared.
pub fn ask_to_ignore_tables(
    tables: &[String],
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> bool {
    let question = format!(
        "A resume would not write {}. Does a customer get everything that was paid for without that? Answer yes only for logs and the like, and not for a balance, stock or tickets.",
        tables.join(", ")
    );
    let answer = answers.ask_choice(&question, "no", &["yes", "y", "no", "n"], out);
    answer.is_some_and(|answer| answer.starts_with('y'))
}

fn ask_for_column_value(
    step: RehearsedRecoveryStep,
    column: &str,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> UserChoiceForColumnValue {
    out.print_line("");
    out.print_line(&format!(
        "Your service sets {column}, and your rows do not prove its value."
    ));
    print_wrapped("", &RESUME_VALUE_SYNTAX_HELP.replace('\n', " "), out);
    let question = format!(
        "What should [finish.{}] write to {column}? \"{USER_INPUT_TO_KEEP_COLUMN}\" leaves the old value, so a service that checks \
         it may refuse the client's retry instead of replaying the response. {USER_INPUT_FOR_NONE} leaves the step off.",
        step.as_str()
    );
    while let Some(answer) = answers
        .prompt_user(&question, USER_INPUT_FOR_NONE, out)
        .filter(|one| one != USER_INPUT_FOR_NONE)
    {
        if answer == USER_INPUT_TO_KEEP_COLUMN {
            return UserChoiceForColumnValue::Keep;
        }
        match parse_column_value_input(&answer) {
            Ok(value) => return UserChoiceForColumnValue::Value(value),
            Err(why) => out.print_line(&format!("  That cannot be used: {why}.")),
        }
    }
    UserChoiceForColumnValue::Nothing
}

/// Parses a column value that the user typed, in the syntax of the configuration file. A string needs no quotes, and a
/// document may be JSON.
fn parse_column_value_input(answer: &str) -> Result<Value, String> {
    let document: Option<BTreeMap<String, Value>> =
        toml::from_str(&format!("value = {answer}")).ok();
    let value = document
        .and_then(|mut document| document.remove("value"))
        .or_else(|| serde_json::from_str(answer).ok().filter(Value::is_object))
        .unwrap_or_else(|| json!(answer));
    if let Some(sql) = value.get("sql").and_then(Value::as_str) {
        Expression::parse(sql)?;
    } else if let Some(text) = value.as_str() {
        FinishValue::parse_template(text)?;
    }
    Ok(value)
}

/// Shows what a resume would write, and asks whether to allow that. Only an explicitly typed yes allows it.
pub fn ask_to_enable_resume_writes(
    sections: &str,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> bool {
    let steps = sections
        .split_once("\n\n")
        .map_or(sections, |(_, steps)| steps);
    out.print_lines(steps);
    out.print_line("");
    print_wrapped(
        "",
        "Answer yes only if these rows are all that your service changes when it finishes a payment. Check that in its \
         code, because history shows no deleted rows, e-mails or calls to other services.",
        out,
    );
    let question = "Turn [finish] on, so that unstuck resume can write these values, also in corrections that an approver allows?";
    let answer = answers.ask_choice(question, "no", &["yes", "y", "no", "n"], out);
    answer.is_some_and(|answer| answer.starts_with('y'))
}

pub fn ask_how_long_late_worker_may_run(
    proposed: &str,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Option<LateWorkerBehaviour> {
    let question = "How long can a worker go on with a payment after its lease or its last write? A resume waits that \
         long. Answer \"guarded\" if a worker's last write checks the status and rolls back.";
    loop {
        let answer = answers.prompt_user(question, proposed, out)?;
        if answer == "guarded" {
            return Some(LateWorkerBehaviour::Guarded);
        }
        if declared::parse_duration(&answer).is_ok_and(|duration| duration.0 > 0) {
            return Some(LateWorkerBehaviour::LivesFor(answer));
        }
        out.print_line("  Write a duration with its unit, such as 90s or 5m, or guarded.");
    }
}
