//! Joins several statements into one message, so that they cost one round trip.
//!
//! Such a message has no bound parameters. Text is therefore sent in hexadecimal and decoded by
//! the server, so that no character of a value is ever read as SQL. JSON, which can be long, is quoted instead.

use chrono::Datelike as _;
use failpoint::step;
use futures_util::StreamExt as _;
use payments::time::Instant;
use serde::Serialize;
use sqlx::postgres::PgRow;
use sqlx::{Either, Executor as _, PgConnection};

use crate::sql::reading::SqlParameter;

/// The separator between the statements of a batch. It has a line of its own, so that a trailing comment cannot hide
/// it.
const STATEMENT_SEPARATOR: &str = "\n;\n";

/// Several SQL statements that are sent as one message. The server runs them in order, and stops at the first error.
#[derive(Debug, Default)]
pub(crate) struct StatementBatch {
    text: String,
}

/// The result of a batch of SQL statements: the rows of each statement that completed, and the error of the first
/// statement that failed.
pub(crate) struct StatementBatchResponse {
    pub results: Vec<Vec<PgRow>>,
    pub error: Option<sqlx::Error>,
}

impl StatementBatch {
    pub fn push(&mut self, statement: &str) {
        if !self.text.is_empty() {
            self.text.push_str(STATEMENT_SEPARATOR);
        }
        self.text.push_str(statement);
    }

    pub fn text(&self) -> &str {
        &self.text
    }

    /// Sends the batch of statements to the server. `kind` and `about` identify this call to tests that inject faults.
    pub async fn send(
        &self,
        connection: &mut PgConnection,
        kind: &'static str,
        about: &str,
    ) -> StatementBatchResponse {
        let receiving = async {
            let mut received = connection.fetch_many(crate::mark_batch_sql_as_safe(self));
            let mut results = Vec::new();
            let mut rows = Vec::new();
            while let Some(item) = received.next().await {
                match item {
                    Ok(Either::Left(_)) => results.push(std::mem::take(&mut rows)),
                    Ok(Either::Right(row)) => rows.push(row),
                    Err(error) => {
                        let error = Some(error);
                        return StatementBatchResponse { results, error };
                    }
                }
            }
            let error = None;
            StatementBatchResponse { results, error }
        };
        step(kind, about, receiving).await
    }
}

/// Returns an SQL expression whose value is this text.
fn sql_text_literal(text: &str) -> String {
    format!(
        "pg_catalog.convert_from(pg_catalog.decode('{}', 'hex'), 'UTF8')",
        hex::encode(text)
    )
}

/// Returns a constant whose text is this value as JSON. It means the same under every setting of the server, and JSON
/// has no NUL or line break that could end it.
pub(crate) fn sql_json_literal(value: &impl Serialize) -> serde_json::Result<String> {
    let json = serde_json::to_string(value)?;
    Ok(format!(
        "E'{}'",
        json.replace('\\', r"\\").replace('\'', "''")
    ))
}

fn sql_timestamp_literal(at: Instant) -> String {
    let (is_common_era, year) = at.year_ce();
    let era = if is_common_era { "" } else { " BC" };
    let rest = at.format("%m-%d %H:%M:%S%.6f");
    format!("'{year:04}-{rest}+00{era}'")
}

impl SqlParameter {
    pub(crate) fn postgres_type_name(&self) -> &'static str {
        match self {
            Self::Int(_) => "bigint",
            Self::Text(_) | Self::Null => "text",
            Self::Texts(_) => "text[]",
            Self::At(_) => "timestamptz",
            Self::Json(_) => "jsonb",
        }
    }

    /// Returns the value as an argument of `EXECUTE`.
    pub(crate) fn to_sql_literal(&self) -> String {
        match self {
            Self::Int(number) => format!("'{number}'"),
            Self::Text(text) => sql_text_literal(text),
            Self::Texts(texts) => {
                let items: Vec<String> = texts.iter().map(|text| sql_text_literal(text)).collect();
                format!("ARRAY[{}]::text[]", items.join(", "))
            }
            Self::Null => "NULL".to_owned(),
            Self::At(at) => sql_timestamp_literal(*at),
            Self::Json(document) => format!("{}::jsonb", sql_text_literal(document.get())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn text_parameter_is_encoded_as_hex_literal() {
        assert_eq!(
            SqlParameter::Text("';\\é".to_owned()).to_sql_literal(),
            "pg_catalog.convert_from(pg_catalog.decode('273b5cc3a9', 'hex'), 'UTF8')"
        );
    }

    #[test]
    fn quotes_and_backslashes_cannot_end_a_json_literal() {
        let literal = sql_json_literal(&"\\'; \n\0").unwrap();
        assert_eq!(literal, r#"E'"\\\\''; \\n\\u0000"'"#);
    }

    #[test]
    fn timestamp_literal_keeps_microseconds_and_bc_era() {
        let at = |micros| sql_timestamp_literal(Instant::from_timestamp_micros(micros).unwrap());
        assert_eq!(at(1_500_001), "'1970-01-01 00:00:01.500001+00'");
        assert_eq!(
            at(-62_167_219_200_000_000),
            "'0001-01-01 00:00:00.000000+00 BC'"
        );
    }
}
