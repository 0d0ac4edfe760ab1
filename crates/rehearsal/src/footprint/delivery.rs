//! Gives rows the values that they were written with. A relay changes an event's row when it sends it, and an event
//! that a resume inserted as "sent" would never be.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use payments::time::Instant;
use serde_json::Value;

use super::table::{Column, Kind, Table};
use crate::changes::{is_expiry_or_deadline_column_name, is_status_column_name};
use crate::history::SampledRow;
use crate::value::StoredTime;

/// Parts of the names of columns that a relay sets. They are needed only where every sampled row has been sent.
const DELIVERY_WORDS: &[&str] = &[
    "publish", "process", "sent", "deliver", "dispatch", "relay", "lock", "done", "attempt",
    "retr", "error",
];

/// Two times of one INSERT are at most this many milliseconds apart.
const SAME_WRITE_MILLISECONDS: i64 = 5;

pub(super) struct WrittenRow {
    /// The position of the row's operation in the sample.
    pub operation: usize,
    pub started: Instant,
    /// Whether the transaction that finished the payment is still the last one that wrote this row.
    pub is_untouched: bool,
    pub values: SampledRow,
}

enum FirstValue {
    Unchanged,
    Was(Value),
    NotKnown,
}

pub(super) fn undo_delivery(
    table: &Table,
    mut rows: Vec<WrittenRow>,
) -> BTreeMap<usize, Vec<SampledRow>> {
    rows.sort_by_key(|row| Reverse(row.started));
    for column in table.columns.iter().filter(|column| !column.is_key) {
        let first = first_value(table, column, &rows);
        for row in &mut rows {
            match &first {
                FirstValue::Unchanged => {}
                FirstValue::Was(value) => {
                    row.values.insert(column.name().to_owned(), value.clone());
                }
                FirstValue::NotKnown => drop(row.values.remove(column.name())),
            }
        }
    }
    let mut by_operation: BTreeMap<usize, Vec<SampledRow>> = BTreeMap::new();
    for row in rows {
        let own = by_operation.entry(row.operation).or_default();
        own.push(row.values);
    }
    by_operation
}

/// `rows` has the newest first.
fn first_value(table: &Table, column: &Column, rows: &[WrittenRow]) -> FirstValue {
    let cell = |row: &WrittenRow| row.values.get(column.name()).cloned().unwrap_or_default();
    let (untouched, touched): (Vec<&WrittenRow>, Vec<&WrittenRow>) =
        rows.iter().partition(|row| row.is_untouched);
    if let Some(first) = untouched.first().map(|row| cell(row)) {
        let is_constant = untouched.iter().all(|row| cell(row) == first);
        let is_changed =
            touched.iter().filter(|row| cell(row) != first).count() * 2 > touched.len();
        let may_be_mark = first.is_null()
            || is_mark(column)
            || (untouched.len() > 1 && column.kind == Kind::Integer && !column.may_hold_ids());
        return if is_constant && is_changed && may_be_mark {
            FirstValue::Was(first)
        } else {
            FirstValue::Unchanged
        };
    }
    let name = column.name().to_lowercase();
    let says_delivery = DELIVERY_WORDS.iter().any(|word| name.contains(word));
    let definition = &column.definition;
    let starts_null = definition.is_nullable && definition.default.is_none();
    if column.is_time() {
        let is_own = is_expiry_or_deadline_column_name(&name)
            || rows.iter().all(|row| is_time_of_insert(table, column, row));
        return if starts_null && (says_delivery || !is_own) {
            FirstValue::Was(Value::Null)
        } else {
            FirstValue::Unchanged
        };
    }
    if !is_mark(column) && !says_delivery {
        return FirstValue::Unchanged;
    }
    let (newest, oldest) = (rows.first().map(cell), rows.last().map(cell));
    match (definition.constant_default(), column.kind) {
        (Some(default), _) => FirstValue::Was(default),
        (None, _) if is_mark(column) && newest != oldest => {
            FirstValue::Was(newest.unwrap_or_default())
        }
        (None, Kind::Bool) if says_delivery => FirstValue::Was(false.into()),
        (None, Kind::Integer) if says_delivery => FirstValue::Was(0.into()),
        (None, _) if says_delivery && starts_null => FirstValue::Was(Value::Null),
        (None, _) if is_mark(column) => FirstValue::NotKnown,
        (None, _) => FirstValue::Unchanged,
    }
}

/// Whether a column is a flag or the row's own status.
fn is_mark(column: &Column) -> bool {
    let name = column.name().to_lowercase();
    let is_about_payment = ["to_", "from_", "new", "old", "payment", "order"]
        .iter()
        .any(|word| name.starts_with(word));
    column.kind == Kind::Bool || (is_status_column_name(&name) && !is_about_payment)
}

fn is_time_of_insert(table: &Table, column: &Column, row: &WrittenRow) -> bool {
    let time = |column: &Column| StoredTime::in_row(&row.values, column.name(), row.started);
    let Some(own) = time(column) else {
        return false;
    };
    let inserted = table.clock().and_then(time);
    inserted
        .is_none_or(|other| (own.at - other.at).num_milliseconds().abs() <= SAME_WRITE_MILLISECONDS)
}
