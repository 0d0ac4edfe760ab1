//! The queries of a rehearsal. They read whole rows, and compute the values of `[finish]` in plain
//! SELECTs with the SQL that the installed function uses.

use super::function::target_row_condition;
use super::render::{CHARGE_PLACEHOLDERS, PLACEHOLDER_VALUES_VARIABLE, placeholder_values_sql};
use super::statement::{
    WriteStatement, WriteTarget, direct_write_statements, find_table_with_lease_columns,
};
use super::{ConfiguredValue, DirectWriteAction, Placeholder};
use crate::profile::SchemaInstallLevel;
use crate::sql::quote_literal;
use crate::statement::Checked;
use crate::template::QueryTemplates;
use crate::{Relation, Schema, WriteObstacle, zone};

/// The SQL that turns the JSON list of payment operations in `$1` into rows. They have the columns of the installed
/// function's `p_target`.
const OPERATIONS_FROM_JSON_SQL: &str = "jsonb_to_recordset($1::jsonb) AS p_target (n int, scope text, key text, amount bigint, currency text, \
    provider text, order_id text, payment_id text, attempt bigint, created_at timestamptz, tenant text, p_values jsonb)";

/// The transaction that wrote the row `t` of a Citus cluster. Its servers repeat each other's numbers, so the microsecond at which
/// a server started is put above them.
pub const CLUSTER_WIDE_XMIN_SQL: &str = "(t.xmin::text::bigint + 4294967296 * \
    (extract(microseconds FROM pg_postmaster_start_time() AT TIME ZONE 'UTC')::bigint + 1))::text";

/// The name under which errors report the queries of a rehearsal, which is a dry run of `[finish]`.
const DRY_RUN_QUERY_NAME: &str = "the rehearsal";

/// The `[finish]` placeholders that describe the resume itself, such as who ran it. Rows that the service wrote have no
/// values to compare with these.
const PLACEHOLDERS_DESCRIBING_RESUME: &[&str] = &["actor", "outcome", "until", "attempt"];

/// The read-only queries that simulate one write statement of `[finish]`. The payment operations to simulate it for are
/// passed as the SQL parameter `$1`.
pub struct DryRunStatementQueries {
    pub target: WriteTarget,
    pub table: String,
    pub line: usize,
    pub columns: Vec<DryRunColumnQuery>,
}

pub struct DryRunColumnQuery {
    pub name: String,
    pub is_about_resume: bool,
    pub needs_charge: bool,
    pub has_generated_id: bool,
    /// The query that returns the value that would be written to this column, as a list with one item for each payment
    /// operation.
    pub values: Checked,
}

impl Schema {
    /// Renders a dry-run query from `queries/rehearsal`, or says what the table mapping lacks for it.
    pub fn render_dry_run_query(&self, name: &str) -> Result<Checked, String> {
        QueryTemplates::new(self, SchemaInstallLevel::No)
            .render_file(&format!("rehearsal/{name}.sql"))
    }

    /// Renders a query of `queries/rehearsal` over rows that stand in for those of the mapped tables. `$1` holds a list of
    /// rows under the name that the mapping gives each table.
    pub fn render_query_over_stand_ins(&self, name: &str) -> Result<Checked, String> {
        let mut schema = self.clone();
        schema.has_stand_in_rows = true;
        schema.render_dry_run_query(name)
    }

    /// Says why the writes that `[finish]` names are not made on this server, and so cannot be rehearsed.
    pub fn why_finish_is_ignored(&self) -> Option<WriteObstacle> {
        let finish = self.mapping.finish.as_ref()?;
        if !finish.steps.keys().any(|step| step.marks_paid_or_failed()) {
            return None;
        }
        self.write_obstacle()
    }

    /// Whether the table mapping provides what a query template's condition names, such as `payments.unfinished`. The
    /// conditions are described in `queries/README.md`.
    pub fn meets_mapping_condition(&self, condition: &str) -> bool {
        self.require_mapped(condition).is_ok()
    }

    pub fn has_lease(&self) -> bool {
        find_table_with_lease_columns(self).is_some()
    }

    /// Returns the query that lists each payment operation's row in a mapped table, with the UTC offset of that table's
    /// time zone. Returns `None` for a relation that is mapped to a SELECT.
    pub fn operation_rows_query(&self, relation: Relation) -> Option<Checked> {
        let table = self.catalog_entry_for_relation(relation)?.qualified_name();
        let zone = zone::table_time_zone_sql(self, &self.table(relation)?.from);
        let xmin = if !self.mapped_relation(relation).has_xmin() {
            "NULL::text"
        } else if self.is_citus_coordinator() {
            CLUSTER_WIDE_XMIN_SQL
        } else {
            "t.xmin::text"
        };
        // The rows are joined beforehand, because Citus cannot look them up for each operation.
        let operations = format!(
            "(WITH stored AS MATERIALIZED (SELECT p_target.n, to_jsonb(t.*) AS content, {xmin} AS transaction \
             FROM {OPERATIONS_FROM_JSON_SQL} JOIN {table} AS t ON {}) \
             SELECT DISTINCT ON (p_target.n) p_target.n, p_target.created_at, s.content, s.transaction \
             FROM {OPERATIONS_FROM_JSON_SQL} LEFT JOIN stored s ON s.n = p_target.n) AS o",
            target_row_condition(self, relation)
        );
        Some(json_array_per_operation_query(
            &format!(
                "jsonb_build_object('row', o.content, 'xmin', o.transaction, 'utc_offset', \
                 extract(epoch FROM (o.created_at AT TIME ZONE {zone}) - (o.created_at AT TIME ZONE 'UTC'))::bigint)"
            ),
            "o.n",
            &operations,
        ))
    }

    /// Returns the query for a list of a relation's columns, without those that the server generates.
    pub fn columns_query(&self, relation: Relation) -> Option<Checked> {
        let table = quote_literal(&self.catalog_entry_for_relation(relation)?.qualified_name());
        let select = format!(
            "SELECT coalesce(jsonb_agg(jsonb_build_object('name', a.attname, 'is_nullable', NOT a.attnotnull, \
             'default', CASE WHEN a.attidentity <> '' THEN 'identity' ELSE pg_get_expr(d.adbin, d.adrelid) END) ORDER BY a.attnum), '[]') AS list \
             FROM pg_catalog.pg_attribute a LEFT JOIN pg_catalog.pg_attrdef d ON d.adrelid = a.attrelid AND d.adnum = a.attnum \
             WHERE a.attrelid = to_regclass({table}) AND a.attnum > 0 AND NOT a.attisdropped AND a.attgenerated = ''"
        );
        Some(Checked::from_generated_sql(DRY_RUN_QUERY_NAME, select, ""))
    }

    /// Returns the columns that each decide a final state alone, through a condition such as `success`.
    pub fn state_flags(&self, relation: Relation) -> Vec<&str> {
        let Some(table) = self.catalog_entry_for_relation(relation) else {
            return Vec::new();
        };
        let mapped = self.mapped_relation(relation);
        let conditions = ["succeeded", "failed", "paid", "done"]
            .into_iter()
            .filter_map(|state| mapped.column_role_source(state));
        conditions
            .filter_map(|condition| {
                let mut read = table
                    .columns
                    .iter()
                    .filter(|column| condition.reads_column(&column.name));
                let first = read.next()?;
                read.next().is_none().then_some(first.name.as_str())
            })
            .collect()
    }

    pub fn has_triggers(&self, relation: Relation) -> bool {
        self.catalog_entry_for_relation(relation)
            .is_some_and(|table| table.has_triggers)
    }

    /// Returns the line number of a `[finish]` step in the configuration file, and the queries that simulate its
    /// writes. Returns `None` if the installed database function does not carry out that step.
    pub fn dry_run_queries_for_action(
        &self,
        step: DirectWriteAction,
    ) -> Option<(usize, Vec<DryRunStatementQueries>)> {
        let line = self.finish_config_if_supported()?.steps.get(&step)?.line;
        let all = direct_write_statements(self, step).into_iter();
        // A service that writes its payment first has written it, so only the update applies.
        let applies = |statement: &WriteStatement| {
            statement.target != WriteTarget::InsertPayment
                || !self.meets_mapping_condition("payments.unfinished")
        };
        let queries = all
            .filter(applies)
            .filter_map(|one| self.dry_run_queries_for_statement(step, one));
        Some((line, queries.collect()))
    }

    fn dry_run_queries_for_statement(
        &self,
        step: DirectWriteAction,
        statement: WriteStatement,
    ) -> Option<DryRunStatementQueries> {
        let table = statement.catalog_table(self)?.qualified_name();
        let operations = format!(
            "(SELECT p_target.n, {} AS {PLACEHOLDER_VALUES_VARIABLE} FROM {OPERATIONS_FROM_JSON_SQL}) AS unstuck_operation",
            placeholder_values_sql(self)
        );
        let old_row = match statement.target {
            WriteTarget::Update(Relation::IdempotencyKeys) => Some("record"),
            WriteTarget::Update(Relation::Payments) => Some("payment_row"),
            WriteTarget::Update(Relation::Orders) => Some("order_row"),
            // Only the resume's own attempt has a row there.
            WriteTarget::Update(_) => return None,
            WriteTarget::InsertPayment | WriteTarget::Insert(_) => None,
        };
        let with_old_row = old_row.map(|key| {
            format!("{operations} CROSS JOIN LATERAL jsonb_populate_record(NULL::{table}, nullif({PLACEHOLDER_VALUES_VARIABLE} -> '{key}', 'null')) AS t")
        });
        let computed = statement.column_values(self);
        let columns = computed.iter().filter_map(|column| {
            let value = statement.row.values.get(&column.column)?;
            let uses = |names: &[&str]| {
                let mut used = value.placeholders().into_iter();
                used.any(|one| matches!(one, Placeholder::Named(name) if names.contains(name)))
            };
            let from = with_old_row.as_ref().filter(|_| column.reads_old_row);
            let typed = format!("to_jsonb(({})::{})", column.sql, column.declared_type);
            Some(DryRunColumnQuery {
                name: column.column.clone(),
                is_about_resume: *value == ConfiguredValue::Increment
                    || uses(PLACEHOLDERS_DESCRIBING_RESUME),
                needs_charge: uses(&["reason"]) || uses(CHARGE_PLACEHOLDERS),
                has_generated_id: column.sql.contains("gen_random_uuid"),
                values: json_array_per_operation_query(
                    &typed,
                    "unstuck_operation.n",
                    from.unwrap_or(&operations),
                ),
            })
        });
        let columns = columns.collect();
        if matches!(statement.target, WriteTarget::Insert(_))
            && statement.is_row_never_written_by_service(self, step)
        {
            return None;
        }
        Some(DryRunStatementQueries {
            target: statement.target,
            table: statement.table,
            line: statement.row.line,
            columns,
        })
    }
}

/// Builds a query that returns a single JSON array, with one element for each payment operation in the parameter `$1`.
fn json_array_per_operation_query(item: &str, position: &str, from: &str) -> Checked {
    let select =
        format!("SELECT coalesce(jsonb_agg({item} ORDER BY {position}), '[]') AS list FROM {from}");
    Checked::from_generated_sql(DRY_RUN_QUERY_NAME, select, "$1")
}
