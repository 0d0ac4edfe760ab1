//! The functions through which a team's own SQL is run and watched. The guard in `queries/install/own_guard.sql` calls them.
//!
//! Those whose names begin with `team_` belong to the role `unstuck_sql`, and cannot reach schema `unstuck`.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use super::function::{WAIT_BRIEFLY, target_row_condition};
use super::own_sql::{OwnSql, OwnStatement, RowsAllowed};
use super::render::{
    PLACEHOLDER_VALUES_VARIABLE, placeholder_column, placeholder_text_sql, typed_placeholder_sql,
};
use super::{DirectWriteAction, Placeholder, TemplatePiece};
use crate::install::unused_dollar_quote_tag;
use crate::readiness::row_security_tables_sql;
use crate::sql::{cast_id_to_type, quote_identifier, quote_literal};
use crate::{Relation, Schema, library, zone};

/// The tables in which a step may change only its own operation's row.
pub(crate) const GUARDED_RELATIONS: [Relation; 3] = [
    Relation::IdempotencyKeys,
    Relation::Payments,
    Relation::Orders,
];

impl Schema {
    pub fn own_sql(&self, step: DirectWriteAction) -> Option<&OwnSql> {
        let writes = self.finish_config_if_supported()?.steps.get(&step)?;
        writes.sql.as_ref()
    }

    /// Whether either outcome has `sql`. The rows of both are then written by the role that runs it.
    pub fn has_own_sql(&self) -> bool {
        self.all_own_sql().next().is_some()
    }

    fn all_own_sql(&self) -> impl Iterator<Item = (DirectWriteAction, &OwnSql)> {
        let steps = DirectWriteAction::OUTCOMES.into_iter();
        steps.filter_map(|step| Some((step, self.own_sql(step)?)))
    }

    /// Returns the part of the install script that creates the role `unstuck_sql`, and has the server check the statements.
    pub fn own_role_sql(&self) -> Option<String> {
        if !self.has_own_sql() {
            return None;
        }
        let list = |names: BTreeSet<String>| {
            let quoted: Vec<String> = names.iter().map(|name| quote_literal(name)).collect();
            format!("ARRAY[{}]::text[]", quoted.join(", "))
        };
        let tables = (self.mapping.tables.keys())
            .map(|relation| self.qualified_table_name(*relation))
            .filter(|name| !name.is_empty());
        let named = |names: fn(&OwnSql) -> &Vec<String>| {
            let all = self.all_own_sql().flat_map(|(_, sql)| names(sql).clone());
            // A name with a dollar sign could end the quotes of the script's block.
            list(all.filter(|name| !name.contains('$')).collect())
        };
        Some(
            library::install_script_parts(&["own_role"])
                .replace("{mapped tables}", &list(tables.collect()))
                .replace("{schemas in the SQL}", &named(|sql| &sql.schemas))
                .replace("{functions in the SQL}", &named(|sql| &sql.functions)),
        )
    }
}

/// Returns the body of `team_statement(p_step, p_number, unstuck_values)`, which runs one statement and describes its writes.
///
/// It returns NULL after the last statement. Number 0 checks the deferred constraints. Without values, the statement is
/// only planned.
pub(crate) fn statement_function_body(schema: &Schema) -> String {
    let mut body = format!(
        "DECLARE\n  unstuck_rows bigint;\n  \
         unstuck_mode text := CASE WHEN {PLACEHOLDER_VALUES_VARIABLE} IS NULL THEN 'EXPLAIN ' ELSE '' END;\nBEGIN\n  \
         {WAIT_BRIEFLY}\n  PERFORM set_config('timezone', {}, true);\n  \
         IF p_number = 0 THEN\n    SET CONSTRAINTS ALL IMMEDIATE;\n    RETURN '{{}}';\n  END IF;\n",
        zone::application_time_zone_sql(schema)
    );
    for (step, sql) in schema.all_own_sql() {
        for (statement, number) in sql.statements.iter().zip(1..) {
            let (name, block) = (step.as_str(), statement_block(schema, step, statement));
            write!(
                body,
                "  IF p_step = '{name}' AND p_number = {number} THEN\n{block}  END IF;\n"
            )
            .ok();
        }
    }
    body + "  RETURN NULL;\nEND"
}

fn statement_block(schema: &Schema, step: DirectWriteAction, statement: &OwnStatement) -> String {
    let (mut text, mut variables, mut values) = (String::new(), String::new(), Vec::new());
    for piece in &statement.pieces {
        match piece {
            TemplatePiece::Literal(sql) => text.push_str(sql),
            TemplatePiece::Placeholder(Placeholder::Named("null")) => text.push_str("NULL"),
            TemplatePiece::Placeholder(placeholder) => {
                let number = values.len() + 1;
                write!(text, "${number}").ok();
                values.push(parameter(schema, placeholder, number, &mut variables));
            }
        }
    }
    let uses = |name| (statement.placeholders()).any(|used| *used == Placeholder::Named(name));
    let mut lines = Vec::new();
    if step == DirectWriteAction::Fail && uses("payment") {
        // A record can fail before its service has written a payment.
        lines.push(format!(
            "IF {PLACEHOLDER_VALUES_VARIABLE} -> 'payment' = 'null' THEN RETURN '{{}}'; END IF;"
        ));
    }
    let quote = unused_dollar_quote_tag("$sql$", &text);
    let using = if values.is_empty() { "" } else { " USING " };
    lines.push(format!(
        "EXECUTE unstuck_mode || {quote}\n{text}\n{quote}{using}{};",
        values.join(", ")
    ));
    lines.push("GET DIAGNOSTICS unstuck_rows = ROW_COUNT;".to_owned());
    let counted = (statement.writes.iter()).filter(|_| statement.rows == RowsAllowed::Usual);
    let writes = counted.map(|write| {
        let rows = if write.is_nested {
            "NULL"
        } else {
            "unstuck_rows"
        };
        format!(
            "jsonb_build_object('kind', '{}', 'relation', {}::regclass::oid, 'written', {rows})",
            write.kind,
            quote_literal(&write.table)
        )
    });
    lines.push(format!(
        "RETURN jsonb_build_object('asks_about_order', {}, 'writes', jsonb_build_array({}));",
        uses("ends_order"),
        writes.collect::<Vec<_>>().join(", ")
    ));
    format!(
        "    DECLARE\n{variables}    BEGIN\n      {}\n    END;\n",
        lines.join("\n      ")
    )
}

/// Returns the SQL of a statement's parameter. One that stands for a mapped column gets a variable of that column's type.
fn parameter(
    schema: &Schema,
    placeholder: &Placeholder,
    number: usize,
    variables: &mut String,
) -> String {
    let Some((relation, column)) = placeholder_column(schema, placeholder) else {
        return typed_placeholder_sql(schema, placeholder);
    };
    let mut value = placeholder_text_sql(placeholder);
    // A payment without a record has a scope and a key of our own making, which may not fit the column.
    if matches!(placeholder, Placeholder::Named("scope" | "key")) {
        value = cast_id_to_type(schema.column_type_name(relation, column), &value);
    }
    let (table, column) = (
        schema.qualified_table_name(relation),
        quote_identifier(column),
    );
    writeln!(
        variables,
        "      unstuck_{number} {table}.{column}%TYPE := {value};"
    )
    .ok();
    format!("unstuck_{number}")
}

/// Returns the query of `service_own_rows(target)`: for each guarded table, where the operation's row is stored now.
/// Every update moves a row to another `place`.
pub(crate) fn own_rows_query(schema: &Schema) -> String {
    let tables = GUARDED_RELATIONS.into_iter().filter_map(|relation| {
        if !schema.updates_relation(relation) {
            return None;
        }
        let table = schema.qualified_table_name(relation);
        let has_filter = schema.table(relation)?.has_column_role("only");
        Some(format!(
            "SELECT '{}' AS role, {}::regclass::oid AS relation, {has_filter} AS has_filter,\n    \
             min(t.tableoid) AS home, min(t.ctid::text) AS place, md5(min((t.*)::text)) AS content, min({}) AS amount\n  \
             FROM {table} AS t WHERE {}",
            relation.as_str(),
            quote_literal(&table),
            schema.mapped_relation(relation).amount_in_minor_units_sql(),
            target_row_condition(schema, relation).replace("p_target.", "($1).")
        ))
    });
    format!(
        "SELECT jsonb_agg(own) FROM (\n  {}\n) AS own",
        tables.collect::<Vec<_>>().join("\n  UNION ALL\n  ")
    )
}

/// Returns the query of `team_hidden(read, updated)`: those of these tables of which row security may hide rows.
pub(crate) fn hidden_tables_query() -> String {
    let names = |tables: &str| {
        format!(
            "ARRAY(SELECT c.oid::regclass::text FROM pg_class c WHERE c.oid = ANY ({tables}) AND has_schema_privilege(c.relnamespace, 'USAGE'))"
        )
    };
    row_security_tables_sql(&names("p_read"), &names("p_updated"))
}
