//! The part of the install script that follows from a mapping: the rights on the service's tables, and the functions that
//! read and write them. No other function of schema `unstuck` names a table of the service.

mod dynamic;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use strum::VariantArray as _;

use super::finish::{self, SameRow, Statement, Step};
use super::readiness::hidden_tables;
use super::sql::{literal, quoted};
use super::template::Templates;
use super::vet::tables_read_by;
use super::{Relation, Schema, catalog::CatalogTable};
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
    ("service_standing", "unstuck.target", "jsonb"),
    ("service_agrees", "unstuck.decision", "boolean"),
    ("service_obstacle", "unstuck.decision", "text"),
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
        let mut for_functions = schema.clone();
        for_functions.is_for_functions = true;
        let templates = Templates::new(&for_functions, Installed::No);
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
            body: finish::lock_body(&for_functions, &templates),
        });
        functions.push(Function {
            name: "service_write",
            head: format!(
                "(p_target unstuck.target, p_step text, p_values jsonb) RETURNS text\n{writer}"
            ),
            body: finish::write_body(schema),
        });
        let reader = format!("() RETURNS text\nLANGUAGE sql STABLE SECURITY DEFINER {AS_READ}");
        functions.push(Function {
            name: "service_hidden",
            head: reader.clone(),
            body: hidden_body(schema, &functions),
        });
        let bodies: Vec<&str> = functions
            .iter()
            .map(|function| function.body.as_str())
            .collect();
        let mark = guard::plan::hash_of(&bodies).to_string();
        functions.push(Function {
            name: "service_mapping",
            head: reader,
            body: format!("SELECT {}::text", literal(&mark)),
        });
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

    /// The tables that the functions read, and those that they update.
    pub fn used_tables(&self) -> [Vec<String>; 2] {
        used_tables(self.schema, &self.functions)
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
        format!("\n-- mapping {}\n{}\n", self.mark, function.body.trim())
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
        let all = self.statements.iter();
        let checks: String = all
            .map(|statement| finish::constant_checks(self.schema, statement))
            .collect();
        let quote = dollar_quote(&checks);
        format!("DO {quote}\nBEGIN\n{checks}END\n{quote};\n")
    }

    /// The rights on the service's tables. Readers may read all that are mapped; the functions get what they use.
    pub fn rights(&self) -> String {
        let mut script = library::install(&["service/revoke"]) + "\n";
        let [used, _] = self.used_tables();
        for table in mapped_tables(self.schema) {
            let name = table.whole_name();
            let roles = if used.contains(&name) {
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
        for step in Step::VARIANTS {
            for statement in finish::statements(self.schema, *step) {
                if let (SameRow::Where { columns, .. }, Some(table)) = (
                    statement.same_row(self.schema, *step),
                    statement.found(self.schema),
                ) {
                    let columns: BTreeSet<String> =
                        columns.iter().map(|name| quoted(name)).collect();
                    let columns = Vec::from_iter(columns).join(", ");
                    writeln!(
                        script,
                        "GRANT SELECT ({columns}) ON {} TO unstuck_books;",
                        table.whole_name()
                    )
                    .ok();
                }
            }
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

fn mapped_tables(schema: &Schema) -> impl Iterator<Item = &CatalogTable> {
    let tables = schema.mapping.tables.values();
    let names: BTreeSet<String> = tables.flat_map(tables_read_by).collect();
    names
        .into_iter()
        .filter_map(|name| schema.catalog.get(&name))
}

fn used_tables(schema: &Schema, functions: &[Function]) -> [Vec<String>; 2] {
    let is_used = |name: &String| {
        functions
            .iter()
            .any(|function| function.body.contains(name))
    };
    let names: BTreeSet<String> = mapped_tables(schema)
        .map(CatalogTable::whole_name)
        .collect();
    let updated = Relation::VARIANTS
        .iter()
        .filter(|relation| schema.updates(**relation));
    [
        names.into_iter().filter(is_used).collect(),
        updated
            .map(|relation| schema.whole_name(*relation))
            .collect(),
    ]
}

/// `service_hidden()`: the tables of which row security may hide rows from the functions, or NULL.
fn hidden_body(schema: &Schema, functions: &[Function]) -> String {
    let [read, updated] = used_tables(schema, functions).map(|names| {
        let names: Vec<String> = names.iter().map(|name| literal(name)).collect();
        format!("ARRAY[{}]", names.join(", "))
    });
    hidden_tables(&read, &updated)
}

/// A dollar quote that does not occur in a text.
fn dollar_quote(text: &str) -> String {
    let mut quote = "$body$".to_owned();
    while text.contains(&quote) {
        quote.insert(1, '_');
    }
    quote
}
