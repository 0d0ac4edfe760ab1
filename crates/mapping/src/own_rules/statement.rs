//! Checks a team's rule against the server and wraps it in a statement that returns the columns of a built-in rule.

use super::{CustomRule, line_number_of_sql_name};
use crate::database::{Database, ResultColumnTypes};
use crate::gate::SqlFunctionCall;
use crate::statement::Checked;
use monitor::store_error::StoreError;
use reconcile::rule::MAX_VIOLATIONS_PER_RULE;

/// The SQL template that wraps a custom rule's query; its subquery `given` declares the types of the parameters that
/// the query does not use. It has no WITH list of mapped relations, so every table name in the query means the user's
/// real table.
const CUSTOM_RULE_WRAPPER_SQL: &str = "SELECT {columns} FROM ({query}) AS own, \
    (SELECT $1::timestamptz AS since, $2::timestamptz AS until, $3::jsonb AS policy) AS given LIMIT {limit}";

/// The query for the position of the first volatile function among the names in `$2`, looked up in the schemas `$1` or
/// on the search path.
const FIND_FIRST_VOLATILE_FUNCTION_SQL: &str = "SELECT c.nth - 1 AS nth \
    FROM unnest($1::text[], $2::text[]) WITH ORDINALITY AS c (schema, name, nth) \
    WHERE EXISTS (SELECT 1 FROM pg_catalog.pg_proc f JOIN pg_catalog.pg_namespace n ON n.oid = f.pronamespace \
        WHERE f.proname = c.name AND f.provolatile = 'v' \
        AND CASE WHEN c.schema = '' THEN pg_catalog.pg_function_is_visible(f.oid) ELSE n.nspname = c.schema END) \
    ORDER BY c.nth LIMIT 1";

/// The result columns of a custom rule that may have any type and are read as text.
const RULE_RESULT_TEXT_COLUMNS: &[&str] =
    &["scope", "key", "order_id", "payment_id", "ref", "currency"];

const REMAINING_ALLOWED_RESULT_COLUMNS: &[&str] = &["amount", "amount_major", "at", "detail"];

const INTEGER_TYPES: &[&str] = &["int2", "int4", "int8"];

/// The statement to send for a rule.
///
/// # Errors
/// The query calls a volatile function, does not fit the tables, or returns a column that cannot be shown.
pub(super) async fn prepare_custom_rule(
    own: &CustomRule,
    reading: &mut impl Database,
) -> Result<Checked, StoreError> {
    if let Some(call) = find_volatile_call(&own.query.calls, reading).await? {
        let message = format!(
            "{}() is volatile, so it may change data. Use a stable or immutable function, \
             such as now()",
            call.name
        );
        let line = usize::try_from(call.at.line).unwrap_or(1);
        return Err(invalid_rule_error(own, line, &message));
    }
    let columns = reading
        .describe(&wrap_rule_query(own, "own.*"))
        .await
        .map_err(|error| add_line_to_error(own, error))?;
    if let Some((name, message)) = find_invalid_column(&columns) {
        return Err(invalid_rule_error(
            own,
            line_number_of_sql_name(&own.text, name),
            &message,
        ));
    }
    Ok(wrap_rule_query(own, &rule_result_select_list(&columns)))
}

async fn find_volatile_call<'c>(
    calls: &'c [SqlFunctionCall],
    reading: &mut impl Database,
) -> Result<Option<&'c SqlFunctionCall>, StoreError> {
    if calls.is_empty() {
        return Ok(None);
    }
    let (schemas, names) = calls
        .iter()
        .map(|call| (call.schema.clone().unwrap_or_default(), call.name.clone()))
        .unzip();
    let given = [schemas, names];
    let position: Option<usize> = reading
        .fetch_positions(FIND_FIRST_VOLATILE_FUNCTION_SQL, &given)
        .await?
        .pop();
    Ok(position.and_then(|position| calls.get(position)))
}

fn wrap_rule_query(own: &CustomRule, columns: &str) -> Checked {
    // The query goes in last, so that nothing in its text is replaced.
    let sql = CUSTOM_RULE_WRAPPER_SQL
        .replace("{columns}", columns)
        .replace("{limit}", &MAX_VIOLATIONS_PER_RULE.to_string())
        .replace("{query}", own.query.text.trim());
    Checked::from_generated_sql(&own.rule.file, sql, CUSTOM_RULE_WRAPPER_SQL)
}

/// Returns the first result column of a custom rule that cannot be shown, and what to write instead.
fn find_invalid_column(columns: &ResultColumnTypes) -> Option<(&str, String)> {
    columns.iter().find_map(|(name, kind)| {
        let is_integer = INTEGER_TYPES.contains(&kind.as_str());
        let message = match name.as_str() {
            "at" if kind != "timestamptz" => format!(
                "column `at` is {kind} and must be timestamptz. Write: …::timestamp AT TIME ZONE 'UTC' AS at"
            ),
            // The sum of a bigint column is numeric, so the type does not say which unit is meant.
            "amount" if !is_integer => format!(
                "column `amount` is {kind} and must be an integer. For cents write …::bigint AS amount; \
                 for whole units such as 12.50, name the column amount_major"
            ),
            "amount_major" if !is_integer && kind != "numeric" => format!(
                "column `amount_major` is {kind} and must be numeric. Write: …::numeric AS amount_major"
            ),
            "amount_major" if columns.contains_key("amount") => {
                "the rule returns both `amount` and `amount_major`. Remove one of them".to_owned()
            }
            "amount" | "amount_major" if !columns.contains_key("currency") => format!(
                "column `{name}` needs a column `currency` beside it. Add one, such as 'EUR' AS currency"
            ),
            known if RULE_RESULT_TEXT_COLUMNS.contains(&known) || REMAINING_ALLOWED_RESULT_COLUMNS.contains(&known) => {
                return None;
            }
            _ => format!(
                "a rule cannot return a column `{name}`. Remove it, or name it with AS as one of {}",
                [RULE_RESULT_TEXT_COLUMNS, REMAINING_ALLOWED_RESULT_COLUMNS].concat().join(", ")
            ),
        };
        Some((name.as_str(), message))
    })
}

/// Returns a SELECT list with the columns that built-in rules return, with NULL for those that the custom query lacks.
fn rule_result_select_list(columns: &ResultColumnTypes) -> String {
    let value = |name: &str, kind: &str| {
        if columns.contains_key(name) {
            format!("own.{name}::{kind}")
        } else {
            format!("NULL::{kind}")
        }
    };
    let mut list: Vec<String> = RULE_RESULT_TEXT_COLUMNS
        .iter()
        .map(|name| format!("{} AS {name}", value(name, "text")))
        .collect();
    // A row's reader takes numeric as whole units and bigint as minor units.
    let amount = if columns.contains_key("amount_major") {
        value("amount_major", "numeric")
    } else {
        value("amount", "bigint")
    };
    list.push(format!("{amount} AS amount"));
    list.push(format!("{} AS at", value("at", "timestamptz")));
    // The Rules tab has no column for the order.
    list.push(format!(
        "concat_ws(': ', 'order ' || {}, {}) AS detail",
        value("order_id", "text"),
        value("detail", "text")
    ));
    list.join(", ")
}

/// Adds a line number to the database error of a custom rule. It is the first line of the rule file that contains the
/// name, such as a table or column, that the server rejected.
fn add_line_to_error(own: &CustomRule, error: StoreError) -> StoreError {
    let StoreError::Database { meaning, .. } = &error else {
        return error;
    };
    let message = meaning
        .strip_prefix(&format!("{}: ", own.rule.file))
        .unwrap_or(meaning);
    // The server writes `relation "x" does not exist`, but `column p.x does not exist`.
    let name = message.split('"').nth(1).or_else(|| {
        let before = message.strip_suffix(" does not exist")?;
        before.split('(').next()?.rsplit(' ').next()
    });
    let name = name.and_then(|name| name.rsplit('.').next());
    let line = line_number_of_sql_name(&own.text, name.unwrap_or_default());
    invalid_rule_error(own, line, &format!("{message}. Correct the query"))
}

/// Builds the error for an invalid custom rule. The error is not `CannotAnswer`, which would show the rule as switched
/// off, because an invalid rule must be shown as NOT KNOWN.
fn invalid_rule_error(own: &CustomRule, line: usize, message: &str) -> StoreError {
    StoreError::WrongRule {
        file: own.rule.file.clone(),
        line,
        message: message.to_owned(),
    }
}
