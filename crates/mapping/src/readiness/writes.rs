//! Finds in the catalogue what would stop the installed functions: lost privileges, row security, triggers and defaults.

mod callers;

use std::collections::BTreeSet;
use std::sync::LazyLock;

use monitor::readiness::ReadinessProblem;
use serde::{Deserialize, Serialize};

use super::constraints::CheckConstraint;
use super::row_security_tables_sql;
use crate::Schema;
use crate::finish::{self, ConfiguredRowValues, DuplicateRowCheck, Writer};
use callers::{LimitedWrite, MissingSetting, UnusableObject};

/// The query for the [`WriteFacts`]. It asks about row security as the installed functions do, but for their role.
pub static WRITE_FACTS_SQL: LazyLock<String> = LazyLock::new(|| {
    let hidden = row_security_tables_sql("$2", "$3")
        .replace("current_user::text", "(SELECT name::text FROM writer)");
    include_str!("writes.sql").replace("{hidden tables}", &hidden)
});

/// One use of a table by `[finish]`, as the query takes it.
#[derive(Debug, Clone, Serialize)]
pub struct TableUse {
    nth: usize,
    mapped: String,
    qualified: String,
    privilege: &'static str,
    columns: Vec<String>,
    #[serde(skip)]
    row: ConfiguredRowValues,
}

pub fn table_uses(schema: &Schema) -> Vec<TableUse> {
    let mut uses = Vec::new();
    for (step, statement) in finish::statements_of_writer(schema, Writer::Books) {
        let Some(table) = statement.catalog_table(schema) else {
            continue;
        };
        let write = TableUse {
            nth: uses.len(),
            mapped: statement.table.clone(),
            qualified: table.qualified_name(),
            privilege: statement.required_privilege(),
            columns: statement.row.values.keys().cloned().collect(),
            row: statement.row.clone(),
        };
        uses.push(write.clone());
        if let DuplicateRowCheck::Where { columns, .. } =
            statement.how_to_detect_existing_row(schema, step)
        {
            uses.push(TableUse {
                nth: uses.len(),
                privilege: "SELECT",
                columns,
                ..write
            });
        }
    }
    uses
}

#[derive(Debug, Deserialize)]
pub struct WriteFacts {
    /// The role that owns the installed functions.
    writer: String,
    /// A hash of the written tables' columns, constraints and triggers, and of the foreign keys that lead to them.
    pub fingerprint: String,
    lacking: Vec<String>,
    /// The tables whose rows the writer may not see, separated by commas.
    hidden: Option<String>,
    /// The tables whose policies may reject a written row.
    guarded: Vec<String>,
    pub constraints: Vec<CheckConstraint>,
    pub filled: Vec<FilledColumn>,
    settings: Vec<MissingSetting>,
    functions: Vec<UnusableObject>,
    limited: Vec<LimitedWrite>,
}

/// A column that a trigger sets, for a resume as for the service.
#[derive(Debug, Deserialize)]
pub struct FilledColumn {
    /// The table as the mapping names it.
    pub table: String,
    pub name: String,
}

impl WriteFacts {
    pub fn obstacles(&self, uses: &[TableUse]) -> Vec<ReadinessProblem> {
        let mut problems = Vec::from_iter(self.lost_privileges());
        problems.extend(self.row_security());
        problems.extend(
            self.settings
                .iter()
                .filter_map(|setting| setting.problem(uses)),
        );
        problems.extend(
            self.functions
                .iter()
                .filter_map(|object| object.problem(uses, &self.writer)),
        );
        problems.extend(
            self.limited
                .iter()
                .filter_map(|write| write.problem(uses, &self.writer)),
        );
        let mut fixes = BTreeSet::new();
        problems.retain(|problem| fixes.insert(problem.fix.clone()));
        problems
    }

    fn lost_privileges(&self) -> Option<ReadinessProblem> {
        if self.lacking.is_empty() {
            return None;
        }
        Some(ReadinessProblem {
            what: format!(
                "the role {}, which writes your rows, lacks {}",
                self.writer,
                self.lacking.join(", ")
            ),
            fix: "run unstuck install --apply as the owner of the tables".to_owned(),
        })
    }

    fn row_security(&self) -> Option<ReadinessProblem> {
        let hidden = self.hidden.iter().flat_map(|names| names.split(", "));
        let tables: BTreeSet<&str> = hidden
            .chain(self.guarded.iter().map(String::as_str))
            .collect();
        if tables.is_empty() {
            return None;
        }
        let writer = &self.writer;
        let policies: Vec<String> = tables
            .iter()
            .map(|table| {
                format!("CREATE POLICY unstuck_functions ON {table} TO {writer} USING (true)")
            })
            .collect();
        Some(ReadinessProblem {
            what: format!(
                "row security on {} limits the role {writer}, which writes your rows",
                Vec::from_iter(tables).join(", ")
            ),
            fix: format!(
                "keep that role out of restrictive policies, and have the owner run: {}",
                policies.join("; ")
            ),
        })
    }
}
