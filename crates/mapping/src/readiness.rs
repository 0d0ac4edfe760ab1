//! Problems of a mapping that do not keep its tables from being read, but make a resume unsafe or incomplete.

use super::database::Database;
use super::finish::{self, Step};
use super::statement::Checked;
use super::zone::{self, Tables};
use super::{Relation, Schema, Source};
use monitor::store_error::StoreError;

const HIDDEN_TABLES: &str = include_str!("hidden_tables.sql");

/// Parts of the names that libraries give the end of a record's replay time.
const EXPIRY_WORDS: &[&str] = &["expir", "valid_until", "validuntil", "ttl"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Problem {
    pub severity: Severity,
    /// The subject and what is wrong with it, without a full stop.
    pub what: String,
    pub fix: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Severity {
    Warning,
    Wrong,
    /// No resume or hold is offered until it is corrected.
    BlocksResumes,
}

impl Problem {
    /// The problem and its fix as two sentences.
    pub fn sentences(&self) -> String {
        format!("{}. To fix it, {}.", self.what, self.fix)
    }
}

/// Returns a query for the tables of which row security may hide rows from the current user. `read` and `updated` are expressions for
/// arrays of table names.
pub fn hidden_tables(read: &str, updated: &str) -> String {
    let lines = HIDDEN_TABLES.lines().filter(|line| !line.starts_with("--"));
    let filled = lines.map(|line| {
        if line.contains("$1") {
            line.replace("$1", read)
        } else {
            line.replace("$2", updated)
        }
    });
    filled.collect::<Vec<_>>().join("\n")
}

/// Returns every problem, for `install` and `doctor`.
pub async fn all_problems(
    schema: &Schema,
    reading: &mut impl Database,
) -> Result<Vec<Problem>, StoreError> {
    let mut problems = Vec::from_iter(mistake(schema));
    problems.extend(zone::problems(schema, Tables::All, reading).await?);
    problems.extend(unmapped_expiry(schema, reading).await?);
    if schema.finish_mistake().is_none() {
        problems.extend(finish::warnings(schema).into_iter().map(|what| Problem {
            severity: Severity::Warning,
            what,
            fix: "change that line, and run unstuck install --apply".to_owned(),
        }));
    }
    Ok(problems)
}

/// Returns the first problem that blocks resumes. For most mappings this sends no query.
pub async fn blocking_problem(
    schema: &Schema,
    reading: &mut impl Database,
) -> Result<Option<Problem>, StoreError> {
    let mut problems = Vec::from_iter(mistake(schema));
    problems.extend(zone::problems(schema, Tables::Blocking, reading).await?);
    problems.extend(unmapped_expiry(schema, reading).await?);
    Ok(problems
        .into_iter()
        .find(|problem| problem.severity == Severity::BlocksResumes))
}

fn mistake(schema: &Schema) -> Option<Problem> {
    Some(Problem {
        severity: Severity::BlocksResumes,
        what: schema.finish_mistake()?.to_owned(),
        fix: "correct [finish], and run unstuck install --apply".to_owned(),
    })
}

/// Finds a column of the records that looks like the end of their replay time, and that the mapping does not know as that.
///
/// If it is the lease, a resume leaves it in the past. The rows prove the second meaning when finished records have a much later
/// value than open ones.
async fn unmapped_expiry(
    schema: &Schema,
    reading: &mut impl Database,
) -> Result<Option<Problem>, StoreError> {
    let keys = schema.bound(Relation::IdempotencyKeys);
    let written = schema.update_of(Step::Adopt, Relation::IdempotencyKeys);
    let (Some(written), Some(table)) = (written, schema.found(Relation::IdempotencyKeys)) else {
        return Ok(None);
    };
    let column = table
        .columns
        .iter()
        .map(|column| &column.name)
        .find(|name| {
            EXPIRY_WORDS
                .iter()
                .any(|word| name.to_lowercase().contains(word))
        });
    let Some(column) = column.filter(|_| !keys.table.has("expires_at")) else {
        return Ok(None);
    };
    let lease = keys
        .source("lease_until")
        .filter(|lease| lease.reads(column));
    let severity = match lease {
        Some(lease) if !outlives_the_lease(schema, lease, reading).await? => return Ok(None),
        Some(_) if !written.row.values.contains_key(column) => Severity::BlocksResumes,
        Some(_) | None => Severity::Warning,
    };
    Ok(Some(Problem {
        severity,
        what: format!(
            "expiry: {}.{column} looks like the end of a record's replay time. A retry that finds a \
             resumed record expired runs again, and may charge twice",
            table.name
        ),
        fix: format!(
            "map that column as expires_at in {}, set it in [finish] to {{ sql = \"{{now}} + interval \
             '24 hours'\" }} with your service's replay time, and run unstuck install --apply",
            schema.mapping.section(Relation::IdempotencyKeys)
        ),
    }))
}

/// Whether the newest finished records keep their lease for at least an hour, and ten times as long as any open one.
async fn outlives_the_lease(
    schema: &Schema,
    lease: &Source,
    reading: &mut impl Database,
) -> Result<bool, StoreError> {
    let keys = schema.bound(Relation::IdempotencyKeys);
    let (_, until) = keys.time(Some(lease));
    let (order, created_at) = keys.time(keys.source("created_at"));
    let select = format!(
        "SELECT to_jsonb(coalesce(percentile_disc(0.5) WITHIN GROUP (ORDER BY k.span) FILTER (WHERE k.is_done) \
         >= greatest(interval '1 hour', 10 * min(k.span) FILTER (WHERE NOT k.is_done)), false)) AS outlives \
         FROM (SELECT {until} - {created_at} AS span, ({}) IS TRUE AS is_done FROM (SELECT t.* {} ORDER BY {order} DESC LIMIT 1000) AS t \
         WHERE isfinite({until})) k",
        keys.one_of(&["done"]),
        keys.rows()
    );
    let checked = Checked::written("the check of the records' expiry", select, "");
    Ok(reading.fetch_generated(&checked).await?.as_bool() == Some(true))
}
