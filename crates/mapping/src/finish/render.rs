//! Turns the values of `[finish]` into SQL.
//!
//! The SQL names only the old row `t` and the document [`PLACEHOLDER_VALUES_VARIABLE`]. In the installed function that is a variable, and in a plain
//! SELECT it can be a column, so both compute the same values.

use std::collections::BTreeMap;

use super::expression::{Expression, ExpressionPart};
use super::statement::{WriteStatement, WriteTarget};
use super::{ConfiguredValue, Placeholder, TemplatePiece, find_table_with_lease_columns};
use crate::catalog::CatalogColumn;
use crate::schema::column_sql;
use crate::sql::{self, SqlTypeFamily, minor_units_per_major_sql, quote_identifier, quote_literal};
use crate::{ColumnRoleSource, Relation, Schema, zone};

/// The SQL name of the `jsonb` document that holds the values of all `[finish]` placeholders, such as `{now}`.
pub const PLACEHOLDER_VALUES_VARIABLE: &str = "unstuck_values";

/// The `[finish]` placeholders whose value is a timestamp. `locked_at` is internal: it is the time at which a lock must
/// be taken in order to expire at `until`.
const TIMESTAMP_PLACEHOLDERS: &[&str] = &["now", "until", "locked_at"];

/// The placeholders whose values only a lookup of the charge itself has.
pub(super) const CHARGE_PLACEHOLDERS: &[&str] =
    &["found_ref", "charge_id", "card_brand", "card_last4"];

/// The value that a step of `[finish]` writes to one column, as SQL.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ColumnValue {
    pub column: String,
    /// The column's SQL type, in the form in which it is written in a cast.
    pub declared_type: String,
    /// The value to write, as an SQL expression of type `text` that can be cast to the column's type.
    pub sql: String,
    /// The team's custom SQL expressions within this value that must not evaluate to NULL.
    pub required: Vec<String>,
    /// Whether the SQL reads the row as it was before the write, which has the alias `t`.
    pub reads_old_row: bool,
}

/// Returns the SQL of [`PLACEHOLDER_VALUES_VARIABLE`], without the keys `record` and `payment_row`, which hold `to_jsonb` of those rows.
///
/// It reads `scope`, `key`, `amount` (minor units), `currency`, `provider`, `order_id`, `payment_id` and `attempt` from a row
/// `p_target`, and adds them to the `jsonb` document `p_values`, which has `now`, `ref`, `charge`, `reason`, `outcome`, `actor` and `until`.
pub(crate) fn placeholder_values_sql(schema: &Schema) -> String {
    let amount = if find_table_with_column_role(schema, "amount").uses_major_units() {
        format!(
            "(SELECT round(p_target.amount / u.units, log(u.units)::int) FROM (SELECT ({})::numeric AS units) u)",
            minor_units_per_major_sql("p_target.currency")
        )
    } else {
        "p_target.amount".to_owned()
    };
    let order = sql::cast_id_to_type(id_placeholder_type(schema, "order"), "p_target.order_id");
    let payment = sql::cast_id_to_type(
        id_placeholder_type(schema, "payment"),
        "p_target.payment_id",
    );
    let lease = find_table_with_lease_columns(schema)
        .and_then(|relation| schema.table(relation)?.duration_setting("lease"))
        .map_or(0, |lease| lease.0);
    format!(
        "p_values || jsonb_build_object(\n    \
         'scope', p_target.scope, 'key', p_target.key, 'provider', p_target.provider, 'amount_minor', p_target.amount,\n    \
         'currency', p_target.currency, 'currency_lower', lower(p_target.currency),\n    \
         'amount', {amount},\n    'order', {order},\n    'payment', {payment},\n    \
         'attempt', greatest(p_target.attempt, 0) + 1,\n    'locked_at', (p_values ->> 'until')::timestamptz - interval '{lease} seconds')"
    )
}

/// Returns the mapped table that has a column for `role`, trying the payments before the idempotency records. If
/// neither has one, it returns the payments.
fn find_table_with_column_role<'s>(
    schema: &'s Schema,
    role: &str,
) -> crate::relation::MappedRelation<'s> {
    [Relation::Payments, Relation::IdempotencyKeys]
        .map(|relation| schema.mapped_relation(relation))
        .into_iter()
        .find(|bound| bound.table.has_column_role(role))
        .unwrap_or(schema.mapped_relation(Relation::Payments))
}

/// Returns the SQL type of the column from which the placeholder `{order}` or `{payment}` takes its value.
fn id_placeholder_type<'s>(schema: &'s Schema, placeholder: &str) -> &'s str {
    let (bound, role) = if placeholder == "order" {
        (find_table_with_column_role(schema, "order_id"), "order_id")
    } else {
        (schema.mapped_relation(Relation::Payments), "id")
    };
    bound
        .column_role_source(role)
        .map_or("", |source| bound.column_source_type(source))
}

/// Returns the mapped column that a placeholder stands for, if there is one.
pub(super) fn placeholder_column<'s>(
    schema: &'s Schema,
    placeholder: &Placeholder,
) -> Option<(Relation, &'s str)> {
    let (payments, records) = (Relation::Payments, Relation::IdempotencyKeys);
    let (role, tables): (&str, &[Relation]) = match placeholder {
        Placeholder::Named("payment") => ("id", &[payments]),
        Placeholder::Named("order") => ("order_id", &[payments, records]),
        Placeholder::Named("ref") => ("provider_ref", &[payments, records]),
        Placeholder::Named(role @ ("amount" | "currency")) => (role, &[payments, records]),
        Placeholder::Named(role @ ("scope" | "key")) => (role, &[records]),
        Placeholder::Named(_) | Placeholder::Record(_) | Placeholder::Payment(_) => return None,
    };
    let column_in = |relation: &Relation| {
        let column = schema.table(*relation)?.column_name_for_role(role)?;
        Some((*relation, column))
    };
    tables.iter().find_map(column_in)
}

/// Returns the SQL type that a `[finish]` placeholder has in an expression.
pub(super) fn placeholder_type<'s>(schema: &'s Schema, placeholder: &Placeholder) -> &'s str {
    match placeholder {
        Placeholder::Named(name) if TIMESTAMP_PLACEHOLDERS.contains(name) => "timestamptz",
        Placeholder::Named("amount")
            if find_table_with_column_role(schema, "amount").uses_major_units() =>
        {
            "numeric"
        }
        Placeholder::Named("amount" | "amount_minor" | "attempt") => "int8",
        Placeholder::Named("uuid") => "uuid",
        Placeholder::Named("ends_order") => "bool",
        Placeholder::Named(name @ ("order" | "payment")) => match id_placeholder_type(schema, name)
        {
            own @ ("uuid" | "numeric") => own,
            integer if sql::is_integer(integer) => "int8",
            _ => "text",
        },
        Placeholder::Named(_) => "text",
        Placeholder::Record(column) => schema.column_type_name(Relation::IdempotencyKeys, column),
        Placeholder::Payment(column) => schema.column_type_name(Relation::Payments, column),
    }
}

/// Returns the SQL of an expression that the team wrote in `[finish]`, without a cast.
pub(super) fn expression_sql(schema: &Schema, expression: &Expression) -> String {
    let words = expression.parts.iter().map(|part| match part {
        ExpressionPart::Sql(sql) => sql.clone(),
        ExpressionPart::Column(name) => column_sql(name),
        ExpressionPart::Placeholder(placeholder) => typed_placeholder_sql(schema, placeholder),
    });
    format!("({})", words.collect::<Vec<_>>().join(" "))
}

pub(super) fn typed_placeholder_sql(schema: &Schema, placeholder: &Placeholder) -> String {
    let of_row = |relation: Relation, key: &str, column: &str| {
        let table = schema.qualified_table_name(relation);
        let row = format!("nullif({PLACEHOLDER_VALUES_VARIABLE} -> '{key}', 'null')");
        format!(
            "((jsonb_populate_record(NULL::{table}, {row})).{})",
            quote_identifier(column)
        )
    };
    match placeholder {
        Placeholder::Named("null") => "NULL".to_owned(),
        Placeholder::Named(_) => format!(
            "({}::{})",
            placeholder_text_sql(placeholder),
            placeholder_type(schema, placeholder)
        ),
        Placeholder::Record(column) => of_row(Relation::IdempotencyKeys, "record", column),
        Placeholder::Payment(column) => of_row(Relation::Payments, "payment_row", column),
    }
}

fn placeholder_json_sql(placeholder: &Placeholder) -> String {
    match placeholder {
        Placeholder::Named("uuid") => "to_jsonb(gen_random_uuid())".to_owned(),
        Placeholder::Named("null") => "'null'::jsonb".to_owned(),
        Placeholder::Named("found_ref") => format!(
            "coalesce(nullif({PLACEHOLDER_VALUES_VARIABLE} -> 'found_ref', 'null'), {PLACEHOLDER_VALUES_VARIABLE} -> 'ref')"
        ),
        Placeholder::Named("charge_id") => format!(
            "coalesce(nullif({PLACEHOLDER_VALUES_VARIABLE} -> 'charge' -> 'charge_id', 'null'), {PLACEHOLDER_VALUES_VARIABLE} -> 'ref')"
        ),
        Placeholder::Named(name) if CHARGE_PLACEHOLDERS.contains(name) => {
            format!("({PLACEHOLDER_VALUES_VARIABLE} -> 'charge' -> '{name}')")
        }
        Placeholder::Named(name) => format!("({PLACEHOLDER_VALUES_VARIABLE} -> '{name}')"),
        Placeholder::Record(column) => format!(
            "({PLACEHOLDER_VALUES_VARIABLE} -> 'record' -> {})",
            quote_literal(column)
        ),
        Placeholder::Payment(column) => {
            format!(
                "({PLACEHOLDER_VALUES_VARIABLE} -> 'payment_row' -> {})",
                quote_literal(column)
            )
        }
    }
}

pub(super) fn placeholder_text_sql(placeholder: &Placeholder) -> String {
    format!("({} #>> '{{}}')", placeholder_json_sql(placeholder))
}

fn concat_template_sql(pieces: &[TemplatePiece<Placeholder>]) -> String {
    let parts = pieces.iter().map(|piece| match piece {
        TemplatePiece::Literal(text) => format!(", {}", quote_literal(text)),
        TemplatePiece::Placeholder(placeholder) => {
            format!(", {}", placeholder_text_sql(placeholder))
        }
    });
    format!("concat(''::text{})", parts.collect::<String>())
}

/// Returns the SQL of a value inside a JSON document. A placeholder that stands alone keeps its type, so an amount is a
/// number.
fn json_value_sql(schema: &Schema, value: &ConfiguredValue) -> String {
    match value {
        ConfiguredValue::Scalar(text) => format!("{}::jsonb", quote_literal(text)),
        ConfiguredValue::Text(pieces) => match pieces.as_slice() {
            [TemplatePiece::Placeholder(only)] => placeholder_json_sql(only),
            several => format!("to_jsonb({})", concat_template_sql(several)),
        },
        // `to_jsonb` takes no literal without a type.
        ConfiguredValue::Sql(expression) => format!(
            "(jsonb_build_array({}) -> 0)",
            expression_sql(schema, expression)
        ),
        ConfiguredValue::List(items) => {
            let items: Vec<String> = items
                .iter()
                .map(|item| json_value_sql(schema, item))
                .collect();
            format!("jsonb_build_array({})", items.join(", "))
        }
        ConfiguredValue::Object(fields) => {
            json_object_sql(fields, |_, field| json_value_sql(schema, field))
        }
        ConfiguredValue::Increment => "NULL".to_owned(),
    }
}

fn json_object_sql(
    fields: &BTreeMap<String, ConfiguredValue>,
    sql: impl Fn(&str, &ConfiguredValue) -> String,
) -> String {
    let fields = fields
        .iter()
        .map(|(name, value)| format!("{}, {}", quote_literal(name), sql(name, value)));
    format!(
        "jsonb_build_object({})",
        fields.collect::<Vec<_>>().join(", ")
    )
}

/// Returns the SQL of the JSON document `old` with these keys set, at any depth. The document's other keys are kept.
fn merge_json_sql(
    schema: &Schema,
    old: &str,
    fields: &BTreeMap<String, ConfiguredValue>,
) -> String {
    let new = json_object_sql(fields, |name, value| {
        if let ConfiguredValue::Object(inner) = value {
            merge_json_sql(
                schema,
                &format!("({old} -> {})", quote_literal(name)),
                inner,
            )
        } else {
            json_value_sql(schema, value)
        }
    });
    format!("(CASE jsonb_typeof({old}) WHEN 'object' THEN {old} ELSE '{{}}' END || {new})")
}

impl WriteStatement {
    /// Returns the value, as SQL, that this write statement assigns to each of its columns. Columns that do not exist
    /// in the table are left out.
    pub(crate) fn column_values(&self, schema: &Schema) -> Vec<ColumnValue> {
        let known = self.row.values.iter().filter_map(|(name, value)| {
            let column = self.catalog_table(schema)?.column(name)?;
            Some(self.render_column_value(schema, column, value))
        });
        known.collect()
    }

    fn render_column_value(
        &self,
        schema: &Schema,
        column: &CatalogColumn,
        value: &ConfiguredValue,
    ) -> ColumnValue {
        let old = column_sql(&column.name);
        let is_update = matches!(self.target, WriteTarget::Update(_));
        let mut reads_old_row = value
            .expressions()
            .iter()
            .any(|expression| expression.columns().next().is_some());
        let mut sql = self.column_text_sql(schema, column, value);
        if let ConfiguredValue::Object(fields) = value
            && self.needs_json_merge(schema, column)
        {
            let old = format!("nullif({old}::text, '')::jsonb");
            sql = format!("{}::text", merge_json_sql(schema, &old, fields));
            reads_old_row = true;
        } else if is_update && *value == ConfiguredValue::from_placeholder("ref") {
            // An operation that ends without a charge keeps what the column has.
            sql = format!("coalesce({sql}, {old}::text)");
            reads_old_row = true;
        }
        let required = value.expressions().into_iter();
        ColumnValue {
            column: column.name.clone(),
            declared_type: column.declared_type.clone(),
            sql,
            required: required
                .filter(|expression| !expression.may_be_null)
                .map(|expression| expression_sql(schema, expression))
                .collect(),
            reads_old_row: reads_old_row || *value == ConfiguredValue::Increment,
        }
    }

    /// Returns true if a column holds more JSON than this statement writes, so that the new value is merged into it. An
    /// idempotency record's stored response is replaced whole.
    fn needs_json_merge(&self, schema: &Schema, column: &CatalogColumn) -> bool {
        let WriteTarget::Update(relation) = self.target else {
            return false;
        };
        let bound = schema.mapped_relation(relation);
        let class = SqlTypeFamily::from_type_name(&column.type_name);
        let is_read_in_part = bound.table.roles.values().any(|placed| {
            matches!(
                placed.source,
                ColumnRoleSource::Sql(_) | ColumnRoleSource::Where(_)
            ) && placed.source.reads_column(&column.name)
        });
        let is_whole = |role| bound.table.column_name_for_role(role) == Some(column.name.as_str());
        match class {
            _ if is_whole("response_body") || is_whole("failure_reason") => false,
            SqlTypeFamily::Json => is_read_in_part || relation != Relation::IdempotencyKeys,
            SqlTypeFamily::Text => is_read_in_part,
            SqlTypeFamily::Integer
            | SqlTypeFamily::Number
            | SqlTypeFamily::Time
            | SqlTypeFamily::Boolean
            | SqlTypeFamily::Bytes
            | SqlTypeFamily::Other => false,
        }
    }

    /// Returns SQL that gives the value as text which the column's type can parse.
    fn column_text_sql(
        &self,
        schema: &Schema,
        column: &CatalogColumn,
        value: &ConfiguredValue,
    ) -> String {
        let wanted = column.type_name.as_str();
        let class = SqlTypeFamily::from_type_name(wanted);
        let zone = zone::table_time_zone_sql(schema, &self.table);
        let is_local = |type_name: &str| ["timestamp", "date"].contains(&type_name);
        let bytes = |text: String| {
            if class == SqlTypeFamily::Bytes {
                format!("convert_to({text}, 'UTF8')::text")
            } else {
                text
            }
        };
        if let Some(constant) = value.as_constant() {
            return format!("{}::text", quote_literal(constant));
        }
        match value {
            ConfiguredValue::Increment => format!(
                "(coalesce({}::text::bigint, 0) + 1)::text",
                column_sql(&column.name)
            ),
            ConfiguredValue::Sql(expression) => {
                let sql = expression_sql(schema, expression);
                let given = schema.expression_type(&self.table, expression);
                match (given, SqlTypeFamily::from_type_name(given)) {
                    ("timestamptz", _) if is_local(wanted) => {
                        format!("({sql} AT TIME ZONE {zone})::text")
                    }
                    ("timestamp", _) if wanted == "timestamptz" => {
                        format!("({sql} AT TIME ZONE {zone})::text")
                    }
                    (_, SqlTypeFamily::Number) if class == SqlTypeFamily::Integer => {
                        format!("round({sql}::numeric)::text")
                    }
                    (_, SqlTypeFamily::Text | SqlTypeFamily::Json) => bytes(format!("{sql}::text")),
                    _ => format!("{sql}::text"),
                }
            }
            ConfiguredValue::Text(pieces) => match pieces.as_slice() {
                [TemplatePiece::Placeholder(instant @ Placeholder::Named(name))]
                    if TIMESTAMP_PLACEHOLDERS.contains(name) && is_local(wanted) =>
                {
                    format!(
                        "({}::timestamptz AT TIME ZONE {zone})::text",
                        placeholder_text_sql(instant)
                    )
                }
                [TemplatePiece::Placeholder(Placeholder::Named("null"))] => "NULL::text".to_owned(),
                [TemplatePiece::Placeholder(only)] if class == SqlTypeFamily::Json => {
                    format!("{}::text", placeholder_json_sql(only))
                }
                [TemplatePiece::Placeholder(only)] if placeholder_type(schema, only) == "bytea" => {
                    placeholder_text_sql(only)
                }
                [TemplatePiece::Placeholder(only)] => bytes(placeholder_text_sql(only)),
                several => bytes(concat_template_sql(several)),
            },
            ConfiguredValue::Scalar(_) | ConfiguredValue::List(_) | ConfiguredValue::Object(_) => {
                bytes(format!("{}::text", json_value_sql(schema, value)))
            }
        }
    }
}
