//! A validated statement. Any SQL that is not a literal in this crate can reach a server only in
//! this form.

use std::sync::Arc;

/// A statement that is built in, or written over a mapping whose own texts passed the gate.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checked {
    file: String,
    pub(super) sql: Arc<str>,
    parameters: u16,
    /// Whether it may share a message with other statements.
    pub(super) is_batchable: bool,
}

impl Checked {
    /// One that was written around `own`, in which the parameters stand. A text of others may hold a `$1` that is none.
    pub(super) fn written(file: &str, sql: String, own: &str) -> Self {
        let parameters = (1..=9)
            .rev()
            .find(|number| own.contains(&format!("${number}")))
            .unwrap_or(0);
        Self {
            file: file.to_owned(),
            is_batchable: crate::batch::batchable(&sql).is_some(),
            sql: sql.into(),
            parameters,
        }
    }

    /// Another text that takes the same parameters.
    pub(super) fn replaced(&self, file: &str, sql: &str) -> Self {
        Self {
            file: file.to_owned(),
            is_batchable: crate::batch::batchable(sql).is_some(),
            sql: sql.into(),
            parameters: self.parameters,
        }
    }

    /// The same, only planned: nothing is read.
    pub(super) fn explained(&self) -> Self {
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

    pub fn parameters(&self) -> u16 {
        self.parameters
    }
}
