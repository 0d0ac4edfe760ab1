//! The part of the install script that follows from a mapping: the rights on the service's tables, and the functions that
//! read and write them. No other function of schema `unstuck` names a table of the service.

mod dynamic;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use strum::VariantArray as _;

use super::finish::{self, Statement, Step};
use super::sql::{is_text, literal, quoted};
use super::template::Templates;
use super::vet::tables_read_by;
use super::{Schema, catalog::CatalogTable};
use crate::library;
use crate::profile::Installed;

/// The files of `queries/install/service` that are functions, with what they take and give. Each follows those that it calls.
const READERS: &[(&str, &str, &str)] = &[
    ("service_version", "text, text", "text"),
    ("service_target", "text, text, text", "unstuck.target"),
    ("service_read_back", "text, text, text", "jsonb"),
    ("service_last_sent", "text, text", "timestamptz"),
    ("service_paid_by", "unstuck.target", "text"),
    ("service_objection", "unstuck.target, text, text", "text"),
    ("service_owner", "unstuck.target, jsonb", "text"),
    ("service_agrees", "unstuck.decision", "boolean"),
    (
        "service_compare",
        "bigint, text, timestamptz, timestamptz",
        "SETOF unstuck.settlement_break",
    ),
];

/// The settings under which the console reads too: a version is a hash over rows as text.
const AS_READ: &str = "SET search_path = pg_catalog, pg_temp SET timezone = 'UTC' SET datestyle = 'ISO, MDY' \
    SET intervalstyle = 'postgres' SET extra_float_digits = 1 SET bytea_output = 'hex' SET jit = off";

/// The functions and rights that a mapping needs.
#[derive(Debug)]
pub struct Generated<'s> {
    schema: &'s Schema,
    functions: Vec<Function>,
    statements: Vec<Statement>,
    /// A hash over the functions, as a comment in each. A console acts only where the installed ones carry its own.
    mark: String,
}

#[derive(Debug)]
struct Function {
    name: &'static str,
    /// What stands between the name and the body.
    head: String,
    body: String,
}

impl<'s> Generated<'s> {
    pub fn new(schema: &'s Schema) -> Self {
        // These functions may read nothing of schema `unstuck` but the settlement reports.
        let templates = Templates::new(schema, Installed::No);
        let mut functions = Vec::new();
        for (name, takes, gives) in READERS {
            let nothing = |_| {
                format!(
                    "SELECT (NULL::{}){} WHERE false",
                    gives.trim_start_matches("SETOF "),
                    if gives.starts_with("SETOF") { ".*" } else { "" }
                )
            };
            let body = templates
                .fill(&format!("install/service/{name}.sql"))
                .map_or_else(nothing, |select| select.sql().to_owned());
            let (language, body) = if schema.is_distributed() {
                ("plpgsql", dynamic::body(&body, takes, gives))
            } else {
                ("sql", body)
            };
            functions.push(Function {
                name,
                head: format!(
                    "({takes}) RETURNS {gives}\nLANGUAGE {language} STABLE SECURITY DEFINER {AS_READ}"
                ),
                body,
            });
        }
        let writer = format!("LANGUAGE plpgsql SECURITY DEFINER {AS_READ} SET lock_timeout = '3s'");
        functions.push(Function {
            name: "service_writes",
            head: format!("(p_target unstuck.target, p_step text) RETURNS boolean\nLANGUAGE sql STABLE SECURITY DEFINER {AS_READ}"),
            body: finish::writes_body(schema),
        });
        functions.push(Function {
            name: "service_lock_rows",
            head: format!("(text, text, text) RETURNS void\n{writer}"),
            body: finish::lock_body(schema, &templates),
        });
        functions.push(Function {
            name: "service_write",
            head: format!(
                "(p_target unstuck.target, p_step text, p_values jsonb) RETURNS text\n{writer}"
            ),
            body: finish::write_body(schema),
        });
        let bodies: Vec<&str> = functions
            .iter()
            .map(|function| function.body.as_str())
            .collect();
        let mark = format!("-- mapping {}", guard::plan::hash_of(&bodies));
        let statements = Step::VARIANTS
            .iter()
            .flat_map(|step| finish::statements(schema, *step))
            .collect();
        Self {
            schema,
            functions,
            statements,
            mark,
        }
    }

    pub fn mark(&self) -> &str {
        &self.mark
    }

    /// The source of each function as the catalogue keeps it, by name.
    pub fn sources(&self) -> BTreeMap<&'static str, String> {
        self.functions
            .iter()
            .map(|function| (function.name, self.source(function)))
            .collect()
    }

    fn source(&self, function: &Function) -> String {
        format!("\n{}\n{}\n", self.mark, function.body.trim())
    }

    /// The rights to write the service's tables, as `installed.sql` lists them.
    pub fn write_rights(&self) -> String {
        let rights =
            self.written_columns()
                .into_iter()
                .flat_map(|((privilege, _), (table, columns))| {
                    columns.into_iter().map(move |column| {
                        format!("unstuck_books {privilege} {} {column}", table.name)
                    })
                });
        rights
            .collect::<BTreeSet<_>>()
            .into_iter()
            .collect::<Vec<_>>()
            .join(",")
    }

    /// The columns that are written, by privilege and table.
    fn written_columns(&self) -> BTreeMap<(&'static str, String), (&CatalogTable, BTreeSet<&str>)> {
        let mut written = BTreeMap::new();
        for statement in &self.statements {
            let Some(table) = statement.found(self.schema) else {
                continue;
            };
            let (_, columns) = written
                .entry((statement.privilege(), table.whole_name()))
                .or_insert_with(|| (table, BTreeSet::new()));
            columns.extend(statement.row.values.keys().map(String::as_str));
        }
        written
    }

    /// The statements that create the functions.
    pub fn functions(&self) -> String {
        let mut script = "-- The functions that read and write the service's tables. They are generated from the mapping.\n\n".to_owned();
        for function in &self.functions {
            let source = self.source(function);
            let quote = dollar_quote(&source);
            writeln!(
                script,
                "CREATE OR REPLACE FUNCTION unstuck.{}{}\nAS {quote}{source}{quote};\n",
                function.name, function.head
            )
            .ok();
        }
        script + &self.constants_fit()
    }

    /// A block that fails when a constant of `[finish]` does not fit its column, such as a word that an enum lacks.
    fn constants_fit(&self) -> String {
        let mut checks = String::new();
        for statement in &self.statements {
            for (name, value) in &statement.row.values {
                let column = statement
                    .found(self.schema)
                    .and_then(|table| table.column(name))
                    .filter(|column| !is_text(&column.type_name));
                let (Some(column), Some(constant)) = (column, value.constant()) else {
                    continue;
                };
                let place = format!(
                    "{}:{}: the value of {name} is not valid for its type {}",
                    self.schema.mapping.file, statement.row.line, column.declared_type
                );
                writeln!(
                    checks,
                    "  BEGIN\n    PERFORM {}::{};\n  EXCEPTION WHEN data_exception OR check_violation THEN\n    RAISE EXCEPTION '%: %', {}, SQLERRM;\n  END;",
                    literal(constant),
                    column.declared_type,
                    literal(&place)
                )
                .ok();
            }
        }
        let quote = dollar_quote(&checks);
        format!("DO {quote}\nBEGIN\n{checks}END\n{quote};\n")
    }

    /// The rights on the service's tables. Readers may read all that are mapped; the functions get what they use.
    pub fn rights(&self) -> String {
        let mut script = library::install(&["service/revoke"]) + "\n";
        let names: BTreeSet<String> = self
            .schema
            .mapping
            .tables
            .values()
            .flat_map(tables_read_by)
            .collect();
        for table in names
            .iter()
            .filter_map(|name| self.schema.catalog.get(name))
        {
            let name = table.whole_name();
            let is_used = self
                .functions
                .iter()
                .any(|function| function.body.contains(&name));
            let roles = if is_used {
                "unstuck_books, unstuck_reader"
            } else {
                "unstuck_reader"
            };
            writeln!(
                script,
                "GRANT USAGE ON SCHEMA {} TO {roles};\nGRANT SELECT ON {name} TO {roles};",
                quoted(&table.schema)
            )
            .ok();
        }
        let mut written = Vec::new();
        for ((privilege, name), (table, columns)) in self.written_columns() {
            let columns: Vec<String> = columns.into_iter().map(quoted).collect();
            writeln!(
                script,
                "GRANT USAGE ON SCHEMA {} TO unstuck_books;",
                quoted(&table.schema)
            )
            .ok();
            writeln!(
                script,
                "GRANT {privilege} ({}) ON {name} TO unstuck_books;",
                columns.join(", ")
            )
            .ok();
            written.push(format!("({}, '{privilege}')", literal(&name)));
        }
        if !written.is_empty() {
            let check = library::install(&["service/granted"])
                .replace("{written tables}", &written.join(", "));
            write!(script, "\n{check}").ok();
        }
        script
    }
}

/// A dollar quote that does not occur in a text.
fn dollar_quote(text: &str) -> String {
    let mut quote = "$body$".to_owned();
    while text.contains(&quote) {
        quote.insert(1, '_');
    }
    quote
}
