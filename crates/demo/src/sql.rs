//! Statements that the demo must build as text, because database and role names cannot be
//! parameters.
//!
//! This is the only place in the crate that marks SQL text as safe. All other code uses literals
//! and `$1`.

use sqlx::{AssertSqlSafe, Executor, PgConnection};

/// Runs one of this project's own SQL scripts, such as the schema or the installation, or a statement built with
/// [`quote_identifier`] and [`quote_literal`].
#[expect(
    clippy::disallowed_methods,
    reason = "the demo runs its own scripts on its own databases"
)]
pub async fn execute_script(
    connection: &mut PgConnection,
    script: &str,
) -> Result<(), sqlx::Error> {
    connection
        .execute(sqlx::raw_sql(AssertSqlSafe(script.to_owned())))
        .await
        .map(drop)
}

pub fn quote_identifier(name: &str) -> String {
    format!("\"{}\"", name.replace('"', "\"\""))
}

/// Quotes text as an SQL string literal. This relies on `standard_conforming_strings`, which is on everywhere since
/// PostgreSQL 9.1.
pub fn quote_literal(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''").replace('\0', ""))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_are_doubled() {
        assert_eq!(quote_identifier(r#"a"b"#), r#""a""b""#);
        assert_eq!(quote_literal("it's"), "'it''s'");
    }
}
