//! The triggers and defaults that would fail during a resume. Their functions are judged by the names in their source.
//!
//! Dynamic SQL therefore always raises the warning, and a branch that a resume never takes can. An exception that a
//! function raises on purpose is not foreseen.

use std::fmt;

use monitor::readiness::ReadinessProblem;
use serde::Deserialize;

use super::TableUse;
use crate::readiness::trigger_condition;

#[derive(Debug, Clone, Copy, Deserialize)]
#[serde(rename_all = "snake_case")]
enum CallerKind {
    Trigger,
    Default,
}

#[derive(Debug, Deserialize)]
struct Caller {
    kind: CallerKind,
    /// The position of the [`TableUse`] that runs it.
    statement: usize,
    /// The name of the trigger, or of the default's column.
    name: String,
    table: String,
    condition: Option<String>,
}

#[derive(Debug, Deserialize)]
pub(super) struct MissingSetting {
    #[serde(flatten)]
    caller: Caller,
    setting: String,
}

#[derive(Debug, Deserialize)]
pub(super) struct UnusableObject {
    #[serde(flatten)]
    caller: Caller,
    function: String,
    /// The table, sequence, function or type.
    object: String,
    role: String,
    /// Whether the search path leads to the object, so that only a privilege is missing.
    is_found: bool,
    /// The schemas that the function needs on its search path.
    schemas: Vec<String>,
}

/// A function's write to a table whose row security may reject it.
#[derive(Debug, Deserialize)]
pub(super) struct LimitedWrite {
    #[serde(flatten)]
    caller: Caller,
    function: String,
    written: String,
    role: String,
}

impl Caller {
    fn never_runs(&self, uses: &[TableUse]) -> bool {
        let both = self.condition.as_ref().zip(uses.get(self.statement));
        both.is_some_and(|(condition, statement)| {
            trigger_condition::is_never_true(condition, &statement.row)
        })
    }
}

impl fmt::Display for Caller {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { name, table, .. } = self;
        match self.kind {
            CallerKind::Trigger => write!(f, "the trigger {name} on {table}"),
            CallerKind::Default => write!(f, "the default of {table}.{name}"),
        }
    }
}

impl MissingSetting {
    pub(super) fn problem(&self, uses: &[TableUse]) -> Option<ReadinessProblem> {
        let Self { caller, setting } = self;
        if caller.never_runs(uses) {
            return None;
        }
        Some(ReadinessProblem {
            what: format!("{caller} needs the setting {setting}, which this login does not have"),
            fix: match caller.kind {
                CallerKind::Trigger => format!(
                    "let its function do without, by reading current_setting('{setting}', true)"
                ),
                CallerKind::Default => format!(
                    "give {} a value in [finish], and run unstuck install --apply",
                    caller.name
                ),
            },
        })
    }
}

impl UnusableObject {
    pub(super) fn problem(&self, uses: &[TableUse], writer: &str) -> Option<ReadinessProblem> {
        let Self {
            caller,
            function,
            object,
            role,
            ..
        } = self;
        if caller.never_runs(uses) {
            return None;
        }
        let why = if self.is_found {
            format!("on which the role {role} lacks a privilege")
        } else {
            "which is not on the search path of a resume".to_owned()
        };
        let repair = format!(
            "have the owner run: ALTER FUNCTION {function} SECURITY DEFINER SET search_path = {}, pg_temp; \
             REVOKE EXECUTE ON FUNCTION {function} FROM PUBLIC",
            self.schemas.join(", ")
        );
        let fix = match caller.kind {
            _ if self.is_found && role != writer => {
                format!("grant {role} the privileges that {function} needs on {object}")
            }
            CallerKind::Trigger => repair,
            // Unlike a trigger, a default runs only for those who may call its function.
            CallerKind::Default => format!(
                "first grant EXECUTE on {function} to your service and to {writer}, then {repair}"
            ),
        };
        Some(ReadinessProblem {
            what: format!("{caller} uses {object}, {why}"),
            fix,
        })
    }
}

impl LimitedWrite {
    pub(super) fn problem(&self, uses: &[TableUse], writer: &str) -> Option<ReadinessProblem> {
        let Self {
            caller,
            function,
            written,
            role,
        } = self;
        if caller.never_runs(uses) {
            return None;
        }
        // An open policy for one of the team's own roles would also lift the limits of its service.
        let fix = if role == writer {
            format!(
                "keep that role out of restrictive policies, and have the owner run: \
                 CREATE POLICY unstuck_functions ON {written} TO {writer} USING (true)"
            )
        } else {
            format!(
                "let a policy admit those rows without your service's session, or give {function} an owner whom none limits"
            )
        };
        Some(ReadinessProblem {
            what: format!("{caller} writes {written}, where row security limits the role {role}"),
            fix,
        })
    }
}
