//! The questions about `[finish]`. No row can answer them, and none has a default that allows a write.

use std::collections::BTreeMap;

use discover::commented::{RESUME_VALUE_SYNTAX_HELP, order_status_question};
use discover::write::finish::{Deliveries, Handler};
use discover::{
    Candidate, CatalogueColumn, ColumnAnswer, DiscoveredOrderTable, OpenColumn,
    ProposedResumeWrites,
};
use mapping::finish::{ConfiguredValue as FinishValue, Expression};
use payments::evidence::WebhookEndpoint;
use payments::terms::SecondDelivery;
use rehearsal::history::RehearsedRecoveryStep;
use serde_json::{Value, json};

use super::{PromptInputReader, parse_yes_or_no};
use crate::cli::init::show::print_wrapped;
use crate::cli::out::Out;

/// What a person types so that a resume leaves a column unchanged.
const KEEP: &str = "keep";

const WHICH_CODE: &str = "Which code marks a payment as paid? If it is the webhook handler of one of these endpoints, a resume \
    sends it the missed event again, and your own code does the rest. With none of these, a resume writes the rows.";

const IS_IDEMPOTENT: &str = "Does that handler change nothing when it gets the same event a second time? Look at its code. \
    Stripe retries for three days even after a resend, so without a yes, a resume waits that long.";

const MAY_OVERLAP: &str = "Can that handler take several payments at the same time? It cannot if it reads a stock or a \
    balance and writes it back without a lock. Without a yes, a resume sends one event after the other.";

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
    let endpoint = answers.pick(WHICH_CODE, &candidates, |_| false, out)?;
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

/// Asks for each value that the rows do not prove, until one is left unanswered.
pub fn ask_for_open_columns(
    proposal: &mut ProposedResumeWrites,
    step: RehearsedRecoveryStep,
    mut order: Option<&mut DiscoveredOrderTable>,
    answers: &mut PromptInputReader<'_>,
    out: &mut Out<'_>,
) {
    while let Some(column) = proposal.next_open_column(step) {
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
    let declared = declared.map_or_default(CatalogueColumn::known_values);
    let text = format!(
        "{} Your rows do not prove it, so look at your code. You can also type another value, or \"{KEEP}\" if paying does not change it.",
        order_status_question(&column.name)
    );
    let is_allowed = |status: &str| {
        let is_new_word = declared.is_empty()
            && !status.contains(['{', '}'])
            && parse_yes_or_no(status).is_none();
        status == KEEP || is_new_word || declared.iter().any(|known| known == status)
    };
    let status = answers.pick(&text, candidates, is_allowed, out)?;
    if status == KEEP {
        return Some(ColumnAnswer::Keep);
    }
    order.add_paid_status(&column.name, status.clone());
    Some(ColumnAnswer::Write(status.into()))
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
         client's retry instead of replaying the response. Enter leaves the step off."
    );
    answers.ask_optional(&question, out, |reply| match reply {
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
