//! Sends one guarded call, and decides from its failure whether it may have reached the database.

use serde_json::Value;
use sqlx::postgres::PgRow;
use sqlx::{Executor, PgConnection};

use crate::batch::{Batch, Response, text_literal};
use crate::error::{is_lost, meaning, sqlstate};
use crate::postgres::PgStore;
use crate::rows::Reader;
use crate::vouched;
use mapping::statement::Checked;
use monitor::store_error::StoreError;
use payments::fault::step;
use payments::ids::LogId;
use pgconnect::Pooling;
use pgconnect::Session;

/// The functions take their locks and then read again, which only READ COMMITTED allows.
pub(crate) const BEGIN_WRITING: &str = "BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE";

/// A batch of calls may take this many times as long as one call.
const BATCH_PATIENCE: u32 = 4;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum CallOutcome {
    Done,
    Refused,
    Conflict,
}

/// Whether a call is sent between BEGIN and COMMIT, which costs two more round trips.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Transaction {
    Implicit,
    Explicit,
}

#[derive(Debug)]
pub(crate) struct Answered {
    pub(crate) word: CallOutcome,
    pub(crate) why: Option<String>,
    pub(crate) log: Option<LogId>,
    pub(crate) read_back: Option<Value>,
}

/// The reason why a call returned no result. Each variant holds a message in full sentences.
#[derive(Debug, Clone)]
pub(crate) enum Failed {
    /// The server reported an error, or the call was not sent: nothing changed.
    Nothing(String),
    /// Another session was first, or held a lock. Nothing changed.
    Conflict(String),
    /// The call was sent and the connection was lost: the outcome is not known.
    Lost(String),
}

impl From<Failed> for StoreError {
    fn from(failed: Failed) -> Self {
        let (Failed::Nothing(why) | Failed::Conflict(why) | Failed::Lost(why)) = failed;
        Self::Unreachable { why }
    }
}

pub(crate) async fn call(
    store: &PgStore,
    line: &mut Session,
    function: &str,
    order: Value,
) -> Result<Answered, Failed> {
    let checked = statement(store, function).await?;
    let has_usual_defaults = store
        .known()
        .is_some_and(|(_, bound)| bound.has_usual_transactions());
    let transaction = if line.pooling == Pooling::Session && has_usual_defaults {
        Transaction::Implicit
    } else {
        Transaction::Explicit
    };
    let sending = send(&mut line.connection, &checked, order, transaction);
    let rows = tokio::time::timeout(store.options.act_within, sending)
        .await
        .map_err(|_| late(function))??;
    answer_in(function, &rows)
}

async fn statement(store: &PgStore, function: &str) -> Result<Checked, Failed> {
    let bound = store
        .bound()
        .await
        .map_err(|why| Failed::Nothing(format!("{why}.")))?;
    let checked = bound
        .facts
        .read_only
        .clone()
        .map_or_else(|| bound.call(function), Err);
    checked.map_err(Failed::Nothing)
}

fn late(function: &str) -> Failed {
    Failed::Lost(format!(
        "The database did not respond to {function} in time."
    ))
}

/// Reads the response of a call. One that cannot be read still belongs to a call that ran.
fn answer_in(function: &str, rows: &[PgRow]) -> Result<Answered, Failed> {
    let row = rows
        .first()
        .ok_or_else(|| Failed::Lost(format!("The function {function} returned no row.")))?;
    answered(function, row).map_err(|why| Failed::Lost(format!("{why}.")))
}

/// Makes several calls in one round trip, each in its own transaction, and returns their responses
/// in the same order. A call that fails spares the others, unless the connection was lost.
pub(crate) async fn call_many(
    store: &PgStore,
    line: &mut Session,
    calls: Vec<(String, Value)>,
) -> Vec<Result<Answered, Failed>> {
    let count = calls.len();
    let mut answers = Vec::with_capacity(count);
    // A single call has no message to share, so it is sent with a bound parameter.
    if count == 1 || line.pooling == Pooling::Transaction {
        for (function, order) in calls {
            let answer = call(store, line, &function, order).await;
            let is_lost = matches!(answer, Err(Failed::Lost(_)));
            answers.push(answer);
            if is_lost {
                break;
            }
        }
    } else {
        // The server stops at the first error of a message, so the calls after it are sent again.
        while let Some(rest) = calls.get(answers.len()..).filter(|rest| !rest.is_empty()) {
            let some = send_together(store, line, rest).await;
            let goes_on = matches!(
                some.last(),
                Some(Err(Failed::Nothing(_) | Failed::Conflict(_)))
            );
            answers.extend(some);
            if !goes_on {
                break;
            }
        }
    }
    let not_sent = || {
        Err(Failed::Nothing(
            "An earlier call of the same batch failed.".to_owned(),
        ))
    };
    answers.resize_with(count, not_sent);
    answers
}

async fn send_together(
    store: &PgStore,
    line: &mut Session,
    calls: &[(String, Value)],
) -> Vec<Result<Answered, Failed>> {
    let for_all = |failed: &Failed| {
        calls
            .iter()
            .map(|_| Err(failed.clone()))
            .collect::<Vec<_>>()
    };
    let mut batch = Batch::default();
    for (function, order) in calls {
        let checked = match statement(store, function).await {
            Ok(checked) => checked,
            Err(failed) => return for_all(&failed),
        };
        batch.push(BEGIN_WRITING);
        batch.push(
            &checked
                .sql()
                .replace("$1", &text_literal(&order.to_string())),
        );
        batch.push("COMMIT");
    }
    let about = calls.first().map_or("", |(function, _)| function);
    let sending = batch.send(&mut line.connection, "call", about);
    let Ok(Response { results, error }) =
        tokio::time::timeout(store.options.act_within * BATCH_PATIENCE, sending).await
    else {
        return for_all(&late(about));
    };
    // A call counts only if its COMMIT was confirmed.
    let (committed, _) = results.as_chunks::<3>();
    let mut answers: Vec<_> = calls
        .iter()
        .zip(committed)
        .map(|((function, _), [_, rows, _])| answer_in(function, rows))
        .collect();
    match error.map(|error| failure(&error, about)) {
        None => {}
        // The server may have gone on with any number of the calls.
        Some(lost @ Failed::Lost(_)) => answers.resize_with(calls.len(), || Err(lost.clone())),
        Some(failed) => {
            answers.push(Err(failed));
            // If this fails, so does the next call on this connection.
            let _ = step("end", about, line.connection.execute("ROLLBACK")).await;
        }
    }
    answers
}

async fn send(
    connection: &mut PgConnection,
    checked: &Checked,
    order: Value,
    transaction: Transaction,
) -> Result<Vec<PgRow>, Failed> {
    let not_sent = |error| Failed::Nothing(reported(&error, checked.file()));
    let sent = |error| failure(&error, checked.file());
    match transaction {
        // Prepared first: a failure up to here is certain to have changed nothing. Then one message, one
        // implicit transaction; reading to the end of it means its commit was confirmed.
        Transaction::Implicit => {
            let preparing = step(
                "prepare",
                checked.file(),
                connection.prepare(vouched(checked)),
            );
            preparing.await.map_err(not_sent)?;
            let query = sqlx::query(vouched(checked)).bind(order);
            step("call", checked.file(), query.fetch_all(connection))
                .await
                .map_err(sent)
        }
        // A pooler may change the server between two messages, unless a transaction holds it. The
        // database may also have another default isolation.
        Transaction::Explicit => {
            step("begin", checked.file(), connection.execute(BEGIN_WRITING))
                .await
                .map_err(not_sent)?;
            let query = sqlx::query(vouched(checked)).persistent(false).bind(order);
            let rows = step("call", checked.file(), query.fetch_all(&mut *connection)).await;
            let end = if rows.is_ok() { "COMMIT" } else { "ROLLBACK" };
            let ended = step("end", checked.file(), connection.execute(end)).await;
            let rows = rows.map_err(sent)?;
            ended.map_err(sent)?;
            Ok(rows)
        }
    }
}

fn failure(error: &sqlx::Error, function: &str) -> Failed {
    match sqlstate(error).as_deref() {
        Some("40001" | "40P01") => Failed::Conflict(
            "Another transaction changed the same record at the same time.".to_owned(),
        ),
        Some("55P03") => {
            Failed::Conflict("Another transaction holds a lock on the record.".to_owned())
        }
        Some(_) if !is_lost(error) => Failed::Nothing(reported(error, function)),
        Some(_) | None => Failed::Lost(reported(error, function)),
    }
}

fn reported(error: &sqlx::Error, function: &str) -> String {
    format!("{}.", meaning(error, function))
}

fn answered(file: &str, row: &PgRow) -> Result<Answered, StoreError> {
    let reader = Reader::new(file, row);
    let word = match reader.get::<String>("outcome")?.as_str() {
        "done" => CallOutcome::Done,
        "refused" => CallOutcome::Refused,
        "conflict" => CallOutcome::Conflict,
        other => return Err(reader.wrong("outcome", "done, refused or conflict", other)),
    };
    Ok(Answered {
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
        assert!(matches!(failure(&error, "do_adopt"), Failed::Lost(_)));
    }
}
