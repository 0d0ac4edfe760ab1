//! The body of a reading function on Citus.
//!
//! Citus plans a query over shards only with the values of its parameters, which an SQL function does not give it. `EXECUTE` in
//! PL/pgSQL does. The workers do not know the row types of schema `unstuck`, so each field of a row is passed by itself.

use super::unused_dollar_quote_tag;

/// The prefix with which a query refers to a field of the row in its first parameter.
const ROW_PARAMETER_FIELD_PREFIX: &str = "($1).";

/// A PL/pgSQL body that runs `select`. `takes` and `gives` are the function's argument types and its result type.
pub(super) fn dynamic_sql_function_body(select: &str, takes: &str, gives: &str) -> String {
    let mut values: Vec<String> = takes
        .split(", ")
        .zip(1..)
        .map(|(type_name, nth)| {
            if type_name.starts_with("unstuck.") {
                "NULL::text".to_owned()
            } else {
                format!("${nth}")
            }
        })
        .collect();
    let mut pieces = select.split(ROW_PARAMETER_FIELD_PREFIX);
    let mut query = pieces.next().unwrap_or_default().to_owned();
    for piece in pieces {
        let rest = piece.trim_start_matches(|c: char| c.is_ascii_lowercase() || c == '_');
        let field = piece.strip_suffix(rest).unwrap_or_default();
        let value = format!("{ROW_PARAMETER_FIELD_PREFIX}{field}");
        if !values.contains(&value) {
            values.push(value.clone());
        }
        let before = values.iter().take_while(|known| **known != value).count();
        query.extend(["$", &before.saturating_add(1).to_string(), rest]);
    }
    let quote = unused_dollar_quote_tag("$body$", &query);
    let execute = format!("EXECUTE {quote}\n{query}\n{quote}");
    let using = values.join(", ");
    if gives.starts_with("SETOF ") {
        format!("BEGIN\n  RETURN QUERY {execute} USING {using};\nEND")
    } else {
        format!(
            "DECLARE\n  result {gives};\nBEGIN\n  {execute} INTO result USING {using};\n  RETURN result;\nEND"
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_field_of_a_row_argument_becomes_one_query_parameter() {
        let select = "SELECT ($1).order_id || $2 WHERE ($1).key <> ($1).order_id";
        let body = dynamic_sql_function_body(select, "unstuck.target, text", "text");
        assert!(body.contains("SELECT $3 || $2 WHERE $4 <> $3\n"), "{body}");
        assert!(
            body.contains("INTO result USING NULL::text, $2, ($1).order_id, ($1).key;"),
            "{body}"
        );
    }

    #[test]
    fn query_text_cannot_escape_dollar_quoting() {
        let body = dynamic_sql_function_body("SELECT '$body$'", "bigint", "SETOF text");
        assert!(
            body.contains("RETURN QUERY EXECUTE $_body$\nSELECT '$body$'\n$_body$ USING $1;"),
            "{body}"
        );
    }
}
