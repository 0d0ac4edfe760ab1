//! Finds the indexes that a team's tables lack. It asks the planner, so an index counts however it
//! is defined.

use super::link::PaymentToRecordLink;
use super::schema::column_or_expression_sql;
use super::sql::{CITEXT, quote_identifier};
use super::{ColumnRoleSource, Relation, Schema, UNFINISHED_PAYMENT_STATES};
use crate::database::Database;
use crate::statement::Checked;
use monitor::store_error::StoreError;

/// A table, the role of the indexed column, the states of a partial index (none for all rows), and what needs the index.
type Suggestion = (
    Relation,
    &'static str,
    &'static [&'static str],
    &'static str,
);

/// The indexes for which nothing else makes up, the most useful first.
const SEARCH_INDEXES: &[Suggestion] = &[
    (Relation::Attempts, "key", &[], "each list"),
    (Relation::ProviderCalls, "key", &[], "each list"),
    (Relation::ApiRequests, "key", &[], "each list"),
    (
        Relation::Payments,
        "order_id",
        &[],
        "each search for an order",
    ),
    (
        Relation::IdempotencyKeys,
        "order_id",
        &[],
        "each search for an order",
    ),
    (Relation::Outbox, "created_at", &["unsent"], "each poll"),
    (Relation::ApiRequests, "at", &[], "each poll"),
    (Relation::ProviderCalls, "at", &[], "each poll"),
    (Relation::WebhookEvents, "applied_at", &[], "each poll"),
    (
        Relation::Transitions,
        "payment_id",
        &[],
        "opening a payment",
    ),
    (Relation::Refunds, "payment_id", &[], "opening a payment"),
    (
        Relation::WebhookEvents,
        "provider_ref",
        &[],
        "opening a payment",
    ),
    (Relation::Transitions, "at", &[], "rule I6"),
    (Relation::WebhookEvents, "event_id", &[], "rule I11"),
];

/// The indexes without which one scan serves many reads, the most useful first. They pay off only where that scan is
/// slow, or where the table cannot be read by key.
const SCAN_INDEXES: &[Suggestion] = &[
    (
        Relation::Payments,
        "provider_ref",
        &[],
        "each search for charges",
    ),
    (
        Relation::Payments,
        "created_at",
        UNFINISHED_PAYMENT_STATES,
        "finding the open rows",
    ),
    (
        Relation::IdempotencyKeys,
        "created_at",
        &["in_progress"],
        "finding the open rows",
    ),
    (
        Relation::IdempotencyKeys,
        "created_at",
        &["unknown"],
        "finding the open rows",
    ),
    (
        Relation::Payments,
        "created_at",
        &[],
        "finding the newest rows",
    ),
    (
        Relation::Payments,
        "updated_at",
        &[],
        "finding the changed rows",
    ),
    (
        Relation::IdempotencyKeys,
        "created_at",
        &[],
        "finding the newest rows",
    ),
    (
        Relation::IdempotencyKeys,
        "provider_ref",
        &[],
        "each batch of resumes",
    ),
];

const DISABLE_SEQSCAN_SQL: &str = "SELECT pg_catalog.set_config('enable_seqscan', 'off', true)";

/// The statements that turn off sequential scans on Citus, where the workers plan the scans. Only a `SET LOCAL`
/// statement reaches the workers, and only after the first of these statements.
const DISABLE_WORKER_SEQSCAN_SQL: [&str; 2] = [
    "SELECT pg_catalog.set_config('citus.propagate_set_commands', 'local', true)",
    "SET LOCAL enable_seqscan = off",
];

/// The cost that PostgreSQL's planner adds to a scan that it was told to avoid. `SMALL_TABLE_SCAN_COST` is the
/// planner's cost of scanning about 10,000 rows, below which a table needs no index.
const DISABLED_SCAN_COST: f64 = 1e10;
pub(super) const SMALL_TABLE_SCAN_COST: f64 = 200.0;

/// The cost of about 300,000 rows, from which even a shared scan is worth an index.
const SLOW_SCAN_COST: f64 = 10_000.0;

const EXISTING_INDEX_NAMES_SQL: &str = "SELECT c.relname::text AS name FROM pg_catalog.pg_class c \
    WHERE c.relkind IN ('i', 'I') AND c.relname = ANY ($1)";

/// An index that the database lacks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MissingIndex {
    /// The SQL statement that creates the index.
    pub definition: String,
    pub why: String,
    pub need: IndexNeed,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IndexNeed {
    /// Without it, a table is scanned again and again.
    Required,
    /// Without it, one scan serves many reads.
    Optional,
}

impl IndexNeed {
    /// The cost of a scan from which the index pays off.
    fn least_scan_cost(self) -> f64 {
        match self {
            Self::Required => SMALL_TABLE_SCAN_COST,
            Self::Optional => SLOW_SCAN_COST,
        }
    }
}

/// An index that the queries need.
struct UsefulIndex<'s> {
    relation: Relation,
    /// The columns or expressions that the index must cover.
    over: Vec<ColumnRoleSource>,
    states: &'s [&'s str],
    who: &'s str,
    need: IndexNeed,
}

impl UsefulIndex<'static> {
    /// Returns `None` if the column or the states are not mapped.
    fn new(
        schema: &Schema,
        (relation, role, states, who): Suggestion,
        need: IndexNeed,
    ) -> Option<Self> {
        let table = schema.table(relation)?;
        let mapped = schema.mapped_relation(relation);
        let is_known = |state: &&str| table.has_column_role(state) || mapped.implies_state(state);
        if !states.is_empty() && !states.iter().any(is_known) {
            return None;
        }
        let mut over = Vec::new();
        if role == "key" {
            over.extend(table.column_role_source("scope").cloned());
        }
        over.push(table.column_role_source(role)?.clone());
        Some(Self {
            relation,
            over,
            states,
            who,
            need,
        })
    }
}

/// Returns the indexes that would pay off, the most useful first.
pub async fn missing_indexes(
    schema: &Schema,
    reading: &mut impl Database,
) -> Result<Vec<MissingIndex>, StoreError> {
    if let Some(script) = schema.shipped_indexes {
        if !schema.remote_tables().is_empty() {
            return Ok(Vec::new());
        }
        let mut missing = find_missing_indexes_of_script(script, reading).await?;
        // Citus refuses a unique index that lacks the distribution column.
        missing.retain(|index| {
            !(schema.is_citus_coordinator() && index.definition.contains(" UNIQUE "))
        });
        return Ok(missing);
    }
    reading.fetch_texts(DISABLE_SEQSCAN_SQL, &[]).await?;
    if schema.is_citus_coordinator() {
        for statement in DISABLE_WORKER_SEQSCAN_SQL {
            reading.fetch_texts(statement, &[]).await?;
        }
    }
    let mut missing = Vec::new();
    for need in useful_indexes(schema) {
        missing.extend(missing_indexes_by_explain(schema, &need, reading).await?);
    }
    Ok(missing)
}

fn useful_indexes(schema: &Schema) -> Vec<UsefulIndex<'static>> {
    let mut needs = Vec::new();
    let link = |relation, over| UsefulIndex {
        relation,
        over,
        states: &[],
        who: "each list",
        need: IndexNeed::Required,
    };
    match schema.payment_to_record_link() {
        PaymentToRecordLink::None => {}
        PaymentToRecordLink::Key { scope, key } => needs.push(link(
            Relation::Payments,
            scope.into_iter().chain([key]).collect(),
        )),
        PaymentToRecordLink::Shared { role, value } => {
            needs.push(link(Relation::Payments, vec![value]));
            if role != "provider_ref" {
                let over = schema
                    .mapped_relation(Relation::IdempotencyKeys)
                    .column_role_source(role)
                    .cloned();
                needs.push(link(Relation::IdempotencyKeys, over.into_iter().collect()));
            }
        }
    }
    for suggestion in SEARCH_INDEXES {
        needs.extend(UsefulIndex::new(schema, *suggestion, IndexNeed::Required));
    }
    for suggestion @ (relation, ..) in SCAN_INDEXES {
        let is_shared =
            !schema.is_citus_coordinator() && schema.mapped_relation(*relation).has_working_set();
        let need = if is_shared {
            IndexNeed::Optional
        } else {
            IndexNeed::Required
        };
        needs.extend(UsefulIndex::new(schema, *suggestion, need));
    }
    needs
}

async fn missing_indexes_by_explain(
    schema: &Schema,
    index: &UsefulIndex<'_>,
    reading: &mut impl Database,
) -> Result<Vec<MissingIndex>, StoreError> {
    let bound = schema.mapped_relation(index.relation);
    let from = schema.aliased_table_sql(bound.table);
    let columns: Vec<String> = index
        .over
        .iter()
        .filter_map(|source| {
            let sql = if let ColumnRoleSource::One(column) = source {
                quote_identifier(column)
            } else {
                column_or_expression_sql(source)?
            };
            Some(if bound.column_source_type(source) == CITEXT {
                format!("lower({sql}::text)")
            } else {
                sql
            })
        })
        .collect();
    // PostgreSQL cannot index a subquery.
    let has_subquery = |sql: &String| sql.to_uppercase().contains("(SELECT ");
    if columns.is_empty() || columns.iter().any(has_subquery) {
        return Ok(Vec::new());
    }
    let only = (!index.states.is_empty()).then(|| bound.any_state_condition(index.states));
    let equal = columns
        .iter()
        .map(|column| format!("{column} = (SELECT {column} FROM {from} WHERE false)"));
    let rows = only
        .clone()
        .unwrap_or_else(|| equal.collect::<Vec<_>>().join(" AND "));
    let plan = reading
        .plan(&Checked::from_generated_sql(
            "an index",
            format!("SELECT t FROM {from} WHERE {rows}"),
            "",
        ))
        .await?;
    let only = only.map_or_default(|only| format!(" WHERE {only}"));
    let missing = seq_scanned_tables(&plan, index.need.least_scan_cost())
        .into_iter()
        .map(|read| {
            // A view takes no index, and a partitioned table none without a lock on all of it.
            let on = if bound.table.from.rsplit('.').next() == Some(read.as_str()) {
                &bound.table.from
            } else {
                &read
            };
            let definition = format!(
                "CREATE INDEX CONCURRENTLY ON {on} ({}){only}",
                columns.join(", ")
            );
            MissingIndex {
                definition,
                why: format!("without it, {} scans all of {on}", index.who),
                need: index.need,
            }
        });
    Ok(missing.collect())
}

/// Returns those indexes of an SQL script that do not exist in the database. For each index, the script has one comment
/// line followed by one statement.
async fn find_missing_indexes_of_script(
    script: &str,
    reading: &mut impl Database,
) -> Result<Vec<MissingIndex>, StoreError> {
    let all = script
        .lines()
        .zip(script.lines().skip(1))
        .filter_map(|(comment, statement)| {
            let definition = statement.strip_suffix(';')?.to_owned();
            let why = comment.strip_prefix("-- ")?.to_owned();
            let name = statement
                .split_once(" CONCURRENTLY ")?
                .1
                .split(' ')
                .next()?;
            Some((
                name.to_owned(),
                MissingIndex {
                    definition,
                    why,
                    need: IndexNeed::Required,
                },
            ))
        });
    let (names, all): (Vec<String>, Vec<MissingIndex>) = all.unzip();
    let found: Vec<String> = reading
        .fetch_texts(EXISTING_INDEX_NAMES_SQL, std::slice::from_ref(&names))
        .await?;
    Ok(names
        .iter()
        .zip(all)
        .filter(|(name, _)| !found.contains(name))
        .map(|(_, index)| index)
        .collect())
}

/// Returns the tables that a plan scans for more than `from_cost`. Citus shows the plan for one shard, after a line with
/// the number of shards.
pub(super) fn seq_scanned_tables(plan: &[String], from_cost: f64) -> Vec<String> {
    let mut shards: Option<f64> = None;
    let mut tables = Vec::new();
    for line in plan {
        if let Some(count) = line.trim().strip_prefix("Task Count: ") {
            shards = count.parse().ok();
        }
        let Some((scanned, cost)) = parse_seq_scan_line(line) else {
            continue;
        };
        if cost * shards.unwrap_or(1.0) > from_cost {
            let of_shard = scanned.rsplit_once('_').filter(|_| shards.is_some());
            tables.push(of_shard.map_or_else(
                || scanned.to_owned(),
                // The quotes of a name such as "Payment_102012" are closed again.
                |(table, _)| [table, if table.starts_with('"') { "\"" } else { "" }].concat(),
            ));
        }
    }
    tables
}

/// Parses the table name and the cost from an EXPLAIN line such as
/// `Seq Scan on transfers t (cost=0.00..2041.00 rows=3 width=9)`.
pub(super) fn parse_seq_scan_line(line: &str) -> Option<(&str, f64)> {
    let (table, rest) = line.split_once("Seq Scan on ")?.1.split_once(' ')?;
    let cost: f64 = rest.split_once("..")?.1.split(' ').next()?.parse().ok()?;
    Some((table, cost % DISABLED_SCAN_COST))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scan_of_one_shard_counts_for_all_shards_of_its_table() {
        let scan = "  ->  Seq Scan on card_payments_102012 t  (cost=10000000010.00..10000000060.04 rows=1 width=83)";
        let plan = |shards: u8| [format!("  Task Count: {shards}"), scan.to_owned()];
        assert_eq!(
            seq_scanned_tables(&plan(32), SMALL_TABLE_SCAN_COST),
            ["card_payments"]
        );
        assert_eq!(seq_scanned_tables(&plan(2), SMALL_TABLE_SCAN_COST), [""; 0]);
    }

    #[test]
    fn seq_scan_of_local_partition_is_reported_under_partition_name() {
        let plan = ["Seq Scan on payments_2024 t  (cost=0.00..2041.00 rows=3 width=9)".to_owned()];
        assert_eq!(
            seq_scanned_tables(&plan, SMALL_TABLE_SCAN_COST),
            ["payments_2024"]
        );
    }
}
