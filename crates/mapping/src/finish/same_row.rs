//! Recognises the rows that a service wrote together with a payment, such as its outbox event.
//!
//! A service can die after it has finished the payment and before it has stored the response. A resume then inserts only the rows
//! that are missing.

use super::function::new_row_field_sql;
use super::render::placeholder_text_sql;
use super::statement::{WriteStatement, WriteTarget};
use super::{ConfiguredValue, DirectWriteAction, Placeholder, TemplatePiece};
use crate::schema::column_sql;
use crate::sql::{SqlTypeFamily, quote_literal};
use crate::{Relation, Schema};

/// The parts of column names that mark a column as holding the kind of event or entry that a row is.
const EVENT_TYPE_COLUMN_NAME_PARTS: &[&str] = &[
    "type", "topic", "event", "kind", "name", "action", "subject", "account", "to_", "new_",
];

/// How to detect that the payment service has already written a row that `[finish]` would insert.
pub(crate) enum DuplicateRowCheck {
    /// No check for a duplicate is needed, because the payment service never writes such a row. The row either records
    /// this resume, or is inserted only for unfinished payments.
    NeverWritten,
    Where {
        condition: String,
        /// A further condition that begins with AND, or nothing if the row has no tenant.
        in_tenant: String,
        /// The columns that the conditions read.
        columns: Vec<String>,
    },
    /// A duplicate row cannot be detected, because none of the inserted columns holds an id of the payment operation.
    Unrecognisable,
}

impl WriteStatement {
    /// Returns how to detect that the service has already written this row. A row counts as the same if it has the
    /// operation's most specific id and is of the same kind.
    pub(crate) fn how_to_detect_existing_row(
        &self,
        schema: &Schema,
        step: DirectWriteAction,
    ) -> DuplicateRowCheck {
        if self.is_row_never_written_by_service(schema, step)
            || self.target != WriteTarget::Insert(Vec::new())
        {
            return DuplicateRowCheck::NeverWritten;
        }
        let Some(mut matches) = self.operation_id_column_conditions(schema) else {
            return DuplicateRowCheck::Unrecognisable;
        };
        for (column, kind) in self.kind_columns() {
            let condition = format!("{}::text = {}", column_sql(column), quote_literal(kind));
            matches.push((column.to_owned(), condition));
        }
        let (mut columns, conditions): (Vec<String>, Vec<String>) = matches.into_iter().unzip();
        let mut in_tenant = String::new();
        if let Some(tenant) = schema.tenant_column(Relation::Payments)
            && self.row.values.contains_key(tenant)
        {
            in_tenant = format!(
                " AND {} = {}",
                column_sql(tenant),
                new_row_field_sql(tenant)
            );
            columns.push(tenant.to_owned());
        }
        DuplicateRowCheck::Where {
            condition: conditions.join(" AND "),
            in_tenant,
            columns,
        }
    }

    /// Returns the table and the kind of the inserted row, such as `outbox (payment.succeeded)`.
    pub(super) fn row_name(&self) -> String {
        let kinds: Vec<&str> = self.kind_columns().map(|(_, kind)| kind).collect();
        if kinds.is_empty() {
            return self.table.clone();
        }
        format!("{} ({})", self.table, kinds.join(", "))
    }

    /// Returns the columns that say which kind of event or entry the row is, each with its constant value.
    pub(super) fn kind_columns(&self) -> impl Iterator<Item = (&str, &str)> {
        self.row.values.iter().filter_map(|(column, value)| {
            let is_kind = EVENT_TYPE_COLUMN_NAME_PARTS
                .iter()
                .any(|word| column.to_lowercase().contains(word));
            let is_text = matches!(value, ConfiguredValue::Text(_));
            let kind = value.as_constant().filter(|_| is_kind && is_text)?;
            Some((column.as_str(), kind))
        })
    }

    /// Whether the row that this statement writes is a record of the resume itself, so that the payment service never
    /// writes an equivalent row.
    pub(super) fn is_row_never_written_by_service(
        &self,
        schema: &Schema,
        step: DirectWriteAction,
    ) -> bool {
        let attempts = schema.table(Relation::Attempts);
        !step.marks_paid_or_failed() || attempts.is_some_and(|attempts| attempts.from == self.table)
    }

    /// Returns the columns in which the written row stores the most specific id of its payment operation. Each column
    /// comes with the SQL condition that matches rows with that id.
    fn operation_id_column_conditions(&self, schema: &Schema) -> Option<Vec<(String, String)>> {
        let named =
            |names: &[&'static str]| names.iter().copied().map(Placeholder::Named).collect();
        let id_of = |relation, placeholder: fn(String) -> Placeholder| {
            let column = schema
                .table(relation)
                .and_then(|table| table.column_name_for_role("id"));
            Vec::from_iter(column.map(|column| placeholder(column.to_owned())))
        };
        let ids: [Vec<Placeholder>; 6] = [
            named(&["payment"]),
            named(&["ref"]),
            named(&["key", "scope"]),
            named(&["order"]),
            id_of(Relation::Payments, Placeholder::Payment),
            id_of(Relation::IdempotencyKeys, Placeholder::Record),
        ];
        ids.into_iter().find_map(|placeholders| {
            let mut found = placeholders
                .iter()
                .map(|placeholder| self.find_column_set_to_placeholder(schema, placeholder));
            let first = found.next()??;
            Some(std::iter::once(first).chain(found.flatten()).collect())
        })
    }

    /// Finds the column that this statement sets to the placeholder, or to a JSON document that contains the
    /// placeholder. Returns that column, and the SQL condition that an existing row has the same value in it.
    fn find_column_set_to_placeholder(
        &self,
        schema: &Schema,
        placeholder: &Placeholder,
    ) -> Option<(String, String)> {
        let class = |column: &str| {
            Some(SqlTypeFamily::from_type_name(
                &self.catalog_table(schema)?.column(column)?.type_name,
            ))
        };
        let columns = || self.row.values.iter();
        let whole = columns().find(|(column, value)| {
            let is_stable = |piece: &TemplatePiece<Placeholder>| {
                matches!(piece, TemplatePiece::Literal(_))
                    || *piece == TemplatePiece::Placeholder(placeholder.clone())
            };
            class(column) != Some(SqlTypeFamily::Json)
                && value.placeholders().contains(&placeholder)
                && matches!(value, ConfiguredValue::Text(pieces) if pieces.iter().all(is_stable))
        });
        if let Some((column, _)) = whole {
            let condition = format!("{} = {}", column_sql(column), new_row_field_sql(column));
            return Some((column.clone(), condition));
        }
        let Placeholder::Named(name) = *placeholder else {
            return None;
        };
        columns().find_map(|(column, value)| {
            let path: Vec<String> = value
                .json_path_to_placeholder(name)?
                .into_iter()
                .map(quote_literal)
                .collect();
            let condition = format!(
                "{}::jsonb #>> ARRAY[{}]::text[] = {}",
                column_sql(column),
                path.join(", "),
                placeholder_text_sql(placeholder)
            );
            matches!(class(column)?, SqlTypeFamily::Json | SqlTypeFamily::Text)
                .then(|| (column.clone(), condition))
        })
    }
}
