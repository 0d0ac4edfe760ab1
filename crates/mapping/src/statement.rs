//! A validated statement. Any SQL that is not a literal can reach a server only in this form.

use std::sync::Arc;

/// A statement that is built in, or written over a mapping whose own texts passed the gate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checked {
    file: String,
    sql: Arc<str>,
    parameters: u16,
    is_batchable: bool,
}

impl Checked {
    /// Creates a statement that was generated around `own`. Parameters are counted in `own` only,
    /// because user-supplied text may contain a `$1` that is not a parameter.
    pub(super) fn written(file: &str, sql: String, own: &str) -> Self {
        let parameters = (1..=9)
            .rev()
            .find(|number| own.contains(&format!("${number}")))
            .unwrap_or(0);
        Self {
            file: file.to_owned(),
            is_batchable: batchable(&sql).is_some(),
            sql: sql.into(),
            parameters,
        }
    }

    /// A statement that is a literal in the program.
    pub fn literal(file: &str, sql: &'static str) -> Self {
        Self::written(file, sql.to_owned(), sql)
    }

    /// A query with which `init` samples rows. It is built from names that the server quoted, and
    /// cannot pass the gate, which refuses a column with a name such as `operator`.
    ///
    /// `clippy.toml` forbids this function, and its one caller is exempt.
    pub fn sampling(file: &str, sql: String, parameters: usize) -> Self {
        Self::written(file, sql, &format!("${parameters}"))
    }

    /// Another text that takes the same parameters.
    pub(super) fn replaced(&self, file: &str, sql: &str) -> Self {
        Self {
            file: file.to_owned(),
            is_batchable: batchable(sql).is_some(),
            sql: sql.into(),
            parameters: self.parameters,
        }
    }

    /// Returns a statement that only plans this one, and reads no rows.
    #[must_use]
    pub fn explained(&self) -> Self {
        Self {
            sql: ["EXPLAIN ", &self.sql].concat().into(),
            ..self.clone()
        }
    }

    /// The file it came from, as messages name it.
    pub fn file(&self) -> &str {
        &self.file
    }

    /// The statement, without comments.
    pub fn sql(&self) -> &str {
        &self.sql
    }

    /// The same text, without copying it.
    pub fn shared_sql(&self) -> Arc<str> {
        Arc::clone(&self.sql)
    }

    /// Whether it may share a message with other statements.
    pub fn is_batchable(&self) -> bool {
        self.is_batchable
    }

    pub fn parameters(&self) -> u16 {
        self.parameters
    }
}

/// Returns a query without its comment lines, or `None` if it must not be part of a batch.
///
/// A query with a semicolon is sent alone, with the protocol that refuses a second statement. The
/// only semicolons of a batch are therefore our separators, whatever a mapping contains.
pub fn batchable(sql: &str) -> Option<String> {
    let mut text = String::with_capacity(sql.len());
    let mut is_quoted = false;
    for line in sql.split_inclusive('\n') {
        if is_quoted || !line.trim_start().starts_with("--") {
            is_quoted ^= line.matches('\'').count() % 2 == 1;
            text.push_str(line);
        }
    }
    let start = text.trim_start();
    let is_query = start.starts_with("SELECT") || start.starts_with("WITH");
    (is_query && !text.contains([';', '\0'])).then_some(text)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_query_without_a_semicolon_joins_a_batch() {
        let kept = batchable("-- a; b's\nSELECT '\n-- text'\n");
        assert_eq!(kept.as_deref(), Some("SELECT '\n-- text'\n"));
        for alone in ["SELECT ';'", "SELECT 1; COMMIT", "SET LOCAL jit = off"] {
            assert_eq!(batchable(alone), None, "{alone}");
        }
    }
}
