//! Recognises the rows that a service wrote together with a payment, such as its outbox event.
//!
//! A service can die after it has finished the payment and before it has stored the response. A resume then inserts only the rows
//! that are missing.

use super::function::new_value;
use super::render::as_text;
use super::statement::{Statement, Target};
use super::{Piece, Placeholder, Step, Value};
use crate::schema::column_sql;
use crate::sql::{TypeClass, literal};
use crate::{Relation, Schema};

/// The names of the columns that say what kind of event or entry a row is.
const KIND_WORDS: &[&str] = &[
    "type", "topic", "event", "kind", "name", "action", "subject", "account", "to_", "new_",
];

/// How to find the row that the service may have written in place of an inserted one.
pub(crate) enum SameRow {
    /// The row records this resume, or is inserted only for unfinished payments.
    NeverWritten,
    Where {
        condition: String,
        /// The columns that the condition reads.
        columns: Vec<String>,
    },
    /// No column holds an id of the operation.
    Unrecognisable,
}

impl Statement {
    /// A row counts as the same if it has the operation's most specific id and is of the same kind.
    pub(crate) fn same_row(&self, schema: &Schema, step: Step) -> SameRow {
        if self.is_about_resume(schema, step) || self.target != Target::Insert(Vec::new()) {
            return SameRow::NeverWritten;
        }
        let Some(mut matches) = self.id_matches(schema) else {
            return SameRow::Unrecognisable;
        };
        for (column, value) in &self.row.values {
            let is_kind = KIND_WORDS
                .iter()
                .any(|word| column.to_lowercase().contains(word));
            if let (Value::Text(_), Some(constant)) = (value, value.constant().filter(|_| is_kind))
            {
                let condition = format!("{}::text = {}", column_sql(column), literal(constant));
                matches.push((column.clone(), condition));
            }
        }
        let (columns, conditions): (Vec<String>, Vec<String>) = matches.into_iter().unzip();
        SameRow::Where {
            condition: conditions.join(" AND "),
            columns,
        }
    }

    /// Whether the row records the resume itself, so that the service writes none like it.
    pub(super) fn is_about_resume(&self, schema: &Schema, step: Step) -> bool {
        let attempts = schema.table(Relation::Attempts);
        !step.ends_operation() || attempts.is_some_and(|attempts| attempts.from == self.table)
    }

    /// The columns that hold the operation's most specific id, each with the condition that a row has it.
    pub(super) fn id_matches(&self, schema: &Schema) -> Option<Vec<(String, String)>> {
        let ids = [&["payment"][..], &["ref"], &["key", "scope"], &["order"]];
        ids.into_iter().find_map(|names| {
            let mut found = names.iter().map(|name| self.holds(schema, name));
            let first = found.next()??;
            Some(std::iter::once(first).chain(found.flatten()).collect())
        })
    }

    /// The column that is set to a placeholder, or to a document with it, and the condition that a row has the same there.
    fn holds(&self, schema: &Schema, name: &'static str) -> Option<(String, String)> {
        let placeholder = Placeholder::Named(name);
        let class = |column: &str| {
            Some(TypeClass::of(
                &self.found(schema)?.column(column)?.type_name,
            ))
        };
        let columns = || self.row.values.iter();
        let whole = columns().find(|(column, value)| {
            let is_stable = |piece: &Piece<Placeholder>| {
                matches!(piece, Piece::Literal(_))
                    || *piece == Piece::Placeholder(placeholder.clone())
            };
            class(column) != Some(TypeClass::Json)
                && value.placeholders().contains(&&placeholder)
                && matches!(value, Value::Text(pieces) if pieces.iter().all(is_stable))
        });
        if let Some((column, _)) = whole {
            let condition = format!("{} = {}", column_sql(column), new_value(column));
            return Some((column.clone(), condition));
        }
        columns().find_map(|(column, value)| {
            let path: Vec<String> = value.path_to(name)?.into_iter().map(literal).collect();
            let condition = format!(
                "{}::jsonb #>> ARRAY[{}]::text[] = {}",
                column_sql(column),
                path.join(", "),
                as_text(&placeholder)
            );
            matches!(class(column)?, TypeClass::Json | TypeClass::Text)
                .then(|| (column.clone(), condition))
        })
    }
}
