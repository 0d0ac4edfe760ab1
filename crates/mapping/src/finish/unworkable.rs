//! Writes that could be installed and approved, and would only then fail. `install` refuses them.

use super::render::PLACEHOLDER_VALUES_VARIABLE;
use super::statement::{WriteStatement, WriteTarget, direct_write_statements};
use super::{DirectWriteAction, DuplicateRowCheck, Placeholder, unfit_values};
use crate::catalog::CatalogColumn;
use crate::sql::{quote_identifier, quote_literal};
use crate::{Relation, Schema, UNFINISHED_PAYMENT_STATES, library};

/// The number of rows among which open ones are searched for, so that a large table does not hold the installation up.
const MAX_ROWS_SEARCHED: usize = 200_000;

impl Schema {
    /// Returns the first mistake of `[finish]` that keeps it from being installed, with its line.
    pub fn unworkable_write(&self) -> Option<String> {
        if let Some(mistake) = self.direct_write_config_error() {
            return Some(mistake.to_owned());
        }
        let unfit = unfit_values(self).into_iter().next();
        unfit.or_else(|| {
            DirectWriteAction::OUTCOMES
                .iter()
                .find_map(|step| self.unrecognisable_row(*step))
        })
    }

    /// A step meets a final payment if a worker died before it finished the record, and in a correction. It then has
    /// to see whether the service wrote the row.
    fn unrecognisable_row(&self, step: DirectWriteAction) -> Option<String> {
        let finishes_both = self.table(Relation::Payments).is_some()
            && self
                .update_statement(step, Relation::IdempotencyKeys)
                .is_some();
        let corrects = step == DirectWriteAction::Adopt && self.allows_corrections();
        if !finishes_both && !corrects {
            return None;
        }
        let mut all = direct_write_statements(self, step).into_iter();
        let insert = all.find(|statement| {
            let check = statement.how_to_detect_existing_row(self, step);
            matches!(check, DuplicateRowCheck::Unrecognisable)
        })?;
        let what = format!(
            "no column of the new row of {} names its payment, so for a payment that is already final it cannot be seen \
             whether your service wrote that row. Set a column to \"{{payment}}\", or insert the row only for unfinished \
             payments with \"@from\" = [\"created\", \"open\", \"unknown\"]",
            insert.table
        );
        Some(self.prefix_with_config_location(step, insert.row.line, &what))
    }
}

/// Returns the part of the install script that fails if a CHECK constraint rejects what a step writes.
pub(crate) fn sql_checking_constraints(schema: &Schema) -> String {
    let mut probes = Vec::new();
    for step in DirectWriteAction::OUTCOMES {
        for statement in direct_write_statements(schema, step) {
            probes.extend(probes_of(schema, step, &statement));
        }
    }
    if probes.is_empty() {
        return String::new();
    }
    library::install_script_parts(&["service/accepted"]).replace("{probes}", &probes.join(",\n"))
}

/// Returns the rows of `{probes}` for one statement: its own values, and for an update those values on open rows.
fn probes_of(schema: &Schema, step: DirectWriteAction, statement: &WriteStatement) -> Vec<String> {
    let Some(table) = statement.catalog_table(schema) else {
        return Vec::new();
    };
    let is_known = |used: &&Placeholder| matches!(used, Placeholder::Named("now" | "null"));
    let mut written = Vec::new();
    for value in statement.column_values(schema) {
        let configured = statement.row.values.get(&value.column);
        let is_constant = configured.is_some_and(|one| one.placeholders().iter().all(is_known));
        if is_constant && !value.reads_old_row {
            let name = quote_identifier(&value.column);
            written.push(format!(
                "({})::{} AS {name}",
                value.sql, value.declared_type
            ));
        }
    }
    let values =
        format!("(SELECT jsonb_build_object('now', now()) AS {PLACEHOLDER_VALUES_VARIABLE}) AS v");
    let select = |others: Vec<String>, rows: &str| {
        let columns = [written.clone(), others].concat().join(", ");
        format!("SELECT {columns} FROM {values}{rows}")
    };
    let is_left = |column: &&CatalogColumn| {
        !column.is_generated && !statement.row.values.contains_key(&column.name)
    };
    let left = table.columns.iter().filter(is_left);
    let mut selects = Vec::new();
    let mut names = "NULL".to_owned();
    if let WriteTarget::Update(relation) = statement.target {
        let quoted = statement.row.values.keys().map(|name| quote_literal(name));
        names = format!("ARRAY[{}]", quoted.collect::<Vec<_>>().join(", "));
        selects.push(select(Vec::new(), ""));
        let kept = left.map(|column| format!("t.{}", quote_identifier(&column.name)));
        selects.extend(open_rows_sql(schema, relation).map(|rows| select(kept.collect(), &rows)));
    } else {
        let empty = left.filter(|column| !column.has_default).map(|column| {
            let name = quote_identifier(&column.name);
            format!("NULL::{} AS {name}", column.declared_type)
        });
        selects.push(select(empty.collect(), ""));
    }
    let place = schema.prefix_with_config_location(step, statement.row.line, &statement.table);
    let (place, table) = (
        quote_literal(&place),
        quote_literal(&table.qualified_name()),
    );
    let probe = |select: &String| {
        format!(
            "({place}, {table}, {names}::text[], {})",
            quote_literal(select)
        )
    };
    selects.iter().map(probe).collect()
}

fn open_rows_sql(schema: &Schema, relation: Relation) -> Option<String> {
    let states = if relation == Relation::Payments {
        UNFINISHED_PAYMENT_STATES
    } else if relation == Relation::IdempotencyKeys {
        &["in_progress"]
    } else {
        return None;
    };
    let bound = schema.mapped_relation(relation);
    Some(format!(
        ", (SELECT t.* FROM (SELECT t.* {} LIMIT {MAX_ROWS_SEARCHED}) AS t WHERE {} LIMIT 100) AS t",
        bound.filtered_from_clause_sql(),
        bound.any_state_condition(states)
    ))
}
