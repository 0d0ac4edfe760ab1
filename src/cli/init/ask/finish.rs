//! The questions about `[finish]`. No row can answer them, and none has a default that allows a write.

use std::collections::BTreeMap;

use discover::commented::{RESUME_VALUE_SYNTAX_HELP, order_status_question};
use discover::write::finish::{ASSUMED_WORKER_LIFE, Deliveries, Finish, Handler, LateWorker};
use discover::{
    Candidate, CatalogueColumn, ColumnAnswer, DiscoveredOrderTable, OpenColumn,
    ProposedResumeWrites,
};
use mapping::finish::{ConfiguredValue as FinishValue, Expression};
use payments::evidence::WebhookEndpoint;
use payments::terms::{SecondDelivery, SendFence};
use serde_json::{Value, json};

use super::typed::parse_command;
use super::{
    Choice, PromptInputReader, Question, USER_INPUT_FOR_NONE, parse_duration, parse_yes_or_no,
};
use crate::cli::init::show::print_wrapped;
use crate::cli::out::Out;

/// What a person types so that a resume leaves a column unchanged.
const KEEP: &str = "keep";

const WHICH_CODE: &str = "Which code marks a payment as paid? If it is the webhook handler of one of these endpoints, a resume \
    sends it the missed event again, and your own code does the rest.";

const IS_IDEMPOTENT: &str = "Does that handler change nothing when it gets the same event a second time? Look at its code. \
    Stripe retries for three days even after a resend, so without a yes, a resume waits that long.";

const MAY_OVERLAP: &str = "Can that handler take several payments at the same time? It cannot if it reads a stock or a \
    balance and writes it back without a lock. Without a yes, a resume sends one event after the other.";

pub const IS_DECLINE_FINAL: &str = "Is a decline final? Stripe keeps a declined payment intent open. Answer yes only if your \
    server alone confirms intents, makes a new one for each attempt, and never gives its client secret to a browser or an app.";

const MAY_WRITE: &str = "Turn [finish] on, so that unstuck resume can write these values, also in corrections that an approver \
    allows? Answer yes only if these rows are all that your service changes when it finishes a payment. Check that in its code.";

const MAY_FAIL: &str = "Add this to [finish], so that unstuck resume can mark a payment as failed or as not charged? Answer yes \
    only if these rows are all that your service changes when a payment fails. Check that in its code.";

pub const MAY_CORRECT: &str = "Allow corrections? With an approver, a resume may then change a finished row, such as a failed \
    payment that was charged.";

const HOW_LONG: &str = "How long can a worker go on with a payment after its lease or its last write? A resume waits that long. \
    Answer \"guarded\" if a worker's last write checks the status and rolls back.";

const WHICH_COMMAND: &str = "A record without a charge can end by a retry. Which command has your service go on with one, as in \
    bin/resume {scope} {key}? It charges the customer, so it must take the lease and send the same key to the provider.";

pub fn ask_for_handler(
    endpoints: &[WebhookEndpoint],
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Option<Handler> {
    if endpoints.is_empty() {
        return None;
    }
    let candidates: Vec<_> = endpoints
        .iter()
        .map(|endpoint| Candidate::new(&endpoint.id, &endpoint.url))
        .collect();
    let question = Question {
        text: WHICH_CODE,
        candidates: &candidates,
        default: None,
    };
    let Choice::Answer(endpoint) = answers.choose(&question, |_| false, out)? else {
        return None;
    };
    let second_delivery = if answers.agrees(IS_IDEMPOTENT, out) {
        SecondDelivery::ChangesNothing
    } else {
        SecondDelivery::MayRepeatWork
    };
    let deliveries = if answers.agrees(MAY_OVERLAP, out) {
        Deliveries::Overlapping
    } else {
        Deliveries::OneAtATime
    };
    Some(Handler {
        endpoint,
        second_delivery,
        deliveries,
    })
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
    answers.agrees(&question, out)
}

/// Asks for each value that the rows do not prove, until one is left unanswered.
pub fn ask_for_open_columns(
    proposal: &mut ProposedResumeWrites,
    mut order: Option<&mut DiscoveredOrderTable>,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    while let Some(column) = proposal.next_open_column() {
        let Some(answer) = ask_for_column(&column, order.as_deref_mut(), answers, out) else {
            break;
        };
        proposal.answer(&column, &answer);
    }
}

/// Asks what a resume should write to a column. A status of the order that is typed here counts as paid from then on.
fn ask_for_column(
    column: &OpenColumn,
    order: Option<&mut DiscoveredOrderTable>,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Option<ColumnAnswer> {
    let Some((candidates, order)) = column.order_statuses.as_ref().zip(order) else {
        return ask_for_value(column, answers, out);
    };
    let declared = order.table.column(&column.name);
    let declared = declared
        .map(CatalogueColumn::known_values)
        .unwrap_or_default();
    let question = Question {
        text: &format!(
            "{} Your rows do not prove it, so look at your code. You can also type another value, or \"{KEEP}\" if paying does not change it.",
            order_status_question(&column.name)
        ),
        candidates,
        default: None,
    };
    let is_allowed = |status: &str| {
        let is_new_word = declared.is_empty()
            && !status.contains(['{', '}'])
            && parse_yes_or_no(status).is_none();
        status == KEEP || is_new_word || declared.iter().any(|known| known == status)
    };
    match answers.choose(&question, is_allowed, out)? {
        Choice::Answer(status) if status == KEEP => Some(ColumnAnswer::Keep),
        Choice::Answer(status) => {
            order.add_paid_status(&column.name, status.clone());
            Some(ColumnAnswer::Write(status.into()))
        }
        Choice::None => None,
    }
}

fn ask_for_value(
    column: &OpenColumn,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Option<ColumnAnswer> {
    let OpenColumn { table, name, .. } = column;
    let step = column.step.as_str();
    let help = RESUME_VALUE_SYNTAX_HELP.replace('\n', " ");
    out.print_line("");
    print_wrapped(
        "",
        &format!("Your service sets {table}.{name}, and your rows do not prove its value. {help}"),
        out,
    );
    let question = format!(
        "What should [finish.{step}] write to {name}? \"{KEEP}\" leaves the old value, so a service that checks it may refuse the \
         client's retry instead of replaying the response. {USER_INPUT_FOR_NONE} leaves the step off."
    );
    answers.ask_optional(&question, USER_INPUT_FOR_NONE, out, |reply| match reply {
        KEEP => Ok(ColumnAnswer::Keep),
        value => parse_column_value_input(value)
            .map(ColumnAnswer::Write)
            .map_err(|why| format!("That cannot be used: {why}.")),
    })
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

/// Shows what a resume would write, and asks whether to allow that.
pub fn ask_to_turn_on(
    finish: &Finish,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> bool {
    out.print_lines(&finish.step_sections());
    answers.agrees(MAY_WRITE, out)
}

pub fn ask_to_add_fail(
    fail: &Finish,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> bool {
    out.print_lines(&fail.step_sections());
    answers.agrees(MAY_FAIL, out)
}

pub fn ask_about_late_workers(
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> LateWorker {
    let answer = answers.ask_optional(HOW_LONG, ASSUMED_WORKER_LIFE, out, |reply| match reply {
        "guarded" => Ok(LateWorker::Guarded),
        duration => parse_duration(duration).map(LateWorker::LivesFor),
    });
    answer.unwrap_or_default()
}

/// `check` says why the configuration would refuse a command.
pub fn ask_for_retry_command(
    check: impl Fn(&[String]) -> Result<(), String>,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> Vec<String> {
    let answer = answers.ask_optional(WHICH_COMMAND, USER_INPUT_FOR_NONE, out, |reply| {
        if parse_yes_or_no(reply) == Some(false) {
            return Ok(Vec::new());
        }
        if !reply.contains('{') {
            return Err("The command has to name its record, as with {key}.".to_owned());
        }
        let words = parse_command(reply)?;
        check(&words).map(|()| words)
    });
    answer.unwrap_or_default()
}

/// `points` are the recovery points that come before the call to the provider.
pub fn ask_about_send_fence(
    points: &[String],
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) -> SendFence {
    let question = format!(
        "May a record that stopped at {} be marked as not charged, without waiting until the provider has forgotten its key? \
         Answer yes only if a worker commits the next recovery point before it calls the provider, and cannot call once the \
         record is finished.",
        points.join(" or ")
    );
    if answers.agrees(&question, out) {
        SendFence::Declared
    } else {
        SendFence::Undeclared
    }
}
