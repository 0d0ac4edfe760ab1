//! The part of the install script that follows from a mapping: the rights on the service's tables, and the functions that
//! read and write them. No other function of schema `unstuck` names a table of the service.
//!
//! These functions are named `service_*`. They carry a hash of their text, which a console compares with its own before it acts.

mod dynamic;
mod prepared;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use strum::VariantArray as _;

use super::finish::{self, DirectWriteAction, DuplicateRowCheck, LOCK_TIMEOUT, Writer};
use super::{Relation, Schema, catalog::CatalogTable};
use crate::library;
use crate::profile::SchemaInstallLevel;
use crate::readiness::row_security_tables_sql;
use crate::sql::{quote_identifier, quote_literal};
use crate::template::QueryTemplates;
use crate::vet::referenced_table_names;

/// The name, argument types and result type of each SQL function that is defined by a file in
/// `queries/install/service`. Each function is listed after the functions that it calls.
const READ_ONLY_SQL_FUNCTIONS: &[(&str, &str, &str)] = &[
    ("service_version", "text, text", "text"),
    ("service_target", "text, text, text", "unstuck.target"),
    ("service_read_back", "text, text, text", "jsonb"),
    ("service_last_sent", "text, text", "timestamptz"),
    ("service_paid_by", "unstuck.target", "text"),
    ("service_parts", "unstuck.target", "jsonb"),
    ("service_earlier_paid", "unstuck.target", "jsonb"),
    ("service_objection", "unstuck.target, text, text", "text"),
    (
        "service_other_objection",
        "unstuck.target, text, text",
        "text",
    ),
    ("service_holders", "text[]", "jsonb"),
    ("service_owner", "unstuck.target, jsonb", "text"),
    ("service_standing", "unstuck.target", "jsonb"),
    ("service_uncharged", "unstuck.target", "jsonb"),
    ("service_agrees", "unstuck.decision", "boolean"),
    ("service_obstacle", "unstuck.decision", "text"),
    (
        "service_compare",
        "bigint, text, timestamptz, timestamptz",
        "SETOF unstuck.settlement_break",
    ),
];

/// The session settings under which the installed database functions run. The console reads with the same settings,
/// because a record's version is a hash of its rows as text, and the settings affect that text.
const FUNCTION_SESSION_SETTINGS: &str = "SET search_path = pg_catalog, pg_temp SET timezone = 'UTC' SET datestyle = 'ISO, MDY' \
    SET intervalstyle = 'postgres' SET extra_float_digits = 1 SET bytea_output = 'hex' SET jit = off";

/// Makes a reading function plan its query once for each session, and not for each set of arguments.
const ONE_PLAN: &str = "SET plan_cache_mode = force_generic_plan";

/// The SQL functions and privileges that have to be installed for a table mapping.
#[derive(Debug)]
pub struct GeneratedInstallSql<'s> {
    schema: &'s Schema,
    functions: Vec<GeneratedFunction>,
    /// A hash of the generated database functions, which is stored as a comment on each of them. The console makes
    /// changes only if the installed functions have the same hash that it computes.
    mark: String,
}

#[derive(Debug)]
struct GeneratedFunction {
    name: &'static str,
    /// The part of the SQL function's definition between its name and its body, such as its parameters and return type.
    head: String,
    body: String,
    /// The result type, if `body` is a query that is installed inside PL/pgSQL.
    query_result: Option<&'static str>,
}

impl GeneratedFunction {
    /// Returns a function that only runs the query `select`.
    fn reading(
        schema: &Schema,
        name: &'static str,
        takes: &str,
        gives: &'static str,
        select: String,
    ) -> Self {
        let head = format!(
            "({takes}) RETURNS {gives}\nLANGUAGE plpgsql STABLE SECURITY DEFINER {FUNCTION_SESSION_SETTINGS} {ONE_PLAN}"
        );
        if schema.is_citus_coordinator() {
            return Self {
                name,
                head,
                body: dynamic::dynamic_sql_function_body(&select, takes, gives),
                query_result: None,
            };
        }
        Self {
            name,
            head,
            body: select,
            query_result: Some(gives),
        }
    }
}

impl<'s> GeneratedInstallSql<'s> {
    pub fn new(schema: &'s Schema) -> Self {
        // These functions may read nothing of schema `unstuck` but the settlement reports.
        let mut for_functions = schema.clone();
        for_functions.is_for_functions = true;
        let templates = QueryTemplates::new(&for_functions, SchemaInstallLevel::No);
        let mut functions = Vec::new();
        for (name, takes, gives) in READ_ONLY_SQL_FUNCTIONS {
            let nothing = |_| {
                format!(
                    "SELECT (NULL::{}){} WHERE false",
                    gives.trim_start_matches("SETOF "),
                    if gives.starts_with("SETOF") { ".*" } else { "" }
                )
            };
            let body = templates
                .render_file(&format!("install/service/{name}.sql"))
                .map_or_else(nothing, |select| select.sql().to_owned());
            functions.push(GeneratedFunction::reading(schema, name, takes, gives, body));
        }
        let writer = format!(
            "LANGUAGE plpgsql SECURITY DEFINER {FUNCTION_SESSION_SETTINGS} SET lock_timeout = '{LOCK_TIMEOUT}'"
        );
        functions.push(GeneratedFunction {
            name: "service_writes",
            head: format!("(p_target unstuck.target, p_step text) RETURNS boolean\nLANGUAGE sql STABLE SECURITY DEFINER {FUNCTION_SESSION_SETTINGS}"),
            body: finish::can_write_function_body(schema),
            query_result: None,
        });
        functions.push(GeneratedFunction::reading(
            schema,
            "service_correction",
            "unstuck.target, text",
            "text",
            finish::correction_function_body(schema, &templates),
        ));
        for (name, lock) in [
            ("service_lock_rows", "FOR UPDATE"),
            ("service_lock_at_once", "FOR UPDATE NOWAIT"),
        ] {
            functions.push(GeneratedFunction {
                name,
                head: format!("(text, text, text) RETURNS void\n{writer}"),
                body: finish::lock_rows_function_body(&for_functions, &templates, lock),
                query_result: None,
            });
        }
        functions.push(GeneratedFunction {
            name: "service_write",
            head: format!(
                "(p_target unstuck.target, p_step text, p_values jsonb) RETURNS text\n{writer}"
            ),
            body: finish::write_rows_function_body(schema, Writer::Books),
            query_result: None,
        });
        if schema.has_own_sql() {
            functions.extend(own_sql_functions(schema, &writer));
        }
        let reader = |language: &str| {
            format!(
                "() RETURNS text\nLANGUAGE {language} STABLE SECURITY DEFINER {FUNCTION_SESSION_SETTINGS}"
            )
        };
        functions.push(GeneratedFunction {
            name: "service_hidden",
            head: reader("plpgsql"),
            body: row_security_check_function_body(schema, &functions),
            query_result: Some("text"),
        });
        let bodies: Vec<&str> = functions
            .iter()
            .map(|function| function.body.as_str())
            .collect();
        let mark = payments::fingerprint::sha256(&bodies);
        functions.push(GeneratedFunction {
            name: "service_mapping",
            head: reader("sql"),
            body: format!("SELECT {}::text", quote_literal(&mark)),
            query_result: None,
        });
        Self {
            schema,
            functions,
            mark,
        }
    }

    /// Returns the tables that the installed functions read, and the tables that they update.
    pub fn read_and_updated_tables(&self) -> [Vec<String>; 2] {
        tables_used_by_functions(self.schema, &self.functions)
    }

    pub fn functions_hash(&self) -> &str {
        &self.mark
    }

    /// Returns the source of each generated function as PostgreSQL's catalogue stores it, by function name.
    pub fn function_sources(&self) -> BTreeMap<&'static str, String> {
        self.functions
            .iter()
            .map(|function| (function.name, self.function_source(function)))
            .collect()
    }

    fn function_source(&self, function: &GeneratedFunction) -> String {
        let body = function.body.trim();
        let body = function.query_result.map_or_else(
            || body.to_owned(),
            |gives| prepared::function_body(body, gives),
        );
        format!("\n-- mapping {}\n{body}\n", self.mark)
    }

    /// Returns the column privileges that are needed to write the service's tables, as a comma-separated list in the
    /// format of `installed.sql`.
    pub fn write_privileges_list(&self) -> String {
        let rights = self
            .columns_needing_write_privileges()
            .into_iter()
            .flat_map(|((privilege, _), (table, columns))| {
                columns
                    .into_iter()
                    .map(move |column| format!("unstuck_books {privilege} {} {column}", table.name))
            });
        rights
            .collect::<BTreeSet<_>>()
            .into_iter()
            .collect::<Vec<_>>()
            .join(",")
    }

    /// Returns the columns of the service's tables that the generated functions write, grouped by required privilege
    /// and table.
    fn columns_needing_write_privileges(
        &self,
    ) -> BTreeMap<(&'static str, String), (&CatalogTable, BTreeSet<String>)> {
        let mut written = BTreeMap::new();
        for (_, statement) in finish::statements_of_writer(self.schema, Writer::Books) {
            let Some(table) = statement.catalog_table(self.schema) else {
                continue;
            };
            let (_, columns) = written
                .entry((statement.required_privilege(), table.qualified_name()))
                .or_insert_with(|| (table, BTreeSet::new()));
            columns.extend(statement.row.values.keys().cloned());
            // Citus computes the defaults on the coordinator, and sends them to the worker as values.
            if self.schema.is_citus_coordinator() && statement.required_privilege() == "INSERT" {
                let defaulted = table.columns.iter().filter(|column| column.has_default);
                columns.extend(defaulted.map(|column| column.name.clone()));
            }
        }
        // Locking a row takes the right to update one of its columns.
        let locked = Relation::VARIANTS
            .iter()
            .filter(|relation| self.schema.updates_relation(**relation));
        for table in locked.filter_map(|relation| self.schema.catalog_entry_for_relation(*relation))
        {
            let column = table.columns.first().map(|column| column.name.clone());
            written
                .entry(("UPDATE", table.qualified_name()))
                .or_insert_with(|| (table, BTreeSet::from_iter(column)));
        }
        written
    }

    /// Returns the SQL that creates the generated functions which read and write the service's tables.
    pub fn create_functions_sql(&self) -> String {
        let mut script = "-- The functions that read and write the service's tables. They are generated from the mapping.\n\n".to_owned();
        for function in &self.functions {
            let source = self.function_source(function);
            let quote = unused_dollar_quote_tag("$body$", &source);
            writeln!(
                script,
                "CREATE OR REPLACE FUNCTION unstuck.{}{}\nAS {quote}{source}{quote};\n",
                function.name, function.head
            )
            .ok();
        }
        script
            + &self.sql_to_check_constants_fit_columns()
            + &finish::sql_checking_constraints(self.schema)
    }

    /// Returns a `DO` block that fails when a constant of `[finish]` does not fit its column, such as a value that an
    /// enum type lacks.
    fn sql_to_check_constants_fit_columns(&self) -> String {
        let steps = DirectWriteAction::VARIANTS.iter();
        let checks: String = steps
            .flat_map(|step| finish::direct_write_statements(self.schema, *step))
            .map(|statement| finish::sql_checking_constants_fit_columns(self.schema, &statement))
            .collect();
        let quote = unused_dollar_quote_tag("$body$", &checks);
        format!("DO {quote}\nBEGIN\n{checks}END\n{quote};\n")
    }

    /// Returns the GRANT statements for the service's tables. The reader role may read all mapped tables, and the role
    /// of the installed functions gets only the privileges that they use.
    pub fn grant_privileges_sql(&self) -> String {
        let mut script = library::install_script_parts(&["service/revoke"]) + "\n";
        let [used, _] = self.read_and_updated_tables();
        for table in mapped_tables(self.schema) {
            let name = table.qualified_name();
            let roles = if used.contains(&name) {
                "unstuck_books, unstuck_reader"
            } else {
                "unstuck_reader"
            };
            writeln!(
                script,
                "GRANT USAGE ON SCHEMA {} TO {roles};\nGRANT SELECT ON {name} TO {roles};",
                quote_identifier(&table.schema)
            )
            .ok();
        }
        for (step, statement) in finish::statements_of_writer(self.schema, Writer::Books) {
            if let (DuplicateRowCheck::Where { columns, .. }, Some(table)) = (
                statement.how_to_detect_existing_row(self.schema, step),
                statement.catalog_table(self.schema),
            ) {
                let columns: BTreeSet<String> =
                    columns.iter().map(|name| quote_identifier(name)).collect();
                let columns = Vec::from_iter(columns).join(", ");
                writeln!(
                    script,
                    "GRANT SELECT ({columns}) ON {} TO unstuck_books;",
                    table.qualified_name()
                )
                .ok();
            }
        }
        let mut written = Vec::new();
        for ((privilege, name), (table, columns)) in self.columns_needing_write_privileges() {
            let columns: Vec<String> = columns.iter().map(|name| quote_identifier(name)).collect();
            writeln!(
                script,
                "GRANT USAGE ON SCHEMA {} TO unstuck_books;",
                quote_identifier(&table.schema)
            )
            .ok();
            writeln!(
                script,
                "GRANT {privilege} ({}) ON {name} TO unstuck_books;",
                columns.join(", ")
            )
            .ok();
            written.push(format!("({}, '{privilege}')", quote_literal(&name)));
        }
        if !written.is_empty() {
            let check = library::install_script_parts(&["service/granted"])
                .replace("{written tables}", &written.join(", "));
            write!(script, "\n{check}").ok();
        }
        script
    }
}

/// `writer` is the language and the settings of a function that writes.
fn own_sql_functions(schema: &Schema, writer: &str) -> [GeneratedFunction; 4] {
    let own = |name, takes: &str, gives: &str, body| GeneratedFunction {
        name,
        head: format!("({takes}) RETURNS {gives}\n{writer} SET standard_conforming_strings = on"),
        body,
        query_result: None,
    };
    [
        own(
            "team_rows",
            "p_target unstuck.target, p_step text, p_values jsonb",
            "jsonb",
            finish::write_rows_function_body(schema, Writer::Sql),
        ),
        own(
            "team_statement",
            &format!(
                "p_step text, p_number integer, {} jsonb",
                finish::PLACEHOLDER_VALUES_VARIABLE
            ),
            "jsonb",
            finish::statement_function_body(schema),
        ),
        GeneratedFunction {
            query_result: Some("text"),
            ..own(
                "team_hidden",
                "p_read oid[], p_updated oid[]",
                "text",
                finish::hidden_tables_query(),
            )
        },
        GeneratedFunction::reading(
            schema,
            "service_own_rows",
            "unstuck.target",
            "jsonb",
            finish::own_rows_query(schema),
        ),
    ]
}

fn mapped_tables(schema: &Schema) -> impl Iterator<Item = &CatalogTable> {
    let tables = schema.mapping.tables.values();
    let names: BTreeSet<String> = tables.flat_map(referenced_table_names).collect();
    names
        .into_iter()
        .filter_map(|name| schema.catalog.get(&name))
}

fn tables_used_by_functions(schema: &Schema, functions: &[GeneratedFunction]) -> [Vec<String>; 2] {
    let is_used = |name: &String| {
        functions
            .iter()
            .any(|function| function.body.contains(name))
    };
    let names: BTreeSet<String> = mapped_tables(schema)
        .map(CatalogTable::qualified_name)
        .collect();
    let updated = Relation::VARIANTS
        .iter()
        .filter(|relation| schema.updates_relation(**relation));
    [
        names.into_iter().filter(is_used).collect(),
        updated
            .map(|relation| schema.qualified_table_name(*relation))
            .collect(),
    ]
}

/// Returns the body of the SQL function `service_hidden()`. That function lists the tables in which row-level security
/// may hide rows from the installed functions, or returns NULL if there are none.
fn row_security_check_function_body(schema: &Schema, functions: &[GeneratedFunction]) -> String {
    let [read, updated] = tables_used_by_functions(schema, functions).map(|names| {
        let names: Vec<String> = names.iter().map(|name| quote_literal(name)).collect();
        format!("ARRAY[{}]", names.join(", "))
    });
    row_security_tables_sql(&read, &updated)
}

/// Returns a PostgreSQL dollar-quote tag, like `tag`, that does not occur in `text`.
pub(crate) fn unused_dollar_quote_tag(tag: &str, text: &str) -> String {
    let mut quote = tag.to_owned();
    while text.contains(&quote) {
        quote.insert(1, '_');
    }
    quote
}
