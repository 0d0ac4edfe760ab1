//! Validates a mapping's SQL before it becomes part of a query. Each text must pass the gate and
//! may call no volatile function.

use sqlparser::dialect::PostgreSqlDialect;
use sqlparser::keywords::Keyword;
use sqlparser::tokenizer::{Token, Tokenizer};

use super::{ColumnRoleSource, KEYS_IN_PAYMENTS_TABLE_MARKER, Mapping, RelationMapping};
use crate::database::Database;
use crate::gate::{self, SqlFunctionCall, SqlPosition, UserSqlKind};
use monitor::store_error::StoreError;

/// The query that finds the first volatile function among the names in `$2`, looked up in the schemas `$1` or on the
/// search path.
const FIRST_VOLATILE_FUNCTION_SQL: &str = "SELECT c.nth - 1 AS nth \
    FROM unnest($1::text[], $2::text[]) WITH ORDINALITY AS c (schema, name, nth) \
    WHERE EXISTS (SELECT 1 FROM pg_catalog.pg_proc f JOIN pg_catalog.pg_namespace n ON n.oid = f.pronamespace \
        WHERE f.proname = c.name AND f.provolatile = 'v' \
        AND CASE WHEN c.schema = '' THEN pg_catalog.pg_function_is_visible(f.oid) ELSE n.nspname = c.schema END) \
    ORDER BY c.nth LIMIT 1";

/// The mapping with its texts as they may be sent.
///
/// # Errors
/// One is refused: with the line of the configuration, the place in the text, and what to write instead.
pub(super) async fn validate_mapping_sql(
    mapping: &Mapping,
    reading: &mut impl Database,
) -> Result<Mapping, StoreError> {
    let mut vetted = mapping.clone();
    let mut calls: Vec<(SqlFunctionCall, String)> = Vec::new();
    for (relation, table) in &mut vetted.tables {
        let form = if table.is_select() {
            UserSqlKind::Select
        } else {
            UserSqlKind::Table
        };
        let from = (table.from != KEYS_IN_PAYMENTS_TABLE_MARKER).then_some((
            form,
            "from",
            table.line,
            &mut table.from,
        ));
        let conditions =
            table
                .roles
                .iter_mut()
                .filter_map(|(role, placed)| match &mut placed.source {
                    ColumnRoleSource::Where(condition) | ColumnRoleSource::Sql(condition) => {
                        Some((
                            UserSqlKind::Condition,
                            role.as_str(),
                            placed.line,
                            condition,
                        ))
                    }
                    ColumnRoleSource::One(_)
                    | ColumnRoleSource::Many(_)
                    | ColumnRoleSource::Value(_)
                    | ColumnRoleSource::Template(_)
                    | ColumnRoleSource::Parts(_) => None,
                });
        for (form, role, line, text) in from.into_iter().chain(conditions) {
            let section = format!("[schemas.{}.tables.{}]", mapping.name, relation.as_str());
            let place = format!("{}:{line}: {role} in {section}", mapping.file);
            let passed = gate::validate_sql(form, text)
                .map_err(|refused| mapping_sql_error(&place, refused.at, &refused.why))?;
            *text = passed.text;
            calls.extend(passed.calls.into_iter().map(|call| (call, place.clone())));
        }
    }
    for (line, name) in mapping
        .finish
        .iter()
        .flat_map(super::finish::ResumeWritesConfig::insert_target_tables)
    {
        let place = format!(
            "{}:{line}: insert in [schemas.{}.finish]",
            mapping.file, mapping.name
        );
        gate::validate_sql(UserSqlKind::Table, name)
            .map_err(|refused| mapping_sql_error(&place, refused.at, &refused.why))?;
    }
    reject_volatile_calls(&calls, reading).await?;
    Ok(vetted)
}

async fn reject_volatile_calls(
    calls: &[(SqlFunctionCall, String)],
    reading: &mut impl Database,
) -> Result<(), StoreError> {
    if calls.is_empty() {
        return Ok(());
    }
    let schemas = calls
        .iter()
        .map(|(call, _)| call.schema.clone().unwrap_or_default())
        .collect();
    let names = calls.iter().map(|(call, _)| call.name.clone()).collect();
    let nth: Option<usize> = reading
        .fetch_positions(FIRST_VOLATILE_FUNCTION_SQL, &[schemas, names])
        .await?
        .pop();
    let Some((call, place)) = nth.and_then(|nth| calls.get(nth)) else {
        return Ok(());
    };
    let why = format!(
        "{} is volatile, so it may change data. Use a stable or immutable function, such as \
         now()",
        call.name
    );
    Err(mapping_sql_error(place, call.at, &why))
}

fn mapping_sql_error(place: &str, at: SqlPosition, why: &str) -> StoreError {
    StoreError::CannotAnswer {
        why: format!(
            "{place}, at line {}, column {} of its SQL: {why}",
            at.line, at.column
        ),
    }
}

/// Returns true if validated SQL contains this column name outside its string literals.
pub(super) fn sql_mentions_column(sql: &str, column: &str) -> bool {
    let tokens = Tokenizer::new(&PostgreSqlDialect {}, sql).tokenize();
    tokens.unwrap_or_default().iter().any(|token| {
        matches!(token, Token::Word(word)
            if word.value == column || (word.quote_style.is_none() && word.value.to_lowercase() == column))
    })
}

/// Returns the names that may be tables in a relation's `from` setting and in its SQL expressions. PostgreSQL's
/// catalogue says which of them are.
pub(super) fn referenced_table_names(table: &RelationMapping) -> Vec<String> {
    let mut names = Vec::new();
    if !table.is_select() {
        names.push(table.from.clone());
    }
    let expressions = table
        .roles
        .values()
        .filter_map(|placed| match &placed.source {
            ColumnRoleSource::Where(sql) | ColumnRoleSource::Sql(sql) => Some(sql),
            ColumnRoleSource::One(_)
            | ColumnRoleSource::Many(_)
            | ColumnRoleSource::Value(_)
            | ColumnRoleSource::Template(_)
            | ColumnRoleSource::Parts(_) => None,
        });
    for sql in expressions.chain(table.is_select().then_some(&table.from)) {
        replace_table_names(sql, |name| {
            names.push(name.to_owned());
            None
        });
    }
    names
}

/// Returns validated SQL with each table name in a FROM clause replaced by what `replace` returns for it.
pub(super) fn replace_table_names(
    sql: &str,
    mut replace: impl FnMut(&str) -> Option<String>,
) -> String {
    let tokens = Tokenizer::new(&PostgreSqlDialect {}, sql)
        .with_unescape(false)
        .tokenize()
        .unwrap_or_default();
    let mut text = String::new();
    // For each open parenthesis, whether its FROM clause is being read. `expected` is true where a table may come next.
    let mut in_from = vec![false];
    let mut has_select = vec![false];
    let mut expected = false;
    let mut previous = Keyword::NoKeyword;
    let mut tokens = tokens.into_iter().peekable();
    while let Some(token) = tokens.next() {
        let mut written = token.to_string();
        if let Token::Word(word) = &token {
            if expected
                && ![Keyword::LATERAL, Keyword::ONLY, Keyword::SELECT].contains(&word.keyword)
            {
                if tokens.next_if_eq(&Token::Period).is_some() {
                    written = format!(
                        "{written}.{}",
                        tokens.next().map_or_default(|name| name.to_string())
                    );
                }
                written = replace(&written).unwrap_or(written);
                expected = false;
            } else if word.keyword == Keyword::SELECT {
                set_last_flag(&mut has_select, true);
                set_last_flag(&mut in_from, false);
                expected = false;
            } else if word.keyword == Keyword::JOIN
                // FROM also stands in extract(… FROM …) and in IS DISTINCT FROM.
                || (word.keyword == Keyword::FROM && has_select.last() == Some(&true) && previous != Keyword::DISTINCT)
            {
                set_last_flag(&mut in_from, true);
                expected = true;
            } else if [
                Keyword::WHERE,
                Keyword::GROUP,
                Keyword::ORDER,
                Keyword::WINDOW,
            ]
            .contains(&word.keyword)
            {
                set_last_flag(&mut in_from, false);
            }
            previous = word.keyword;
        } else if token == Token::LParen {
            in_from.push(expected);
            has_select.push(false);
        } else if token == Token::RParen {
            in_from.pop();
            has_select.pop();
        } else if token == Token::Comma {
            expected = in_from.last() == Some(&true);
        }
        text.push_str(&written);
    }
    text
}

fn set_last_flag(flags: &mut [bool], value: bool) {
    if let Some(last) = flags.last_mut() {
        *last = value;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn table_names_are_replaced_only_in_from_clauses() {
        let sql = "SELECT p.id, orders, extract(epoch FROM at), a IS DISTINCT FROM b FROM shop.payments p, (refunds r JOIN \"Orders\" o ON f(a, b)) \
            WHERE x IN (SELECT y, z FROM events) ORDER BY a, b";
        let mut names = Vec::new();
        let replaced = replace_table_names(sql, |name| {
            names.push(name.to_owned());
            (name == "events").then(|| "public.events".to_owned())
        });
        assert_eq!(names, ["shop.payments", "refunds", "\"Orders\"", "events"]);
        assert_eq!(replaced, sql.replace("FROM events", "FROM public.events"));
    }
}
