//! The queries of a rehearsal. They read whole rows, and compute the values of `[finish]` in plain
//! SELECTs with the SQL that the installed function uses.

use super::function::own_row;
use super::render::{VALUES, placeholder_values};
use super::statement::{Statement, Target, leased_relation, statements};
use super::{Placeholder, Step, Value};
use crate::profile::Installed;
use crate::sql::{literal, quoted};
use crate::statement::Checked;
use crate::template::Templates;
use crate::{Relation, Schema, zone};

/// The operations in `$1`, a JSON list. They have the columns of the installed function's `p_target`.
const TARGETS: &str = "jsonb_to_recordset($1::jsonb) AS p_target (n int, scope text, key text, amount bigint, currency text, \
    provider text, order_id text, payment_id text, attempt bigint, created_at timestamptz, p_values jsonb)";

/// The name under which errors report these queries.
const NAME: &str = "the rehearsal";

/// The most rows of a table that are compared with one inserted row.
const MOST_CANDIDATES: usize = 20;

/// The placeholders that describe the resume itself, for which the service's rows have no equal.
const ABOUT_RESUME: &[&str] = &["actor", "outcome", "until", "attempt"];

/// One statement of a step, as queries that take the operations in `$1`.
pub struct StatementQueries {
    pub target: Target,
    pub table: String,
    pub line: usize,
    pub columns: Vec<ColumnQuery>,
    /// Returns a list of the service's own rows for each operation. It is set for an inserted row that names its operation.
    pub service_rows: Option<Checked>,
}

pub struct ColumnQuery {
    pub name: String,
    pub is_about_resume: bool,
    pub needs_charge: bool,
    pub has_generated_id: bool,
    /// Returns a list with the value for each operation.
    pub values: Checked,
}

impl Schema {
    /// Fills in a file of `queries/rehearsal`, or says what the mapping lacks for it.
    pub fn rehearsal_query(&self, name: &str) -> Result<Checked, String> {
        Templates::new(self, Installed::No).fill(&format!("rehearsal/{name}.sql"))
    }

    /// Whether a condition of `queries/README.md`, such as `payments.unfinished`, is true.
    pub fn is_mapped(&self, condition: &str) -> bool {
        self.has(condition).is_ok()
    }

    pub fn has_lease(&self) -> bool {
        leased_relation(self).is_some()
    }

    /// Returns the query for a list with each operation's row of a relation, and the offset of that
    /// table's zone. A relation that is a SELECT has none.
    pub fn rows_query(&self, relation: Relation) -> Option<Checked> {
        let table = self.found(relation)?.whole_name();
        let zone = zone::of_table(self, &self.table(relation)?.from);
        Some(list(
            &format!(
                "jsonb_build_object('row', (SELECT to_jsonb(t.*) FROM {table} AS t WHERE {} LIMIT 1), 'utc_offset', \
                 extract(epoch FROM (p_target.created_at AT TIME ZONE {zone}) - (p_target.created_at AT TIME ZONE 'UTC'))::bigint)",
                own_row(self, relation)
            ),
            "p_target.n",
            TARGETS,
        ))
    }

    /// Returns the query for a list of a relation's columns, without those that the server generates.
    pub fn columns_query(&self, relation: Relation) -> Option<Checked> {
        let table = literal(&self.found(relation)?.whole_name());
        let select = format!(
            "SELECT coalesce(jsonb_agg(jsonb_build_object('name', a.attname, 'is_nullable', NOT a.attnotnull, \
             'default', CASE WHEN a.attidentity <> '' THEN 'identity' ELSE pg_get_expr(d.adbin, d.adrelid) END) ORDER BY a.attnum), '[]') AS list \
             FROM pg_catalog.pg_attribute a LEFT JOIN pg_catalog.pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum \
             WHERE a.attrelid = to_regclass({table}) AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = ''"
        );
        Some(Checked::written(NAME, select, ""))
    }

    pub fn has_triggers(&self, relation: Relation) -> bool {
        self.found(relation).is_some_and(|table| table.has_triggers)
    }

    /// Returns the line of a step and its statements, or `None` if the installed function does not write it.
    pub fn step_queries(&self, step: Step) -> Option<(usize, Vec<StatementQueries>)> {
        let line = self.finish()?.steps.get(&step)?.line;
        let all = statements(self, step).into_iter();
        // A service that writes its payment first has written it, so only the update applies.
        let applies = |statement: &Statement| {
            statement.target != Target::InsertPayment || !self.is_mapped("payments.unfinished")
        };
        let queries = all
            .filter(applies)
            .filter_map(|one| self.statement_queries(step, one));
        Some((line, queries.collect()))
    }

    fn statement_queries(&self, step: Step, statement: Statement) -> Option<StatementQueries> {
        let table = statement.found(self)?.whole_name();
        let operations = format!(
            "(SELECT p_target.n, {} AS {VALUES} FROM {TARGETS}) AS unstuck_operation",
            placeholder_values(self)
        );
        let old_row = match statement.target {
            Target::Update(Relation::IdempotencyKeys) => Some("record"),
            Target::Update(Relation::Payments) => Some("payment_row"),
            Target::Update(Relation::Orders) => Some("order_row"),
            // Only the resume's own attempt has a row there.
            Target::Update(_) => return None,
            Target::InsertPayment | Target::Insert(_) => None,
        };
        let with_old_row = old_row.map(|key| {
            format!("{operations} CROSS JOIN LATERAL jsonb_populate_record(NULL::{table}, nullif({VALUES} -> '{key}', 'null')) AS t")
        });
        let computed = statement.values(self);
        let columns = computed.iter().filter_map(|column| {
            let value = statement.row.values.get(&column.column)?;
            let uses = |names: &[&str]| {
                let mut used = value.placeholders().into_iter();
                used.any(|one| matches!(one, Placeholder::Named(name) if names.contains(name)))
            };
            let from = with_old_row.as_ref().filter(|_| column.reads_old_row);
            let typed = format!("to_jsonb(({})::{})", column.sql, column.declared_type);
            Some(ColumnQuery {
                name: column.column.clone(),
                is_about_resume: *value == Value::Increment || uses(ABOUT_RESUME),
                needs_charge: uses(&["reason"]),
                has_generated_id: column.sql.contains("gen_random_uuid"),
                values: list(&typed, "unstuck_operation.n", from.unwrap_or(&operations)),
            })
        });
        let columns = columns.collect();
        let identity = statement.id_matches(self).map(|matches| {
            let (named, conditions): (Vec<String>, Vec<String>) = matches.into_iter().unzip();
            let condition = conditions.join(" AND ");
            let values = computed.iter().filter(|column| named.contains(&column.column));
            let values: Vec<String> = values
                .map(|column| format!("({})::{} AS {}", column.sql, column.declared_type, quoted(&column.column)))
                .collect();
            list(
                &format!(
                    "(SELECT coalesce(jsonb_agg(r.document), '[]') FROM (SELECT to_jsonb(t.*) AS document FROM {table} AS t \
                     WHERE {condition} LIMIT {MOST_CANDIDATES}) r)"
                ),
                "unstuck_operation.n",
                &format!("{operations} CROSS JOIN LATERAL (SELECT {}) AS unstuck_new", values.join(", ")),
            )
        });
        if matches!(statement.target, Target::Insert(_)) && statement.is_about_resume(self, step) {
            return None;
        }
        Some(StatementQueries {
            target: statement.target,
            table: statement.table,
            line: statement.row.line,
            columns,
            service_rows: identity,
        })
    }
}

/// A query for one JSON list, with an item for each operation in `$1`.
fn list(item: &str, position: &str, from: &str) -> Checked {
    let select =
        format!("SELECT coalesce(jsonb_agg({item} ORDER BY {position}), '[]') AS list FROM {from}");
    Checked::written(NAME, select, "$1")
}
