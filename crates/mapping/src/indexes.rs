//! Finds the indexes that a team's tables lack. It asks the planner, so an index counts however it
//! is defined.

use super::link::PaymentToRecordLink;
use super::schema::column_or_expression_sql;
use super::sql::{CITEXT, quote_identifier};
use super::{ColumnRoleSource, Relation, Schema, UNFINISHED_PAYMENT_STATES};
use crate::database::Database;
use crate::statement::Checked;
use monitor::store_error::StoreError;

/// The indexes that the console's queries need. Each entry has the mapped table, the role of the indexed column, the
/// row states of a partial index (empty for all rows), and the activity that needs the index.
const REQUIRED_INDEXES: &[(Relation, &str, &[&str], &str)] = &[
    (
        Relation::Payments,
        "created_at",
        UNFINISHED_PAYMENT_STATES,
        "each poll",
    ),
    (
        Relation::IdempotencyKeys,
        "created_at",
        &["in_progress"],
        "each poll",
    ),
    (Relation::Outbox, "created_at", &["unsent"], "each poll"),
    (Relation::Payments, "created_at", &[], "each rule check"),
    (Relation::Payments, "updated_at", &[], "each rule check"),
    (Relation::IdempotencyKeys, "created_at", &[], "rule I16"),
    (
        Relation::Payments,
        "order_id",
        &[],
        "each search for an order",
    ),
    (
        Relation::Payments,
        "provider_ref",
        &[],
        "each search for a charge",
    ),
    (
        Relation::IdempotencyKeys,
        "created_at",
        &["unknown"],
        "each poll",
    ),
    (
        Relation::IdempotencyKeys,
        "order_id",
        &[],
        "each search for an order",
    ),
    (
        Relation::IdempotencyKeys,
        "provider_ref",
        &[],
        "each resume",
    ),
    (Relation::Attempts, "key", &[], "each list"),
    (Relation::ProviderCalls, "key", &[], "each list"),
    (Relation::ApiRequests, "key", &[], "each list"),
    (
        Relation::Transitions,
        "payment_id",
        &[],
        "opening a payment",
    ),
    (Relation::Transitions, "at", &[], "rule I6"),
    (Relation::Refunds, "payment_id", &[], "opening a payment"),
    (Relation::ApiRequests, "at", &[], "each poll"),
    (Relation::ProviderCalls, "at", &[], "each poll"),
    (Relation::WebhookEvents, "applied_at", &[], "each poll"),
    (Relation::WebhookEvents, "event_id", &[], "rule I11"),
    (
        Relation::WebhookEvents,
        "provider_ref",
        &[],
        "opening a payment",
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
const SMALL_TABLE_SCAN_COST: f64 = 200.0;

const EXISTING_INDEX_NAMES_SQL: &str = "SELECT c.relname::text AS name FROM pg_catalog.pg_class c \
    WHERE c.relkind IN ('i', 'I') AND c.relname = ANY ($1)";

/// An index that the database lacks.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MissingIndex {
    /// The SQL statement that creates the index.
    pub definition: String,
    pub why: String,
}

/// An index that the queries need.
struct RequiredIndex<'s> {
    relation: Relation,
    /// The columns or expressions that the index must cover.
    over: Vec<ColumnRoleSource>,
    states: &'s [&'s str],
    who: &'s str,
}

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
    for need in required_indexes(schema) {
        missing.extend(missing_indexes_by_explain(schema, &need, reading).await?);
    }
    Ok(missing)
}

fn required_indexes(schema: &Schema) -> Vec<RequiredIndex<'static>> {
    let by_role = REQUIRED_INDEXES
        .iter()
        .filter_map(|(relation, role, states, who)| {
            let table = schema.table(*relation)?;
            let scope = table.column_role_source("scope").filter(|_| *role == "key");
            let over = scope
                .into_iter()
                .chain([table.column_role_source(role)?])
                .cloned()
                .collect();
            (states.is_empty() || states.iter().any(|state| table.has_column_role(state)))
                .then_some(RequiredIndex {
                    relation: *relation,
                    over,
                    states,
                    who,
                })
        });
    let mut needs: Vec<RequiredIndex<'_>> = by_role.collect();
    let link = |relation, over| RequiredIndex {
        relation,
        over,
        states: &[],
        who: "each list",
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
    needs
}

async fn missing_indexes_by_explain(
    schema: &Schema,
    need: &RequiredIndex<'_>,
    reading: &mut impl Database,
) -> Result<Vec<MissingIndex>, StoreError> {
    let bound = schema.mapped_relation(need.relation);
    let from = schema.aliased_table_sql(bound.table);
    let columns: Vec<String> = need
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
    let only = (!need.states.is_empty()).then(|| bound.any_state_condition(need.states));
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
    let only = only
        .map(|only| format!(" WHERE {only}"))
        .unwrap_or_default();
    let missing = large_seq_scanned_tables(&plan).into_iter().map(|read| {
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
            why: format!("without it, {} scans all of {on}", need.who),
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
            Some((name.to_owned(), MissingIndex { definition, why }))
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

/// Returns the large tables that a query plan scans sequentially. Citus shows the plan for one shard, after a line with
/// the number of shards.
fn large_seq_scanned_tables(plan: &[String]) -> Vec<String> {
    let mut shards: Option<f64> = None;
    let mut tables = Vec::new();
    for line in plan {
        if let Some(count) = line.trim().strip_prefix("Task Count: ") {
            shards = count.parse().ok();
        }
        let Some((scanned, cost)) = parse_seq_scan_line(line) else {
            continue;
        };
        if cost * shards.unwrap_or(1.0) > SMALL_TABLE_SCAN_COST {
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
fn parse_seq_scan_line(line: &str) -> Option<(&str, f64)> {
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
        assert_eq!(large_seq_scanned_tables(&plan(32)), ["card_payments"]);
        assert_eq!(large_seq_scanned_tables(&plan(2)), [""; 0]);
    }

    #[test]
    fn seq_scan_of_local_partition_is_reported_under_partition_name() {
        let plan = ["Seq Scan on payments_2024 t  (cost=0.00..2041.00 rows=3 width=9)".to_owned()];
        assert_eq!(large_seq_scanned_tables(&plan), ["payments_2024"]);
    }
}
