//! A validated statement. Any SQL that is not a literal can reach a server only in this form.

use std::sync::Arc;

pub use sqltext::sql_if_safe_to_batch;

use crate::working_set::Subset;

/// The column in which the result of [`Checked::for_each`] says which values a row is for. The first have the number 1.
pub const POSITION_COLUMN: &str = "unstuck_position";

/// An entry of a statement's WITH list that can read its rows by key.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct KeyedEntry {
    pub subset: Subset,
    /// The entry up to its opening parenthesis.
    pub head: String,
    pub whole_table: String,
    pub lookup: String,
}

/// An SQL statement that is safe to send: it is either built in, or generated from a table mapping whose own SQL has
/// passed validation.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checked {
    file: String,
    sql: Arc<str>,
    parameters: u16,
    is_batchable: bool,
    keyed: Arc<[KeyedEntry]>,
    /// The length of the entries for the mapped relations, with which `sql` begins. Only they hold a team's own SQL.
    relations_length: usize,
}

impl Checked {
    /// Creates a statement from generated SQL. `own` is the part of `sql` that this program wrote, and parameters are
    /// counted only there, because user-supplied text may contain a `$1` that is not a parameter.
    pub(super) fn from_generated_sql(file: &str, sql: String, own: &str) -> Self {
        let parameters = sqltext::parameter_count(own);
        Self {
            file: file.to_owned(),
            is_batchable: sql_if_safe_to_batch(&sql).is_some(),
            sql: sql.into(),
            parameters,
            keyed: Arc::default(),
            relations_length: 0,
        }
    }

    pub(super) fn with_relations(self, length: usize, entries: Vec<KeyedEntry>) -> Self {
        Self {
            relations_length: length,
            // The name of a key's column is the only text that a lookup adds.
            is_batchable: self.is_batchable
                && entries.iter().all(|entry| !entry.lookup.contains(';')),
            keyed: entries.into(),
            ..self
        }
    }

    pub fn can_read_by_key(&self) -> bool {
        !self.keyed.is_empty()
    }

    /// Returns the statement that reads by key each subset for which `keys` has a value. Those values are appended to
    /// `given`, as further parameters.
    #[must_use]
    pub fn by_key<T>(&self, keys: impl Fn(Subset) -> Option<T>, given: &mut Vec<T>) -> Self {
        let mut sql = self.sql.to_string();
        let mut parameters = self.parameters;
        for entry in self.keyed.iter() {
            let Some(keys) = keys(entry.subset) else {
                continue;
            };
            given.push(keys);
            parameters += 1;
            let KeyedEntry {
                head,
                whole_table,
                lookup,
                ..
            } = entry;
            sql = sql.replacen(
                &format!("{head}{whole_table}"),
                &format!(
                    "{head}SELECT found.* FROM jsonb_to_recordset(${parameters}::jsonb{lookup}"
                ),
                1,
            );
        }
        Self {
            sql: sql.into(),
            parameters,
            keyed: Arc::default(),
            ..self.clone()
        }
    }

    /// Returns the statement that runs this named query once for each position of some lists. The text parameters with
    /// these numbers take the lists, and the others keep their meaning.
    #[must_use]
    pub fn for_each(&self, parameters: &[usize]) -> Self {
        let (relations, query) = self.sql.split_at(self.relations_length);
        let mut query = query.to_owned();
        let (mut lists, mut columns) = (Vec::new(), Vec::new());
        for number in parameters {
            let column = format!("unstuck_value_{number}");
            query = query.replace(&format!("${number}"), &format!("unstuck_each.{column}"));
            // The subquery hides the list's length. A plan for these values would otherwise seem to cost ten times as much
            // as a general one, which the server would then prefer however bad it is.
            lists.push(format!("(SELECT ${number}::text[])"));
            columns.push(column);
        }
        let (lists, columns) = (lists.join(", "), columns.join(", "));
        let sql = format!(
            "SELECT found.*, unstuck_each.{POSITION_COLUMN} \
             FROM unnest({lists}) WITH ORDINALITY AS unstuck_each ({columns}, {POSITION_COLUMN}) \
             CROSS JOIN LATERAL (\n{relations}{query}\n) found"
        );
        Self {
            sql: sql.into(),
            ..self.clone()
        }
    }

    /// Creates a checked statement from an SQL string that is compiled into the program.
    pub fn from_static_sql(file: &str, sql: &'static str) -> Self {
        Self::from_generated_sql(file, sql.to_owned(), sql)
    }

    /// A query with which `init` or a rehearsal samples rows. It is built from names that the server quoted, and
    /// cannot pass the gate, which refuses a column with a name such as `operator`.
    ///
    /// `clippy.toml` forbids this function, and only those callers are exempt.
    pub fn sampling(file: &str, sql: String, parameters: usize) -> Self {
        Self::from_generated_sql(file, sql, &format!("${parameters}"))
    }

    /// Returns this statement prefixed with `EXPLAIN`, so that the server plans it and reads no rows.
    #[must_use]
    pub fn to_explain_statement(&self) -> Self {
        Self {
            sql: ["EXPLAIN ", &self.sql].concat().into(),
            ..self.clone()
        }
    }

    /// Returns the file that the statement came from, as messages name it.
    pub fn source_file_name(&self) -> &str {
        &self.file
    }

    /// The statement, without comments.
    pub fn sql(&self) -> &str {
        &self.sql
    }

    /// Returns the statement's SQL as a shared string, without copying it.
    pub fn shared_sql(&self) -> Arc<str> {
        Arc::clone(&self.sql)
    }

    /// Whether the statement may be sent in one message with other statements.
    pub fn is_batchable(&self) -> bool {
        self.is_batchable
    }

    pub fn parameter_count(&self) -> u16 {
        self.parameters
    }
}
