//! Turns the values of `[finish]` into SQL.
//!
//! The SQL names only the old row `t` and the document [`VALUES`]. In the installed function that is a variable, and in a plain
//! SELECT it can be a column, so both compute the same values.

use std::collections::BTreeMap;

use super::expression::{Expression, Part};
use super::statement::{Statement, Target};
use super::{Piece, Placeholder, Value, leased_relation};
use crate::catalog::CatalogColumn;
use crate::schema::column_sql;
use crate::sql::{self, TypeClass, literal, minor_units, quoted};
use crate::{Relation, Schema, Source, zone};

/// The name of the `jsonb` document that holds the value of every placeholder.
pub const VALUES: &str = "unstuck_values";

/// The placeholders that hold an instant. `locked_at` is ours alone: the time that makes a lock end at `until`.
const INSTANTS: &[&str] = &["now", "until", "locked_at"];

/// The value that a step gives one column.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ColumnValue {
    pub column: String,
    /// The column's type, as a cast would name it.
    pub declared_type: String,
    /// An expression of type `text` that the column's type reads.
    pub sql: String,
    /// The team's expressions in it whose result must not be NULL.
    pub required: Vec<String>,
    /// Whether the SQL needs the old row `t`.
    pub reads_old_row: bool,
}

/// Returns the SQL of [`VALUES`], without the keys `record` and `payment_row`, which hold `to_jsonb` of those rows.
///
/// It reads `scope`, `key`, `amount` (minor units), `currency`, `provider`, `order_id`, `payment_id` and `attempt` from a row
/// `p_target`, and adds them to the `jsonb` document `p_values`, which has `now`, `ref`, `reason`, `outcome`, `actor` and `until`.
pub fn placeholder_values(schema: &Schema) -> String {
    let amount = if with_role(schema, "amount").is_major() {
        format!(
            "(SELECT round(p_target.amount / u.units, log(u.units)::int) FROM (SELECT ({})::numeric AS units) u)",
            minor_units("p_target.currency")
        )
    } else {
        "p_target.amount".to_owned()
    };
    let order = sql::id_value(id_type(schema, "order"), "p_target.order_id");
    let payment = sql::id_value(id_type(schema, "payment"), "p_target.payment_id");
    let lease = leased_relation(schema)
        .and_then(|relation| schema.table(relation)?.duration("lease"))
        .map_or(0, |lease| lease.0);
    format!(
        "p_values || jsonb_build_object(\n    \
         'scope', p_target.scope, 'key', p_target.key, 'provider', p_target.provider, 'amount_minor', p_target.amount,\n    \
         'currency', p_target.currency, 'currency_lower', lower(p_target.currency),\n    \
         'amount', {amount},\n    'order', {order},\n    'payment', {payment},\n    \
         'attempt', greatest(p_target.attempt, 0) + 1,\n    'locked_at', (p_values ->> 'until')::timestamptz - interval '{lease} seconds')"
    )
}

/// The payments, unless only the records have this role.
fn with_role<'s>(schema: &'s Schema, role: &str) -> crate::relation::Bound<'s> {
    [Relation::Payments, Relation::IdempotencyKeys]
        .map(|relation| schema.bound(relation))
        .into_iter()
        .find(|bound| bound.table.has(role))
        .unwrap_or(schema.bound(Relation::Payments))
}

/// The type of the column that `{order}` or `{payment}` comes from.
fn id_type<'s>(schema: &'s Schema, placeholder: &str) -> &'s str {
    let (bound, role) = if placeholder == "order" {
        (with_role(schema, "order_id"), "order_id")
    } else {
        (schema.bound(Relation::Payments), "id")
    };
    bound
        .source(role)
        .map_or("", |source| bound.type_of(source))
}

/// The type that a placeholder has in an expression.
pub(super) fn placeholder_type<'s>(schema: &'s Schema, placeholder: &Placeholder) -> &'s str {
    match placeholder {
        Placeholder::Named(name) if INSTANTS.contains(name) => "timestamptz",
        Placeholder::Named("amount") if with_role(schema, "amount").is_major() => "numeric",
        Placeholder::Named("amount" | "amount_minor" | "attempt") => "int8",
        Placeholder::Named("uuid") => "uuid",
        Placeholder::Named(name @ ("order" | "payment")) => match id_type(schema, name) {
            own @ ("uuid" | "numeric") => own,
            integer if sql::is_integer(integer) => "int8",
            _ => "text",
        },
        Placeholder::Named(_) => "text",
        Placeholder::Record(column) => schema.column_type(Relation::IdempotencyKeys, column),
        Placeholder::Payment(column) => schema.column_type(Relation::Payments, column),
    }
}

/// The SQL of a team's expression, in its own type.
pub(super) fn expression_sql(schema: &Schema, expression: &Expression) -> String {
    let words = expression.parts.iter().map(|part| match part {
        Part::Sql(sql) => sql.clone(),
        Part::Column(name) => column_sql(name),
        Part::Placeholder(placeholder) => typed(schema, placeholder),
    });
    format!("({})", words.collect::<Vec<_>>().join(" "))
}

fn typed(schema: &Schema, placeholder: &Placeholder) -> String {
    let of_row = |relation: Relation, key: &str, column: &str| {
        let table = schema.whole_name(relation);
        let row = format!("nullif({VALUES} -> '{key}', 'null')");
        format!(
            "((jsonb_populate_record(NULL::{table}, {row})).{})",
            quoted(column)
        )
    };
    match placeholder {
        Placeholder::Named("null") => "NULL".to_owned(),
        Placeholder::Named(_) => format!(
            "({}::{})",
            as_text(placeholder),
            placeholder_type(schema, placeholder)
        ),
        Placeholder::Record(column) => of_row(Relation::IdempotencyKeys, "record", column),
        Placeholder::Payment(column) => of_row(Relation::Payments, "payment_row", column),
    }
}

fn as_json(placeholder: &Placeholder) -> String {
    match placeholder {
        Placeholder::Named("uuid") => "to_jsonb(gen_random_uuid())".to_owned(),
        Placeholder::Named("null") => "'null'::jsonb".to_owned(),
        Placeholder::Named(name) => format!("({VALUES} -> '{name}')"),
        Placeholder::Record(column) => format!("({VALUES} -> 'record' -> {})", literal(column)),
        Placeholder::Payment(column) => {
            format!("({VALUES} -> 'payment_row' -> {})", literal(column))
        }
    }
}

pub(super) fn as_text(placeholder: &Placeholder) -> String {
    format!("({} #>> '{{}}')", as_json(placeholder))
}

fn joined(pieces: &[Piece<Placeholder>]) -> String {
    let parts = pieces.iter().map(|piece| match piece {
        Piece::Literal(text) => format!(", {}", literal(text)),
        Piece::Placeholder(placeholder) => format!(", {}", as_text(placeholder)),
    });
    format!("concat(''::text{})", parts.collect::<String>())
}

/// A value inside a document. A placeholder that stands alone keeps its type, so an amount is a number.
fn document(schema: &Schema, value: &Value) -> String {
    match value {
        Value::Scalar(text) => format!("{}::jsonb", literal(text)),
        Value::Text(pieces) => match pieces.as_slice() {
            [Piece::Placeholder(only)] => as_json(only),
            several => format!("to_jsonb({})", joined(several)),
        },
        // `to_jsonb` takes no literal without a type.
        Value::Sql(expression) => format!(
            "(jsonb_build_array({}) -> 0)",
            expression_sql(schema, expression)
        ),
        Value::List(items) => {
            let items: Vec<String> = items.iter().map(|item| document(schema, item)).collect();
            format!("jsonb_build_array({})", items.join(", "))
        }
        Value::Object(fields) => object(fields, |_, field| document(schema, field)),
        Value::Increment => "NULL".to_owned(),
    }
}

fn object(fields: &BTreeMap<String, Value>, sql: impl Fn(&str, &Value) -> String) -> String {
    let fields = fields
        .iter()
        .map(|(name, value)| format!("{}, {}", literal(name), sql(name, value)));
    format!(
        "jsonb_build_object({})",
        fields.collect::<Vec<_>>().join(", ")
    )
}

/// The document `old` with these keys set, at any depth. Its other keys stay.
fn merged(schema: &Schema, old: &str, fields: &BTreeMap<String, Value>) -> String {
    let new = object(fields, |name, value| {
        if let Value::Object(inner) = value {
            merged(schema, &format!("({old} -> {})", literal(name)), inner)
        } else {
            document(schema, value)
        }
    });
    format!("(CASE jsonb_typeof({old}) WHEN 'object' THEN {old} ELSE '{{}}' END || {new})")
}

impl Statement {
    /// The value of each column that exists.
    pub fn values(&self, schema: &Schema) -> Vec<ColumnValue> {
        let known = self.row.values.iter().filter_map(|(name, value)| {
            let column = self.found(schema)?.column(name)?;
            Some(self.value_of(schema, column, value))
        });
        known.collect()
    }

    fn value_of(&self, schema: &Schema, column: &CatalogColumn, value: &Value) -> ColumnValue {
        let old = column_sql(&column.name);
        let is_update = matches!(self.target, Target::Update(_));
        let mut reads_old_row = value
            .expressions()
            .iter()
            .any(|expression| expression.columns().next().is_some());
        let mut sql = self.converted(schema, column, value);
        if let Value::Object(fields) = value
            && self.is_shared_document(schema, column)
        {
            let old = format!("nullif({old}::text, '')::jsonb");
            sql = format!("{}::text", merged(schema, &old, fields));
            reads_old_row = true;
        } else if is_update && *value == Value::named("ref") {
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
            reads_old_row: reads_old_row || *value == Value::Increment,
        }
    }

    /// Whether a column holds more than this step writes. A record's stored response is replaced whole.
    fn is_shared_document(&self, schema: &Schema, column: &CatalogColumn) -> bool {
        let Target::Update(relation) = self.target else {
            return false;
        };
        let bound = schema.bound(relation);
        let class = TypeClass::of(&column.type_name);
        let is_read_in_part = bound.table.roles.values().any(|placed| {
            matches!(placed.source, Source::Sql(_) | Source::Where(_))
                && placed.source.reads(&column.name)
        });
        let is_whole = |role| bound.table.column(role) == Some(column.name.as_str());
        match class {
            _ if is_whole("response_body") || is_whole("failure_reason") => false,
            TypeClass::Json => is_read_in_part || relation != Relation::IdempotencyKeys,
            TypeClass::Text => is_read_in_part,
            TypeClass::Integer
            | TypeClass::Number
            | TypeClass::Time
            | TypeClass::Boolean
            | TypeClass::Bytes
            | TypeClass::Other => false,
        }
    }

    /// The value as text that the column's type reads.
    fn converted(&self, schema: &Schema, column: &CatalogColumn, value: &Value) -> String {
        let wanted = column.type_name.as_str();
        let class = TypeClass::of(wanted);
        let zone = zone::of_table(schema, &self.table);
        let is_local = |type_name: &str| ["timestamp", "date"].contains(&type_name);
        let bytes = |text: String| {
            if class == TypeClass::Bytes {
                format!("convert_to({text}, 'UTF8')::text")
            } else {
                text
            }
        };
        if let Some(constant) = value.constant() {
            return format!("{}::text", literal(constant));
        }
        match value {
            Value::Increment => format!(
                "(coalesce({}::text::bigint, 0) + 1)::text",
                column_sql(&column.name)
            ),
            Value::Sql(expression) => {
                let sql = expression_sql(schema, expression);
                let given = schema.expression_type(&self.table, expression);
                match (given, TypeClass::of(given)) {
                    ("timestamptz", _) if is_local(wanted) => {
                        format!("({sql} AT TIME ZONE {zone})::text")
                    }
                    ("timestamp", _) if wanted == "timestamptz" => {
                        format!("({sql} AT TIME ZONE {zone})::text")
                    }
                    (_, TypeClass::Number) if class == TypeClass::Integer => {
                        format!("round({sql}::numeric)::text")
                    }
                    (_, TypeClass::Text | TypeClass::Json) => bytes(format!("{sql}::text")),
                    _ => format!("{sql}::text"),
                }
            }
            Value::Text(pieces) => match pieces.as_slice() {
                [Piece::Placeholder(instant @ Placeholder::Named(name))]
                    if INSTANTS.contains(name) && is_local(wanted) =>
                {
                    format!(
                        "({}::timestamptz AT TIME ZONE {zone})::text",
                        as_text(instant)
                    )
                }
                [Piece::Placeholder(Placeholder::Named("null"))] => "NULL::text".to_owned(),
                [Piece::Placeholder(only)] if class == TypeClass::Json => {
                    format!("{}::text", as_json(only))
                }
                [Piece::Placeholder(only)] if placeholder_type(schema, only) == "bytea" => {
                    as_text(only)
                }
                [Piece::Placeholder(only)] => bytes(as_text(only)),
                several => bytes(joined(several)),
            },
            Value::Scalar(_) | Value::List(_) | Value::Object(_) => {
                bytes(format!("{}::text", document(schema, value)))
            }
        }
    }
}
