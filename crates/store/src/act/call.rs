//! Sends one guarded call, and decides from its failure whether it may have reached the database.

use serde_json::Value;
use sqlx::postgres::PgRow;
use sqlx::{Executor, PgConnection};

use crate::address::Session;
use crate::error::{is_lost, meaning, sqlstate};
use crate::options::Pooling;
use crate::postgres::PgStore;
use crate::rows::Reader;
use crate::statement::Checked;
use crate::vouched;
use monitor::store_error::StoreError;
use payments::fault::step;
use payments::ids::LogId;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Word {
    Done,
    Refused,
    Conflict,
}

#[derive(Debug)]
pub(crate) struct Answered {
    pub(crate) word: Word,
    pub(crate) why: Option<String>,
    pub(crate) log: Option<LogId>,
    pub(crate) read_back: Option<Value>,
}

/// Why there is no answer. Sentences.
#[derive(Debug)]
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
    let bound = store
        .bound()
        .await
        .map_err(|why| Failed::Nothing(format!("{why}.")))?;
    let checked = bound
        .facts
        .read_only
        .clone()
        .map_or_else(|| bound.call(function), Err);
    let checked = checked.map_err(Failed::Nothing)?;
    let sending = send(&mut line.connection, &checked, order, line.pooling);
    let late = |_| {
        Failed::Lost(format!(
            "The database did not respond to {function} in time."
        ))
    };
    let rows = tokio::time::timeout(store.options.act_within, sending)
        .await
        .map_err(late)??;
    // An answer that cannot be read was still an answer of a call that ran.
    let row = rows
        .first()
        .ok_or_else(|| Failed::Lost(format!("The function {function} returned no row.")))?;
    answered(checked.file(), row).map_err(|why| Failed::Lost(format!("{why}.")))
}

async fn send(
    connection: &mut PgConnection,
    checked: &Checked,
    order: Value,
    pooling: Pooling,
) -> Result<Vec<PgRow>, Failed> {
    let not_sent = |error| Failed::Nothing(said(&error, checked.file()));
    let sent = |error| failure(&error, checked.file());
    match pooling {
        // Prepared first: a failure up to here is certain to have changed nothing. Then one message, one
        // implicit transaction; reading to the end of it means its commit was confirmed.
        Pooling::Session => {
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
        // A pooler may change the server between two messages, unless a transaction holds it.
        Pooling::Transaction => {
            step("begin", checked.file(), connection.execute("BEGIN"))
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
        Some(_) if !is_lost(error) => Failed::Nothing(said(error, function)),
        Some(_) | None => Failed::Lost(said(error, function)),
    }
}

fn said(error: &sqlx::Error, function: &str) -> String {
    format!("{}.", meaning(error, function))
}

fn answered(file: &str, row: &PgRow) -> Result<Answered, StoreError> {
    let reader = Reader::new(file, row);
    let word = match reader.get::<String>("outcome")?.as_str() {
        "done" => Word::Done,
        "refused" => Word::Refused,
        "conflict" => Word::Conflict,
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
