//! Says whether a table could hold idempotency records, and drafts its columns.

use mapping::ColumnRoleSource;
use rehearsal::value::decode_if_json_document;
use serde_json::Value;
use vocabulary::{self as names, Topic};

use crate::infer::basis::Basis::{Guess, Proven};
use crate::infer::conventional::Convention;
use crate::infer::payments::ids::is_provider_id;
use crate::infer::proposal::ProposedTableMapping;
use crate::sample::catalogue::{CatalogueColumn as Column, ColumnTypeKind, Table};
use crate::sample::row::{self, Row};

/// A table of records has at most this many columns, unless its names say what it is.
const MAX_COLUMNS: usize = 24;

/// A key that a client makes up is at least this long.
const MIN_KEY_LENGTH: usize = 16;

/// The columns that a table of requests has, and few others.
const REQUEST_COLUMNS: &[Convention] = &[
    ("fingerprint", names::FINGERPRINT, |_| true),
    ("response_code", names::RESPONSE_CODE, Column::is_whole),
    (
        "response_body",
        names::RESPONSE_BODY,
        Column::may_be_document,
    ),
    ("lease_until", names::LEASE_UNTIL, Column::is_time),
    ("locked_at", names::LOCKED_AT, Column::is_time),
    ("recovery_point", names::RECOVERY_POINT, Column::is_word),
];

const OTHER_COLUMNS: &[Convention] = &[
    ("status", names::STATUS, Column::is_word),
    ("updated_at", names::UPDATED_AT, Column::is_time),
    ("expires_at", names::EXPIRES_AT, Column::is_time),
    ("order_id", names::ORDER_ID, Column::may_be_id),
    ("provider_ref", names::PROVIDER_REF, Column::is_text),
    ("provider_key", names::PROVIDER_KEY, Column::may_be_id),
    ("last_error", names::ERROR, Column::is_word),
];

/// Without a lease a counter counts something else.
const LEASE_COLUMNS: &[Convention] = &[
    ("attempt", names::ATTEMPT, Column::is_whole),
    ("lease_holder", names::LEASE_HOLDER, Column::may_be_id),
];

/// How much a table looks like idempotency records, from least to most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Shape {
    Other,
    /// Its rows have made-up keys, and a state or a document.
    Keyed,
    /// Its columns or their values are those of requests.
    Requests,
    /// The table or its key has a conventional name too.
    Named,
}

fn count_request_columns(table: &Table) -> usize {
    let columns = REQUEST_COLUMNS.iter();
    columns
        .filter(|(_, names, fits)| table.column_named(*names, *fits).is_some())
        .count()
}

/// Whether conventional names say that a table holds requests. A ledger or a queue may have a key too.
pub(crate) fn holds_requests(table: &Table) -> bool {
    let has = |names| table.column_named(names, |_| true).is_some();
    let is_queue = table.is_log() && !has(names::FINGERPRINT) && !has(names::RESPONSE_BODY);
    let is_keyed_by_name = has(names::IDEMPOTENCY_KEY) && table.amount_column().is_none();
    names::RECORDS.has_table(&table.name)
        || (!is_queue && has(names::KEY) && (is_keyed_by_name || count_request_columns(table) > 0))
}

/// Whether it is worth reading a table's rows to see if they are records.
pub(super) fn could_hold_records(table: &Table) -> bool {
    let seems_other = names::mentions(&table.name, &[Topic::Log, Topic::Refund, Topic::Card])
        || table.amount_column().is_some();
    let is_something_else = seems_other && count_request_columns(table) < 2;
    holds_requests(table)
        || (!is_something_else
            && table.columns.len() <= MAX_COLUMNS
            && unique_key(table, &[]).is_some())
}

pub(super) fn shape(table: &Table, mapping: &ProposedTableMapping, rows: &[Row]) -> Shape {
    if holds_requests(table) {
        return Shape::Named;
    }
    let keys = row::distinct_texts(rows, mapping.column("key").unwrap_or_default());
    let is_providers = |key: &String| {
        is_provider_id(key)
            || ["evt_", "cus_", "acct_", "pm_", "sub_"]
                .iter()
                .any(|prefix| key.starts_with(prefix))
    };
    if keys
        .iter()
        .any(|key| is_providers(key) || key.contains('@'))
    {
        return Shape::Other;
    }
    if count_request_columns(table) > 1 || stored_response(table, rows).is_some() {
        return Shape::Requests;
    }
    let is_rows_own_id = mapping.column("key").is_some_and(|key| names::ID.has(key));
    let has_document = table
        .columns
        .iter()
        .any(|column| rows.iter().any(|row| has_document(row, column)));
    let has_outcome = has_document || mapping.has("status") || count_request_columns(table) > 0;
    if has_outcome && !is_rows_own_id && keys.iter().all(|key| key.len() >= MIN_KEY_LENGTH) {
        return Shape::Keyed;
    }
    Shape::Other
}

pub(super) fn draft(table: &Table, rows: &[Row]) -> ProposedTableMapping {
    let mut mapping = ProposedTableMapping::new(table, Guess);
    let named = table.column_named(names::KEY, |column| !column.is_number());
    if let Some(key) = named.or_else(|| unique_key(table, rows)) {
        map_key(&mut mapping, table, key);
    }
    if let Some((code, body)) = stored_response(table, rows) {
        mapping.set_field_mapping("response_code", code.source(), Proven);
        mapping.set_field_mapping("response_body", body.source(), Proven);
    }
    mapping.guess_creation_time(table);
    mapping.guess(table, REQUEST_COLUMNS);
    mapping.guess(table, OTHER_COLUMNS);
    if mapping.has("lease_until") {
        mapping.remove_field_mapping("locked_at");
    }
    if mapping.has("lease_until") || mapping.has("locked_at") {
        mapping.guess(table, LEASE_COLUMNS);
    }
    mapping.drop_unused(&["order_id", "provider_key"], rows);
    mapping
}

/// Maps a key, and the columns that are unique together with it as its scope.
pub(super) fn map_key(mapping: &mut ProposedTableMapping, table: &Table, key: &Column) {
    let Some(index) = table
        .unique_indexes_with(key)
        .min_by_key(|index| index.columns.len())
    else {
        return mapping.set_field_mapping("key", key.source(), Guess);
    };
    mapping.set_field_mapping("key", key.source(), Proven);
    let scope = index
        .columns
        .iter()
        .flatten()
        .filter(|name| **name != key.name);
    let scope: Vec<String> = scope.cloned().collect();
    if !scope.is_empty() {
        mapping.set_field_mapping("scope", ColumnRoleSource::Many(scope), Proven);
    }
}

/// Returns the unique text that the database does not make itself. The key has more different values than its scope.
fn unique_key<'t>(table: &'t Table, rows: &[Row]) -> Option<&'t Column> {
    let keys = table.columns.iter().filter(|column| {
        matches!(column.kind(), ColumnTypeKind::Text | ColumnTypeKind::Uuid)
            && column.default.is_none()
            && !table.is_foreign_key_column(column)
            && table.unique_indexes_with(column).next().is_some()
    });
    keys.max_by_key(|column| {
        (
            !names::ID.has(&column.name),
            row::distinct_texts(rows, &column.name).len(),
        )
    })
}

pub(crate) fn holds_stored_responses(table: &Table, rows: &[Row]) -> bool {
    unique_key(table, rows).is_some() && stored_response(table, rows).is_some()
}

/// Returns the column with HTTP statuses, and the document that a row has once it has its status.
fn stored_response<'t>(table: &'t Table, rows: &[Row]) -> Option<(&'t Column, &'t Column)> {
    let optional = || table.columns.iter().filter(|column| !column.required);
    let code = optional().find(|column| {
        let codes = || {
            rows.iter()
                .filter_map(|row| row.get(&column.name))
                .filter(|code| !code.is_null())
        };
        let is_below = |value: &Value, end: u64| {
            value
                .as_u64()
                .is_some_and(|code| (200..end).contains(&code))
        };
        codes().all(|code| is_below(code, 600)) && codes().any(|code| is_below(code, 205))
    })?;
    let bodies = optional().filter(|column| {
        let agrees = |row: &&Row| has_document(row, column) != row::is_column_null(row, &code.name);
        rows.iter().filter(agrees).count() * 10 >= rows.len() * 9
    });
    let bodies: Vec<&Column> = bodies.collect();
    let body = match bodies.as_slice() {
        [only] => only,
        several => several
            .iter()
            .find(|body| names::RESPONSE_BODY.has(&body.name))?,
    };
    Some((code, body))
}

fn has_document(row: &Row, column: &Column) -> bool {
    row.get(&column.name)
        .is_some_and(|value| decode_if_json_document(value).is_object())
}
