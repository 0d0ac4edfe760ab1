//! Finds in the catalogue what would stop the installed functions: lost privileges, row security and triggers.
//!
//! Nothing is written for a trial. A trigger function is judged by the names in its source.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use monitor::readiness::ReadinessProblem;
use serde::{Deserialize, Serialize};
use strum::VariantArray as _;

use super::constraints::CheckConstraint;
use super::{row_security_tables_sql, trigger_condition};
use crate::Schema;
use crate::finish::{self, ConfiguredRowValues, DirectWriteAction, DuplicateRowCheck};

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
    for step in DirectWriteAction::VARIANTS {
        for statement in finish::direct_write_statements(schema, *step) {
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
                statement.how_to_detect_existing_row(schema, *step)
            {
                uses.push(TableUse {
                    nth: uses.len(),
                    privilege: "SELECT",
                    columns,
                    ..write
                });
            }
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
    triggers: Vec<FailingTrigger>,
}

#[derive(Debug, Deserialize)]
struct FailingTrigger {
    /// The position of the [`TableUse`] that fires it.
    statement: usize,
    name: String,
    table: String,
    function: String,
    condition: Option<String>,
    /// The table, function or type that it cannot use.
    object: String,
    role: String,
    /// Whether the search path leads to the object, so that only a privilege is missing.
    is_found: bool,
    /// The schemas that the function needs on its search path.
    schemas: Vec<String>,
}

impl WriteFacts {
    pub fn obstacles(&self, uses: &[TableUse]) -> Vec<ReadinessProblem> {
        let mut problems = Vec::from_iter(self.lost_privileges());
        problems.extend(self.row_security());
        let mut named = BTreeSet::new();
        for trigger in &self.triggers {
            if trigger.may_fire(uses) && named.insert(&trigger.function) {
                problems.push(trigger.problem(&self.writer));
            }
        }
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

impl FailingTrigger {
    fn may_fire(&self, uses: &[TableUse]) -> bool {
        let Some((condition, statement)) = self.condition.as_ref().zip(uses.get(self.statement))
        else {
            return true;
        };
        !trigger_condition::is_never_true(condition, &statement.row)
    }

    fn problem(&self, writer: &str) -> ReadinessProblem {
        let Self {
            name,
            table,
            function,
            object,
            role,
            ..
        } = self;
        let why = if self.is_found {
            format!("on which the role {role} lacks a privilege")
        } else {
            "which is not on the search path of a resume".to_owned()
        };
        let fix = if self.is_found && role != writer {
            format!("grant {role} the privileges that {function} needs on {object}")
        } else {
            format!(
                "have the owner run: ALTER FUNCTION {function} SECURITY DEFINER SET search_path = {}, pg_temp; \
                 REVOKE EXECUTE ON FUNCTION {function} FROM PUBLIC",
                self.schemas.join(", ")
            )
        };
        ReadinessProblem {
            what: format!("the trigger {name} on {table} uses {object}, {why}"),
            fix,
        }
    }
}
