//! Sends guarded calls, and decides from a failure whether a call may have reached the database.

use std::time::Duration;

use serde::{Deserialize, Serialize};
use serde_json::Value;
use sqlx::postgres::PgRow;

use crate::postgres::PgStore;
use crate::rows::ResultRowReader;
use crate::sql::batch::{StatementBatch, StatementBatchResponse, sql_json_literal};
use crate::sql::error::{convert_sqlx_error, is_connection_lost, sqlstate};
use crate::sql::reading::ReadOnlyConnection;
use mapping::statement::Checked;
use monitor::store_error::StoreError;
use payments::ids::LogId;

/// Begins the transaction of a guarded call. The guarded functions take their locks and then read again, which only
/// READ COMMITTED allows.
pub(crate) const BEGIN_READ_WRITE_SQL: &str = "BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE";

/// Has the server give up a batch whose client is gone, where it can (PostgreSQL 14 on Linux). It would otherwise go on
/// writing payments after the run was stopped.
const WATCH_CLIENT_SQL: &str = "SELECT pg_catalog.set_config('client_connection_check_interval', '200ms', true) \
    WHERE pg_catalog.version() LIKE '%linux%' AND pg_catalog.current_setting('client_connection_check_interval', true) IS NOT NULL";

/// A batch of calls may take this many times as long as one call.
pub(super) const BATCH_TIMEOUT_FACTOR: u32 = 4;

/// The functions that only append to schema `unstuck`, and lock none of the service's rows.
const APPENDING_FUNCTIONS: [&str; 2] = ["do_intent", "do_evidence"];

/// So many of their calls share a transaction. Each is a subtransaction, and PostgreSQL caches 64 for a session.
const APPENDS_PER_TRANSACTION: usize = 25;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum GuardedCallOutcome {
    Done,
    Refused,
    Conflict,
}

#[derive(Debug, Deserialize)]
pub(crate) struct GuardedCallResponse {
    #[serde(rename = "outcome")]
    pub(crate) word: GuardedCallOutcome,
    pub(crate) why: Option<String>,
    #[serde(rename = "log_id")]
    pub(crate) log: Option<LogId>,
    pub(crate) read_back: Option<Value>,
}

/// The reason why a call to a guarded database function returned no result. Each variant holds a message in full
/// sentences.
#[derive(Debug, Clone)]
pub(crate) enum GuardedCallError {
    /// Nothing was changed, because the server reported an error or the call was never sent.
    Nothing(String),
    /// Another session changed the record first, or held a lock on it. Nothing changed.
    Conflict(String),
    /// The call was sent and the connection was lost: the outcome is not known.
    Lost(String),
}

impl From<GuardedCallError> for StoreError {
    fn from(failed: GuardedCallError) -> Self {
        let (GuardedCallError::Nothing(why)
        | GuardedCallError::Conflict(why)
        | GuardedCallError::Lost(why)) = failed;
        Self::Unreachable { why }
    }
}

pub(crate) async fn call_guarded_function(
    store: &PgStore,
    line: &mut ReadOnlyConnection,
    function: &str,
    arguments: impl Serialize,
) -> Result<GuardedCallResponse, GuardedCallError> {
    send_one_call(store, line, (function, arguments), store.options.act_within).await
}

pub(super) async fn send_one_call(
    store: &PgStore,
    line: &mut ReadOnlyConnection,
    (function, arguments): (&str, impl Serialize),
    time: Duration,
) -> Result<GuardedCallResponse, GuardedCallError> {
    let calls = [(function.to_owned(), arguments)];
    let mut answers = send_call_batch(store, line, &calls, 1, time).await;
    answers.pop().unwrap_or_else(|| {
        let why = "The database sent no response.";
        Err(GuardedCallError::Lost(why.to_owned()))
    })
}

async fn guarded_call_statement(
    store: &PgStore,
    function: &str,
) -> Result<Checked, GuardedCallError> {
    let bound = store
        .complete_inspection()
        .await
        .map_err(|why| GuardedCallError::Nothing(format!("{why}.")))?;
    let checked = bound
        .info
        .read_only
        .clone()
        .map_or_else(|| bound.guarded_call_statement_if_supported(function), Err);
    checked.map_err(GuardedCallError::Nothing)
}

fn call_timeout_error(function: &str) -> GuardedCallError {
    GuardedCallError::Lost(format!(
        "The database did not respond to {function} in time."
    ))
}

/// Parses the response of a guarded call. If the response cannot be parsed, the call has still run.
fn parse_call_response(
    function: &str,
    rows: &[PgRow],
) -> Result<GuardedCallResponse, GuardedCallError> {
    let row = rows.first().ok_or_else(|| {
        GuardedCallError::Lost(format!("The function {function} returned no row."))
    })?;
    parse_response_row(function, row).map_err(|why| GuardedCallError::Lost(format!("{why}.")))
}

/// Makes several guarded calls in one round trip, and returns their responses in the same order. Each change has its own
/// transaction. A failed call does not affect the others, unless the connection was lost. The message relies on nothing
/// in its session, so it also works behind a transaction pooler.
pub(crate) async fn call_guarded_functions(
    store: &PgStore,
    line: &mut ReadOnlyConnection,
    calls: Vec<(String, Value)>,
) -> Vec<Result<GuardedCallResponse, GuardedCallError>> {
    let time = match calls.len() {
        1 => store.options.act_within,
        _ => store.options.act_within * BATCH_TIMEOUT_FACTOR,
    };
    let mut answers = Vec::with_capacity(calls.len());
    if calls.len() > 1
        && (calls.iter()).all(|(function, _)| APPENDING_FUNCTIONS.contains(&function.as_str()))
    {
        answers = send_call_batch(store, line, &calls, APPENDS_PER_TRANSACTION, time).await;
        // An error has undone its whole transaction, whose calls are now sent apart.
        answers.pop_if(|last| {
            matches!(
                last,
                Err(GuardedCallError::Nothing(_) | GuardedCallError::Conflict(_))
            )
        });
    }
    // The server stops at the first error of a message, so the calls after it are sent again.
    while let Some(rest) = calls.get(answers.len()..).filter(|rest| !rest.is_empty()) {
        let some = send_call_batch(store, line, rest, 1, time).await;
        let goes_on = matches!(
            some.last(),
            Some(Err(
                GuardedCallError::Nothing(_) | GuardedCallError::Conflict(_)
            ))
        );
        answers.extend(some);
        if !goes_on {
            break;
        }
    }
    let not_sent = || {
        Err(GuardedCallError::Nothing(
            "An earlier call of the same batch failed.".to_owned(),
        ))
    };
    answers.resize_with(calls.len(), not_sent);
    answers
}

async fn send_call_batch(
    store: &PgStore,
    line: &mut ReadOnlyConnection,
    calls: &[(String, impl Serialize)],
    per_transaction: usize,
    time: Duration,
) -> Vec<Result<GuardedCallResponse, GuardedCallError>> {
    let for_all = |failed: &GuardedCallError| {
        calls
            .iter()
            .map(|_| Err(failed.clone()))
            .collect::<Vec<_>>()
    };
    if let Err(lost) = line.ensure_not_lost() {
        return for_all(&GuardedCallError::Nothing(format!("{lost}.")));
    }
    let mut batch = StatementBatch::default();
    for together in calls.chunks(per_transaction) {
        batch.push(BEGIN_READ_WRITE_SQL);
        batch.push(WATCH_CLIENT_SQL);
        for (function, arguments) in together {
            let checked = match guarded_call_statement(store, function).await {
                Ok(checked) => checked,
                Err(failed) => return for_all(&failed),
            };
            match sql_json_literal(arguments) {
                Ok(literal) => batch.push(&checked.sql().replace("$1", &literal)),
                Err(why) => return for_all(&GuardedCallError::Nothing(format!("{why}."))),
            }
        }
        batch.push("COMMIT");
    }
    let about = calls.first().map_or("", |(function, _)| function);
    let sending = line.send_calls(&batch, about);
    let Ok(StatementBatchResponse { results, error }) = tokio::time::timeout(time, sending).await
    else {
        return for_all(&call_timeout_error(about));
    };
    // A call counts only if its COMMIT was confirmed.
    let mut answers = Vec::with_capacity(calls.len());
    let transactions = results.chunks(per_transaction + 3);
    for (together, results) in calls.chunks(per_transaction).zip(transactions) {
        if let [_begin, _watch, responses @ .., _commit] = results
            && responses.len() == together.len()
        {
            let responses = together.iter().zip(responses);
            answers
                .extend(responses.map(|((function, _), rows)| parse_call_response(function, rows)));
        }
    }
    match error.map(|error| classify_call_error(&error, about)) {
        None => {}
        // The server may have gone on with any number of the calls.
        Some(lost @ GuardedCallError::Lost(_)) => {
            answers.resize_with(calls.len(), || Err(lost.clone()));
        }
        Some(failed) => answers.push(Err(failed)),
    }
    answers
}

fn classify_call_error(error: &sqlx::Error, function: &str) -> GuardedCallError {
    match sqlstate(error).as_deref() {
        Some("40001" | "40P01") => GuardedCallError::Conflict(
            "Another transaction changed the same record at the same time.".to_owned(),
        ),
        Some("55P03") => {
            GuardedCallError::Conflict("Another transaction holds a lock on the record.".to_owned())
        }
        Some(_) if !is_connection_lost(error) => {
            GuardedCallError::Nothing(call_error_message(error, function))
        }
        Some(_) | None => GuardedCallError::Lost(call_error_message(error, function)),
    }
}

fn call_error_message(error: &sqlx::Error, function: &str) -> String {
    format!("{}.", convert_sqlx_error(error, function))
}

fn parse_response_row(file: &str, row: &PgRow) -> Result<GuardedCallResponse, StoreError> {
    let reader = ResultRowReader::new(file, row);
    let word = match reader.get::<String>("outcome")?.as_str() {
        "done" => GuardedCallOutcome::Done,
        "refused" => GuardedCallOutcome::Refused,
        "conflict" => GuardedCallOutcome::Conflict,
        other => {
            return Err(reader.column_mismatch_error(
                "outcome",
                "done, refused or conflict",
                other,
            ));
        }
    };
    Ok(GuardedCallResponse {
        word,
        why: reader.get("why")?,
        log: reader.get("log_id")?,
        read_back: reader.get("read_back")?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_connection_lost_after_sending_is_not_a_failure() {
        let error = sqlx::Error::Io(std::io::Error::other("reset"));
        std::assert_matches!(
            classify_call_error(&error, "do_adopt"),
            GuardedCallError::Lost(_)
        );
    }
}
