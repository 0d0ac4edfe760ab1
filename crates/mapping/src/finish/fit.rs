//! Whether the values of `[finish]` fit the types of their columns.

use std::fmt::Write as _;

use strum::VariantArray as _;

use super::render::{PLACEHOLDER_VALUES_VARIABLE, expression_sql, placeholder_type};
use super::statement::{WriteStatement, WriteTarget, configured_statements};
use super::{ConfiguredValue, DirectWriteAction, Expression, Placeholder, TemplatePiece};
use crate::Schema;
use crate::database::Database;
use crate::sql::{SqlTypeFamily, quote_literal};
use crate::statement::Checked;
use monitor::store_error::StoreError;

/// The names of the `[finish]` placeholders whose value is always plain text, and never a number, a time or a UUID.
const TEXT_ONLY_PLACEHOLDERS: &[&str] = &[
    "currency",
    "currency_lower",
    "provider",
    "actor",
    "outcome",
    "reason",
];

/// Asks the server for the type of each expression, or for the reason why it is not valid. The statements are only prepared.
pub(crate) async fn fetch_expression_types(
    schema: &mut Schema,
    reading: &mut impl Database,
) -> Result<(), StoreError> {
    let all: Vec<WriteStatement> = DirectWriteAction::VARIANTS
        .iter()
        .flat_map(|step| configured_statements(schema, *step))
        .collect();
    for statement in &all {
        let Some(table) = statement.catalog_table(schema) else {
            continue;
        };
        let mut from = format!("(SELECT NULL::jsonb AS {PLACEHOLDER_VALUES_VARIABLE}) AS v");
        if matches!(statement.target, WriteTarget::Update(_)) {
            write!(from, ", {} AS t", table.qualified_name()).ok();
        }
        let expressions: Vec<&Expression> = statement
            .row
            .values
            .values()
            .flat_map(ConfiguredValue::expressions)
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
                .describe(&Checked::from_generated_sql("the server", select, ""))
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
    /// Returns the SQL type of a `[finish]` expression for this table, or an empty string if the type is not known.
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
pub(super) fn describe_type_mismatch(
    schema: &Schema,
    statement: &WriteStatement,
    name: &str,
) -> Option<String> {
    let column = statement.catalog_table(schema)?.column(name)?;
    let value = statement.row.values.get(name)?;
    if column.is_generated {
        return Some(format!(
            "{name} of {} is generated, and cannot be written",
            statement.table
        ));
    }
    if let Some(constant) = value.as_constant()
        && !column.labels.is_empty()
        && !column.labels.iter().any(|label| label == constant)
    {
        return Some(format!(
            "the type of {name} has no value \"{constant}\". Its values are {}",
            column.labels.join(", ")
        ));
    }
    let wanted = SqlTypeFamily::from_type_name(&column.type_name);
    let is_typed = matches!(
        wanted,
        SqlTypeFamily::Integer
            | SqlTypeFamily::Number
            | SqlTypeFamily::Time
            | SqlTypeFamily::Boolean
    );
    let given = match value {
        ConfiguredValue::Sql(expression) => schema.expression_type(&statement.table, expression),
        ConfiguredValue::List(_) | ConfiguredValue::Object(_) => "jsonb",
        ConfiguredValue::Text(pieces) => match pieces.as_slice() {
            [TemplatePiece::Placeholder(Placeholder::Named("null"))] if !column.is_nullable => {
                return Some(format!("{name} of {} cannot be NULL", statement.table));
            }
            [TemplatePiece::Placeholder(Placeholder::Named(word))]
                if TEXT_ONLY_PLACEHOLDERS.contains(word) =>
            {
                "text"
            }
            // Any other text, such as a provider's id, may be a number.
            [TemplatePiece::Placeholder(only)] => Some(placeholder_type(schema, only))
                .filter(|given| SqlTypeFamily::from_type_name(given) != SqlTypeFamily::Text)?,
            _ => return describe_length_overflow(value, name, &column.declared_type),
        },
        ConfiguredValue::Scalar(_) | ConfiguredValue::Increment => return None,
    };
    let fits = match (SqlTypeFamily::from_type_name(given), wanted) {
        _ if given.is_empty() => true,
        (
            SqlTypeFamily::Integer | SqlTypeFamily::Number,
            SqlTypeFamily::Integer | SqlTypeFamily::Number,
        ) => true,
        (SqlTypeFamily::Text, _) => !is_typed,
        (given, wanted) if given == wanted => true,
        (SqlTypeFamily::Time | SqlTypeFamily::Bytes, SqlTypeFamily::Json) => {
            !matches!(value, ConfiguredValue::Sql(_))
        }
        _ => !is_typed && wanted != SqlTypeFamily::Bytes && column.type_name != "uuid",
    };
    let is_document_as_bytes = SqlTypeFamily::from_type_name(given) == SqlTypeFamily::Json
        && wanted == SqlTypeFamily::Bytes;
    let advice = if SqlTypeFamily::from_type_name(given) == SqlTypeFamily::Time && is_typed {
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

fn describe_length_overflow(
    value: &ConfiguredValue,
    name: &str,
    declared_type: &str,
) -> Option<String> {
    let (_, limit) = declared_type.strip_prefix("character")?.split_once('(')?;
    let limit: usize = limit.strip_suffix(')')?.parse().ok()?;
    (value.as_constant()?.chars().count() > limit)
        .then(|| format!("the value of {name} is too long for its type {declared_type}"))
}

/// Returns PL/pgSQL statements that fail when a configured constant does not fit its column, such as a value that an
/// enum type lacks.
pub(crate) fn sql_checking_constants_fit_columns(
    schema: &Schema,
    statement: &WriteStatement,
) -> String {
    let mut checks = String::new();
    for computed in statement.column_values(schema) {
        let name = &computed.column;
        let is_constant = statement.row.values.get(name).is_some_and(|value| {
            let has_expression = !value.expressions().is_empty() && !computed.reads_old_row;
            value.as_constant().is_some() || (has_expression && value.placeholders().is_empty())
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
            quote_literal(&place)
        )
        .ok();
    }
    checks
}
