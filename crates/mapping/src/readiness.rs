//! Problems of a mapping that do not keep its tables from being read, but make a resume unsafe or incomplete.

pub mod constraints;
mod enums;
mod trigger_condition;
pub mod writes;

use super::database::Database;
use super::finish::{self, DirectWriteAction};
use super::statement::Checked;
use super::zone::{self, TimeZoneCheckScope};
use super::{ColumnRoleSource, Relation, Schema};
use monitor::readiness::ReadinessProblem;
use monitor::store_error::StoreError;

const ROW_SECURITY_TABLES_SQL: &str = include_str!("hidden_tables.sql");

/// Parts of the names that libraries give to the column that says when an idempotency record expires and is no longer
/// replayed.
const EXPIRY_COLUMN_NAME_PARTS: &[&str] = &["expir", "valid_until", "validuntil", "ttl"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MappingProblem {
    pub severity: MappingProblemSeverity,
    /// The affected part of the table mapping and what is wrong with it, without a full stop.
    pub what: String,
    pub fix: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum MappingProblemSeverity {
    Warning,
    Wrong,
    /// Operators cannot resume or hold a payment until the problem is corrected.
    BlocksResumes,
}

impl From<MappingProblem> for ReadinessProblem {
    fn from(MappingProblem { what, fix, .. }: MappingProblem) -> Self {
        Self { what, fix }
    }
}

impl MappingProblem {
    /// Returns two sentences that describe the mapping problem and how to fix it.
    pub fn message_with_fix(&self) -> String {
        format!("{}. To fix it, {}.", self.what, self.fix)
    }
}

/// Returns a query for the tables of which row security may hide rows from the current user. `read` and `updated` are expressions for
/// arrays of table names.
pub fn row_security_tables_sql(read: &str, updated: &str) -> String {
    let lines = ROW_SECURITY_TABLES_SQL
        .lines()
        .filter(|line| !line.starts_with("--"));
    let filled = lines.map(|line| {
        if line.contains("$1") {
            line.replace("$1", read)
        } else {
            line.replace("$2", updated)
        }
    });
    filled.collect::<Vec<_>>().join("\n")
}

/// Returns every problem of the table mapping, for `install` and `doctor`.
pub async fn find_all_mapping_problems(
    schema: &Schema,
    reading: &mut impl Database,
) -> Result<Vec<MappingProblem>, StoreError> {
    let mut problems = Vec::from_iter(direct_write_config_problem(schema));
    problems.extend(zone::find_time_zone_problems(schema, TimeZoneCheckScope::All, reading).await?);
    problems.extend(find_unmapped_expiry_column(schema, reading).await?);
    problems.extend(enums::unmapped_statuses(schema));
    problems.extend(values_that_types_reject(schema));
    if schema.direct_write_config_error().is_none() {
        problems.extend(
            finish::finish_config_warnings(schema)
                .into_iter()
                .map(line_to_change),
        );
    }
    Ok(problems)
}

/// Returns the values of the mapping and of `[finish]` that do not fit their columns. The server installs a function
/// with such a value, which then fails when it is called.
pub fn values_that_types_reject(schema: &Schema) -> Vec<MappingProblem> {
    let mut problems = enums::missing_statuses(schema);
    if schema.direct_write_config_error().is_none() {
        problems.extend(finish::unfit_values(schema).into_iter().map(line_to_change));
    }
    problems
}

fn line_to_change(what: String) -> MappingProblem {
    MappingProblem {
        severity: MappingProblemSeverity::Warning,
        what,
        fix: "change that line, and run unstuck install --apply".to_owned(),
    }
}

/// Returns the first problem of the table mapping that prevents resuming payments. For most mappings this sends no
/// query.
pub async fn find_problem_blocking_resumes(
    schema: &Schema,
    reading: &mut impl Database,
) -> Result<Option<MappingProblem>, StoreError> {
    let mut problems = Vec::from_iter(direct_write_config_problem(schema));
    problems.extend(
        zone::find_time_zone_problems(schema, TimeZoneCheckScope::Blocking, reading).await?,
    );
    problems.extend(find_unmapped_expiry_column(schema, reading).await?);
    Ok(problems
        .into_iter()
        .find(|problem| problem.severity == MappingProblemSeverity::BlocksResumes))
}

fn direct_write_config_problem(schema: &Schema) -> Option<MappingProblem> {
    Some(MappingProblem {
        severity: MappingProblemSeverity::BlocksResumes,
        what: schema.direct_write_config_error()?.to_owned(),
        fix: "correct [finish], and run unstuck install --apply".to_owned(),
    })
}

/// Finds a column of the records that looks like the end of their replay time, and that the mapping does not know as that.
///
/// If it is the lease, a resume leaves it in the past. The rows prove the second meaning when finished records have a much later
/// value than open ones.
async fn find_unmapped_expiry_column(
    schema: &Schema,
    reading: &mut impl Database,
) -> Result<Option<MappingProblem>, StoreError> {
    let keys = schema.mapped_relation(Relation::IdempotencyKeys);
    let written = schema.update_statement(DirectWriteAction::Adopt, Relation::IdempotencyKeys);
    let (Some(written), Some(table)) = (
        written,
        schema.catalog_entry_for_relation(Relation::IdempotencyKeys),
    ) else {
        return Ok(None);
    };
    let column = table
        .columns
        .iter()
        .map(|column| &column.name)
        .find(|name| {
            EXPIRY_COLUMN_NAME_PARTS
                .iter()
                .any(|word| name.to_lowercase().contains(word))
        });
    let Some(column) = column.filter(|_| !keys.table.has_column_role("expires_at")) else {
        return Ok(None);
    };
    let lease = keys
        .column_role_source("lease_until")
        .filter(|lease| lease.reads_column(column));
    let severity = match lease {
        Some(lease) if !lease_column_looks_like_expiry(schema, lease, reading).await? => {
            return Ok(None);
        }
        Some(_) if !written.row.values.contains_key(column) => {
            MappingProblemSeverity::BlocksResumes
        }
        Some(_) | None => MappingProblemSeverity::Warning,
    };
    Ok(Some(MappingProblem {
        severity,
        what: format!(
            "expiry: {}.{column} looks like the end of a record's replay time. A retry that finds a \
             resumed record expired runs again, and may charge twice",
            table.name
        ),
        fix: format!(
            "map that column as expires_at in {}, set it in [finish] to {{ sql = \"{{now}} + interval \
             '24 hours'\" }} with your service's replay time, and run unstuck install --apply",
            schema
                .mapping
                .config_section_name(Relation::IdempotencyKeys)
        ),
    }))
}

/// Returns true if the lease column looks like an expiry time: the newest completed idempotency records keep their
/// lease for at least an hour, and ten times as long as any open record.
async fn lease_column_looks_like_expiry(
    schema: &Schema,
    lease: &ColumnRoleSource,
    reading: &mut impl Database,
) -> Result<bool, StoreError> {
    let keys = schema.mapped_relation(Relation::IdempotencyKeys);
    let (_, until) = keys.raw_and_timestamptz_sql(Some(lease));
    let (order, created_at) = keys.raw_and_timestamptz_sql(keys.column_role_source("created_at"));
    let select = format!(
        "SELECT to_jsonb(coalesce(percentile_disc(0.5) WITHIN GROUP (ORDER BY k.span) FILTER (WHERE k.is_done) \
         >= greatest(interval '1 hour', 10 * min(k.span) FILTER (WHERE NOT k.is_done)), false)) AS outlives \
         FROM (SELECT {until} - {created_at} AS span, ({}) IS TRUE AS is_done FROM (SELECT t.* {} ORDER BY {order} DESC LIMIT 1000) AS t \
         WHERE isfinite({until})) k",
        keys.any_state_condition(&["done"]),
        keys.filtered_from_clause_sql()
    );
    let checked = Checked::from_generated_sql("the check of the records' expiry", select, "");
    Ok(reading.fetch_generated(&checked).await?.as_bool() == Some(true))
}
