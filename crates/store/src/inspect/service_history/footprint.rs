//! Reads the rows of any table that may belong to a payment's finish, in one short transaction for each table.

use serde_json::Value;

use super::parse_sampled_json;
use crate::postgres::PgStore;
use crate::sql::reading::{SqlParameter, StatementRequest, expect_single_row};
use mapping::finish::CLUSTER_WIDE_XMIN_SQL;
use mapping::statement::Checked;
use monitor::store_error::StoreError;
use rehearsal::footprint::FootprintSearch;
use rehearsal::footprint::table::{Access, Column, Kind, Rows, Storage, Table};

const TABLES_SQL: &str = include_str!("tables.sql");

/// The number of pages at the end of a table that are looked at. A smaller table is read whole.
const LAST_PAGES: i64 = 256;

/// The number of a large table's newest rows that are looked at through an index.
const NEWEST_ROWS: usize = 20_000;

/// The maximum number of rows that each way of looking returns.
const MAX_ROWS: usize = 1_000;

/// The maximum number of indexes of one table in which the sampled ids are looked up.
const MAX_ID_INDEXES: usize = 6;

/// A value that takes more bytes than this in its row is read as NULL.
const MAX_VALUE_BYTES: usize = 8_192;

impl PgStore {
    pub async fn list_tables(&self) -> Result<Vec<Table>, StoreError> {
        let request = StatementRequest::catalogue_query(TABLES_SQL, &[]);
        let (tables, _) = self
            .fetch_alone(self.options.audit_within, "listing the tables", request)
            .await?;
        let mut tables: Vec<Table> = parse_sampled_json(Value::Array(tables))?;
        let mut secured: Vec<&mut Table> = tables
            .iter_mut()
            .filter(|table| table.access == Access::RowSecurity)
            .collect();
        let hidden = self
            .tables_with_hidden_rows(secured.iter().map(|table| table.name.clone()).collect())
            .await?;
        secured.retain(|table| !hidden.contains(&table.name));
        for table in secured {
            table.access = Access::Readable;
        }
        Ok(tables)
    }

    /// Returns those of the tables and views whose policies may hide rows from this login.
    pub async fn tables_with_hidden_rows(
        &self,
        names: Vec<String>,
    ) -> Result<Vec<String>, StoreError> {
        if names.is_empty() {
            return Ok(names);
        }
        let sql = format!(
            "SELECT asked.name FROM pg_catalog.unnest($1::text[]) AS asked (name) WHERE ({}) IS NOT NULL",
            mapping::readiness::row_security_tables_sql("ARRAY[asked.name]", "'{}'")
        );
        #[expect(clippy::disallowed_methods, reason = "the query is made of literals")]
        let query = Checked::sampling("row security", sql, 1);
        self.fetch_rehearsal_rows(&query, &[SqlParameter::Texts(names)])
            .await
    }

    /// Reads the rows that have the transaction, the time or the provider's id of a sampled payment, or the newest
    /// rows of a table that has no times.
    pub async fn read_traces(
        &self,
        table: &Table,
        search: &FootprintSearch,
    ) -> Result<Rows, StoreError> {
        let periods = search.periods().into_iter();
        let periods: Vec<String> = periods
            .map(|(from, to)| format!("[{},{}]", from.to_rfc3339(), to.to_rfc3339()))
            .collect();
        let given = [
            SqlParameter::Text(format!("{{{}}}", periods.join(","))),
            SqlParameter::Texts(search.transactions(table)),
            SqlParameter::Texts(search.ids()),
            SqlParameter::Text(table.name.clone()),
            SqlParameter::Texts(search.provider_ids()),
            SqlParameter::Texts(search.parent_keys(table)),
        ];
        #[expect(
            clippy::disallowed_methods,
            reason = "the query holds only names that the server quoted"
        )]
        let query = Checked::sampling("the footprint", traces_sql(table), given.len());
        let request = StatementRequest::fetch_rows(&query, &given);
        let (rows, _) = self
            .fetch_alone(self.options.read_within, "reading its newest rows", request)
            .await?;
        parse_sampled_json(expect_single_row(rows)?)
    }
}

/// `$1` holds the periods, `$2` the transactions, `$3` the ids, `$4` the table's name, `$5` the provider's ids and `$6` the
/// keys of parent rows.
fn traces_sql(table: &Table) -> String {
    let name = &table.name;
    let scans = scans(table);
    let newest_first = table.clock().map_or_else(
        || "t.unstuck_place".to_owned(),
        |clock| format!("t.{}", clock.written),
    );
    let filter = filter_sql(table);
    let xmin = match table.storage {
        Storage::Sharded => CLUSTER_WIDE_XMIN_SQL,
        Storage::Plain | Storage::Partitioned => "t.xmin::text",
    };
    let matching: Vec<String> = scans
        .iter()
        .map(|scan| {
            format!(
                "(SELECT t.* FROM (SELECT t.*, {xmin} AS unstuck_xmin, t.tableoid AS unstuck_part, t.ctid AS unstuck_place \
                 FROM {name} t {scan}) t, given WHERE {filter} ORDER BY {newest_first} DESC LIMIT {MAX_ROWS})"
            )
        })
        .collect();
    let since = scans
        .first()
        .and_then(|scan| oldest_time_read_sql(table, scan))
        .unwrap_or_else(|| "NULL".to_owned());
    let values: Vec<String> = table.columns.iter().map(bounded_value_sql).collect();
    format!(
        "WITH given AS MATERIALIZED (SELECT $1::text::tstzmultirange AS periods, $2::text[] AS transactions, $3::text[] AS ids, $5::text[] AS provider_ids, \
         $6::text[] AS parent_keys, \
         pg_relation_size($4::text::regclass) / current_setting('block_size')::bigint AS pages) \
         SELECT jsonb_build_object('since', {since}, 'is_empty', NOT EXISTS (SELECT 1 FROM {name}), 'rows', (\
         SELECT coalesce(jsonb_agg(jsonb_build_object('xmin', t.unstuck_xmin, 'values', (SELECT to_jsonb(v.*) FROM (SELECT {}) v))), '[]') \
         FROM (SELECT DISTINCT ON (t.unstuck_part, t.unstuck_place, t.unstuck_xmin) t.* FROM ({}) t) t)) AS document",
        values.join(", "),
        matching.join(" UNION ALL ")
    )
}

/// Returns the query for the time of the oldest row that `scan` reads. Its result is NULL if the scan reads the whole table.
fn oldest_time_read_sql(table: &Table, scan: &str) -> Option<String> {
    let clock = table.clock()?;
    let is_partly_read = match table.storage {
        Storage::Sharded if scan.is_empty() => return None,
        Storage::Sharded => format!("count(*) = {NEWEST_ROWS}"),
        Storage::Plain | Storage::Partitioned => {
            format!("(SELECT pages FROM given) > {LAST_PAGES} AND count(*) > 0")
        }
    };
    Some(format!(
        "(SELECT CASE WHEN {is_partly_read} AND isfinite(min({0})) THEN min({0}) END FROM (SELECT t.{1} FROM {2} t {scan}) t)",
        instant_sql(clock),
        clock.written,
        table.name
    ))
}

/// Returns the clauses that each select a bounded part of the table `t`. The first has its newest rows.
fn scans(table: &Table) -> Vec<String> {
    let last_pages = format!(
        "WHERE t.ctid >= (SELECT format('(%s,0)', greatest(pages - {LAST_PAGES}, 0))::tid FROM given)"
    );
    if table.pages <= LAST_PAGES / 2 && table.storage != Storage::Sharded {
        return vec![last_pages];
    }
    // The last pages of a table whose free space is used again need not hold its newest rows, so an index is preferred.
    let newest = newest_rows_sql(table);
    let at_end = match (table.storage, table.clock()) {
        (Storage::Plain, _) => Some(last_pages),
        (Storage::Partitioned | Storage::Sharded, _) if newest.is_some() => None,
        // Each shard is searched whole, within the time limit of the query.
        (Storage::Sharded, _) => Some(String::new()),
        // Such a table is usually partitioned by its time, so only the newest partitions are read.
        (Storage::Partitioned, Some(clock)) => Some(format!(
            "WHERE t.{} >= (SELECT upper(periods) - interval '1 day' FROM given)",
            clock.written
        )),
        (Storage::Partitioned, None) => Some(format!("LIMIT {NEWEST_ROWS}")),
    };
    let indexed = table.columns.iter().filter(|column| column.is_indexed);
    let by_id = indexed.filter_map(by_id_sql).take(MAX_ID_INDEXES);
    newest.into_iter().chain(at_end).chain(by_id).collect()
}

/// Returns the clause that selects a table's newest rows through an index on its time or on a serial key.
fn newest_rows_sql(table: &Table) -> Option<String> {
    let serial = table.columns.iter().find(|column| {
        column.is_indexed
            && column.kind == Kind::Integer
            && column.is_key
            && column.definition.default.is_some()
    });
    let column = table.clock().filter(|clock| clock.is_indexed).or(serial)?;
    Some(format!(
        "WHERE t.{0} IS NOT NULL ORDER BY t.{0} DESC LIMIT {NEWEST_ROWS}",
        column.written
    ))
}

fn by_id_sql(column: &Column) -> Option<String> {
    let ids = match column.kind {
        _ if !column.may_hold_ids() => return None,
        Kind::Integer => "id::bigint FROM given, unnest(ids) id WHERE id ~ '^[0-9]{1,18}$'",
        Kind::Uuid => {
            "id::uuid FROM given, unnest(ids) id WHERE id ~* '^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$'"
        }
        Kind::Text
        | Kind::Instant
        | Kind::LocalTime
        | Kind::Decimal
        | Kind::Json
        | Kind::Bool
        | Kind::Other => "id FROM given, unnest(ids) id",
    };
    Some(format!(
        "WHERE t.{} = ANY (ARRAY(SELECT {ids})) LIMIT {NEWEST_ROWS}",
        column.written
    ))
}

fn filter_sql(table: &Table) -> String {
    if table.clock().is_none() {
        return "true".to_owned();
    }
    let times = table.columns.iter().filter(|column| column.is_time());
    let in_period = times.map(|column| format!(" OR {} <@ given.periods", instant_sql(column)));
    let texts = table
        .columns
        .iter()
        .filter(|column| column.kind == Kind::Text);
    let has_provider_id =
        texts.map(|column| format!(" OR t.{}::text = ANY (given.provider_ids)", column.written));
    let is_parent = table
        .last_key()
        .map(|key| format!(" OR t.{}::text = ANY (given.parent_keys)", key.written));
    format!(
        "t.unstuck_xmin IN (SELECT unnest(transactions) FROM given){}",
        in_period
            .chain(has_provider_id)
            .chain(is_parent)
            .collect::<String>()
    )
}

fn instant_sql(column: &Column) -> String {
    if column.kind == Kind::LocalTime {
        format!("(t.{}::timestamp AT TIME ZONE 'UTC')", column.written)
    } else {
        format!("t.{}::timestamptz", column.written)
    }
}

fn bounded_value_sql(column: &Column) -> String {
    format!(
        "CASE WHEN pg_column_size(t.{0}) <= {MAX_VALUE_BYTES} THEN t.{0} END AS {0}",
        column.written
    )
}
