//! Samples rows: their status values, their age, and whether orders are paid several times.
//!
//! Every statement is built from names that the server quoted, only reads and has a timeout.

use chrono::TimeDelta;

use super::catalogue::{
    CatalogueColumn, ColumnTypeKind, ObservedValue, StoredResponsePresence, Table,
};
use super::proposal::ProposedTableMapping;
use mapping::statement::Checked;
use monitor::store_error::StoreError;
use payments::time::Instant;
use store::reading::ReadOnlyConnection;
use store::rows;

/// The query for each value of a status column, the most frequent first, with the times of its oldest and newest rows.
const STATUS_VALUES_SQL: &str = "SELECT s.word, count(*) AS total, min(s.made)::timestamptz AS oldest, max(s.made)::timestamptz AS newest, \
    NOT bool_or(NOT s.answered) AS all_answered, bool_or(s.answered) AS any_answered \
    FROM (SELECT {status}::text AS word, {made} AS made, {answered} AS answered FROM {from}{part}) AS s \
    WHERE s.word IS NOT NULL GROUP BY s.word ORDER BY count(*) DESC LIMIT 41";

/// How many orders have a paid payment, and how many have several.
const PAID_ORDER_COUNTS_SQL: &str = "SELECT count(*) AS paid, coalesce(sum(CASE WHEN o.many > 1 THEN 1 ELSE 0 END), 0)::bigint AS several \
    FROM (SELECT s.paid_order, count(*) AS many FROM (SELECT {order} AS paid_order, {tenant} AS tenant FROM {from} WHERE {paid} LIMIT 20000) AS s \
    WHERE s.paid_order IS NOT NULL GROUP BY s.paid_order, s.tenant) AS o";

/// A table with up to this many rows is read in full, once. Of a larger one, only the newest rows
/// are read.
const FULL_SCAN_ROW_LIMIT: f64 = 3_000_000.0;

/// A column with more distinct values than this is not treated as a status.
const MAX_STATUS_VALUES: usize = 40;

#[derive(Debug)]
struct StatusValueStats {
    word: String,
    total: i64,
    oldest: Option<Instant>,
    newest: Option<Instant>,
    all_answered: Option<bool>,
    any_answered: Option<bool>,
}

#[derive(Debug, Clone, Copy, Default)]
pub struct PaidOrderCounts {
    /// The number of orders that have a paid payment.
    pub paid: i64,
    /// How many orders have more than one paid payment.
    pub several: i64,
}

rows! { StatusValueStats { word, total, oldest, newest, all_answered, any_answered } PaidOrderCounts { paid, several } }

/// Samples the values of a column, such as the status, and stores them in the table's description.
pub(super) async fn sample_column_values(
    table: &mut Table,
    relation: &ProposedTableMapping,
    name: &str,
    reading: &mut ReadOnlyConnection,
) -> Result<(), StoreError> {
    let Some(state) = table.column(name) else {
        return Ok(());
    };
    let time = relation.mapped_field_sql(table, "created_at");
    let time = time.as_deref().unwrap_or("NULL::timestamptz");
    let answered = ["response_code", "response_body"]
        .into_iter()
        .filter_map(|role| table.column(relation.column(role)?))
        .find(|column| !column.required)
        .map_or("NULL::boolean".to_owned(), |column| {
            format!("{} IS NOT NULL", column.written)
        });
    let text = fill_sql_template(
        STATUS_VALUES_SQL,
        &[
            ("status", &state.written),
            ("made", time),
            ("answered", &answered),
            ("part", &large_table_limit_clause(table)),
            ("from", &table.written),
        ],
    );
    let words: Vec<StatusValueStats> = reading
        .run_query(&sampling_statement("status values", text, 0), &[])
        .await?;
    let seen = if words.len() > MAX_STATUS_VALUES {
        Vec::new()
    } else {
        observed_status_values(&words)
    };
    for column in &mut table.columns {
        if column.name == name {
            column.seen.clone_from(&seen);
        }
    }
    Ok(())
}

/// Counts the orders that have a paid payment, and those that are paid several times.
pub(super) async fn count_paid_orders(
    table: &Table,
    payments: &ProposedTableMapping,
    reading: &mut ReadOnlyConnection,
) -> Result<PaidOrderCounts, StoreError> {
    let order = payments
        .column("order_id")
        .and_then(|order| table.column(order));
    let (Some(order), Some(paid)) = (
        order,
        payments.sql_condition_for_states(table, &["succeeded"]),
    ) else {
        return Ok(PaidOrderCounts::default());
    };
    let text = fill_sql_template(
        PAID_ORDER_COUNTS_SQL,
        &[
            ("order", &order.written),
            (
                "tenant",
                table.tenant_column().map_or("0", |column| &column.written),
            ),
            ("paid", &paid),
            ("from", &table.written),
        ],
    );
    Ok(reading
        .run_query(&sampling_statement("paid orders", text, 0), &[])
        .await?
        .pop()
        .unwrap_or_default())
}

/// Wraps SQL that [`fill_sql_template`] has produced as a checked statement for sampling rows.
#[expect(
    clippy::disallowed_methods,
    reason = "the templates are literals, filled with quoted names and values"
)]
pub(super) fn sampling_statement(what: &str, sql: String, parameters: usize) -> Checked {
    Checked::sampling(what, sql, parameters)
}

/// Replaces each `{name}` of a statement in one pass, so that braces in a column's name or a status word stay as they are.
pub(super) fn fill_sql_template(statement: &str, values: &[(&str, &str)]) -> String {
    let mut filled = String::new();
    for piece in statement.split('{') {
        let (name, rest) = piece.split_once('}').unwrap_or(("", piece));
        let value = values.iter().find(|(known, _)| *known == name);
        filled.extend(value.map(|(_, value)| *value));
        filled.push_str(rest);
    }
    filled
}

/// Returns the SQL clause that limits what is read of a large table: its newest rows, where an index has them in order.
pub(super) fn large_table_limit_clause(table: &Table) -> String {
    if table.rows < FULL_SCAN_ROW_LIMIT {
        return String::new();
    }
    match indexed_growing_column(table) {
        Some(column) => [" ORDER BY ", &column.written, " DESC LIMIT 50000"].concat(),
        None => " LIMIT 50000".to_owned(),
    }
}

/// Like [`large_table_limit_clause`], as a WHERE clause. Citus can join a table to others only before a LIMIT.
pub(super) fn large_table_condition_clause(table: &Table) -> String {
    let limit = large_table_limit_clause(table);
    let Some(column) = indexed_growing_column(table).filter(|_| !limit.is_empty()) else {
        return String::new();
    };
    format!(
        " WHERE {0} >= (SELECT min({0}) FROM (SELECT {0} FROM {1}{limit}) AS newest)",
        column.written, table.written
    )
}

fn indexed_growing_column(table: &Table) -> Option<&CatalogueColumn> {
    let whole = table.indexes.iter().filter(|index| index.only.is_none());
    whole
        .filter_map(|index| table.column(index.columns.first()?.as_ref()?))
        .filter(|column| table.tenant_column() != Some(column))
        .find(|column| {
            matches!(
                column.kind(),
                ColumnTypeKind::Whole | ColumnTypeKind::Instant | ColumnTypeKind::LocalTime
            )
        })
}

/// Marks a status as transient if only recent rows have it, in a table that also has old rows.
fn observed_status_values(words: &[StatusValueStats]) -> Vec<ObservedValue> {
    let first = words.iter().filter_map(|word| word.oldest).min();
    let last = words.iter().filter_map(|word| word.newest).max();
    let passes = |word: &StatusValueStats| {
        let (Some(first), Some(last), Some(oldest)) = (first, last, word.oldest) else {
            return false;
        };
        last.signed_duration_since(first) > TimeDelta::days(14)
            && last.signed_duration_since(oldest) < TimeDelta::days(2)
    };
    words
        .iter()
        .map(|word| ObservedValue {
            word: word.word.clone(),
            rows: word.total,
            passes: passes(word),
            responses: match (word.all_answered, word.any_answered) {
                (Some(true), _) => StoredResponsePresence::Always,
                (_, Some(false)) => StoredResponsePresence::Never,
                _ => StoredResponsePresence::Unclear,
            },
        })
        .collect()
}
