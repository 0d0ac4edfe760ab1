//! Whether the values of `[finish]` fit the types of their columns.

use std::fmt::Write as _;

use strum::VariantArray as _;

use super::render::{VALUES, expression_sql, placeholder_type};
use super::statement::{Statement, Target, statements};
use super::{Expression, Piece, Placeholder, Step, Value};
use crate::Schema;
use crate::database::Database;
use crate::sql::{TypeClass, literal};
use crate::statement::Checked;
use monitor::store_error::StoreError;

/// The placeholders whose text is never a number, a time or a UUID.
const WORDS: &[&str] = &[
    "currency",
    "currency_lower",
    "provider",
    "actor",
    "outcome",
    "reason",
];

/// Asks the server for the type of each expression, or for the reason why it is not valid. The statements are only prepared.
pub(crate) async fn describe_expressions(
    schema: &mut Schema,
    reading: &mut impl Database,
) -> Result<(), StoreError> {
    let all: Vec<Statement> = Step::VARIANTS
        .iter()
        .flat_map(|step| statements(schema, *step))
        .collect();
    for statement in &all {
        let Some(table) = statement.found(schema) else {
            continue;
        };
        let mut from = format!("(SELECT NULL::jsonb AS {VALUES}) AS v");
        if matches!(statement.target, Target::Update(_)) {
            write!(from, ", {} AS t", table.whole_name()).ok();
        }
        let expressions: Vec<&Expression> = statement
            .row
            .values
            .values()
            .flat_map(Value::expressions)
            .collect();
        for expression in expressions {
            let key = (statement.table.clone(), expression.clone());
            if schema.expression_types.contains_key(&key) {
                continue;
            }
            let select = format!(
                "SELECT {} AS value FROM {from}",
                expression_sql(schema, expression)
            );
            let described = match reading
                .describe(&Checked::written("the server", select, ""))
                .await
            {
                Ok(columns) => Ok(columns.into_values().next().unwrap_or_default()),
                Err(why @ (StoreError::Database { .. } | StoreError::Contract { .. })) => {
                    Err(why.to_string())
                }
                Err(why) => return Err(why),
            };
            schema.expression_types.insert(key, described);
        }
    }
    Ok(())
}

impl Schema {
    /// The type of an expression in a row of this table; empty if it is not known.
    pub(super) fn expression_type(&self, table: &str, expression: &Expression) -> &str {
        let described = self
            .expression_types
            .get(&(table.to_owned(), expression.clone()));
        described
            .and_then(|name| name.as_deref().ok())
            .unwrap_or_default()
    }
}

/// Says why the value of a column can never be stored in it, as far as the types show that.
pub(super) fn misfit(schema: &Schema, statement: &Statement, name: &str) -> Option<String> {
    let column = statement.found(schema)?.column(name)?;
    let value = statement.row.values.get(name)?;
    let wanted = TypeClass::of(&column.type_name);
    let is_typed = matches!(
        wanted,
        TypeClass::Integer | TypeClass::Number | TypeClass::Time | TypeClass::Boolean
    );
    let given = match value {
        Value::Sql(expression) => schema.expression_type(&statement.table, expression),
        Value::List(_) | Value::Object(_) => "jsonb",
        Value::Text(pieces) => match pieces.as_slice() {
            [Piece::Placeholder(Placeholder::Named("null"))] if !column.is_nullable => {
                return Some(format!("{name} of {} cannot be NULL", statement.table));
            }
            [Piece::Placeholder(Placeholder::Named(word))] if WORDS.contains(word) => "text",
            // Any other text, such as a provider's id, may be a number.
            [Piece::Placeholder(only)] => Some(placeholder_type(schema, only))
                .filter(|given| TypeClass::of(given) != TypeClass::Text)?,
            _ => return too_long(value, name, &column.declared_type),
        },
        Value::Scalar(_) | Value::Increment => return None,
    };
    let fits = match (TypeClass::of(given), wanted) {
        _ if given.is_empty() => true,
        (TypeClass::Integer | TypeClass::Number, TypeClass::Integer | TypeClass::Number) => true,
        (TypeClass::Text, _) => !is_typed,
        (given, wanted) if given == wanted => true,
        (TypeClass::Time | TypeClass::Bytes, TypeClass::Json) => !matches!(value, Value::Sql(_)),
        _ => !is_typed && wanted != TypeClass::Bytes && column.type_name != "uuid",
    };
    let is_document_as_bytes =
        TypeClass::of(given) == TypeClass::Json && wanted == TypeClass::Bytes;
    let advice = if TypeClass::of(given) == TypeClass::Time && is_typed {
        "For epoch milliseconds, write { sql = \"extract(epoch FROM {now}) * 1000\" }"
    } else {
        "Convert it with { sql = \"…\" }, or name another column"
    };
    (!fits && !is_document_as_bytes).then(|| {
        format!(
            "the value of {name} has type {given}, which does not fit that column of {} ({}). {advice}",
            statement.table, column.declared_type
        )
    })
}

fn too_long(value: &Value, name: &str, declared_type: &str) -> Option<String> {
    let (_, limit) = declared_type.strip_prefix("character")?.split_once('(')?;
    let limit: usize = limit.strip_suffix(')')?.parse().ok()?;
    (value.constant()?.chars().count() > limit)
        .then(|| format!("the value of {name} is too long for its type {declared_type}"))
}

/// Statements of a PL/pgSQL block that fail when a constant does not fit its column, such as a word that an enum lacks.
pub(crate) fn constant_checks(schema: &Schema, statement: &Statement) -> String {
    let mut checks = String::new();
    for computed in statement.values(schema) {
        let name = &computed.column;
        let is_constant = statement.row.values.get(name).is_some_and(|value| {
            let has_expression = !value.expressions().is_empty() && !computed.reads_old_row;
            value.constant().is_some() || (has_expression && value.placeholders().is_empty())
        });
        if !is_constant {
            continue;
        }
        let place = format!(
            "{}:{}: the value of {name} is not valid for its type {}",
            schema.mapping.file, statement.row.line, computed.declared_type
        );
        writeln!(
            checks,
            "  BEGIN\n    PERFORM ({})::{};\n  EXCEPTION WHEN data_exception OR check_violation THEN\n    RAISE EXCEPTION '%: %', {}, SQLERRM;\n  END;",
            computed.sql,
            computed.declared_type,
            literal(&place)
        )
        .ok();
    }
    checks
}
