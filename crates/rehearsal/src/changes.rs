//! Finds the columns that a service sets when it finishes, by comparing its finished rows with unfinished ones.
//!
//! History does not keep a row's earlier values. Other rows that are still unfinished show them, and
//! without any, the columns' defaults do.

use std::collections::{BTreeMap, BTreeSet};

use payments::time::Instant;
use serde_json::Value;

use crate::history::{History, MappedTable, Operation, Outcome, Part, Row, TableColumn};
use crate::value::{StoredTime, decode, decoded, is_empty, time_tolerance};

/// The roles of the columns that hold an operation's outcome.
const OUTCOME_ROLES: &[&str] = &["status", "recovery_point", "response_code", "response_body"];

/// The roles whose values say where an operation stands. Any other role's value is given from the start or not at all.
const PROGRESS_ROLES: &[&str] = &["lease_until", "locked_at", "lease_holder", "expires_at"];

/// Parts of the names of times that lie ahead of the write.
const DEADLINE_WORDS: &[&str] = &["expir", "until", "ttl", "valid", "deadline", "due"];

/// The deepest JSON document whose keys are compared.
const DEEPEST: usize = 8;

/// What finishing does to one column, or to one key of a document.
#[derive(Debug, Clone, PartialEq)]
pub enum Change {
    Kept,
    Set {
        before: Value,
    },
    /// A time that is moved by this many seconds, such as a lease that becomes an expiry.
    Moved {
        by: i64,
    },
    /// A document of which these keys change, and the others stay.
    Keys(BTreeMap<String, Change>),
    /// It is filled in at some time, and the rows do not show when.
    Unclear,
}

/// The changes of each table for one outcome.
#[derive(Debug, Clone, Default)]
pub struct Changes(BTreeMap<Part, BTreeMap<String, Change>>);

/// A value, and the time at which its operation was created.
type Cell = (Value, Instant);

impl Changes {
    pub fn learn(history: &History, outcome: Outcome) -> Self {
        let of_table = |(part, table): (&Part, &MappedTable)| {
            let finished: Vec<(&Row, Instant)> = history
                .with_outcome(outcome)
                .filter_map(|one| Some((one.row(*part)?, one.detail.record.created_at)))
                .collect();
            (*part, learn_table(table, &finished))
        };
        Self(history.tables.iter().map(of_table).collect())
    }

    pub fn of(&self, part: Part, column: &str) -> &Change {
        let change = self.0.get(&part).and_then(|columns| columns.get(column));
        change.unwrap_or(&Change::Kept)
    }

    /// Returns a row as it was before the service finished it.
    pub fn row_before(&self, part: Part, operation: &Operation) -> Option<Row> {
        let created_at = operation.detail.record.created_at;
        let before = |(column, value): (&String, &Value)| {
            let value = self.of(part, column).undo(value, created_at);
            (column.clone(), value)
        };
        Some(operation.rows.get(&part)?.iter().map(before).collect())
    }

    /// Estimates when the service finished an operation: at the earliest time that it wrote then, or
    /// else when it began. The estimate does not depend on `[finish]`.
    pub fn finished_at(&self, history: &History, operation: &Operation) -> Instant {
        let created_at = operation.detail.record.created_at;
        let is_written_last = |part: Part, column: &TableColumn| match column.role.as_deref() {
            Some("updated_at") => true,
            Some("created_at") => part == Part::Payment && history.inserts_payment(),
            Some(_) => false,
            None => matches!(
                self.of(part, &column.name),
                Change::Set { .. } | Change::Unclear
            ),
        };
        let columns = history
            .tables
            .iter()
            .flat_map(|(part, table)| table.columns.iter().map(move |column| (*part, column)));
        let times = columns
            .filter(|(part, column)| is_written_last(*part, column) && !is_deadline(&column.name))
            .filter_map(|(part, column)| {
                let time = StoredTime::read(operation.row(part)?.get(&column.name)?, created_at)?;
                let at = time.instant(operation.utc_offset);
                // Some services never touch `updated_at`.
                let least = if column.role.is_some() {
                    1
                } else {
                    -time_tolerance(0)
                };
                ((at - created_at).num_seconds() >= least).then_some(at)
            });
        times.min().unwrap_or(created_at)
    }
}

impl Change {
    /// Whether the rows show that the service writes it.
    pub fn is_proven(&self) -> bool {
        match self {
            Self::Set { .. } | Self::Moved { .. } => true,
            Self::Keys(keys) => keys.values().any(Self::is_proven),
            Self::Kept | Self::Unclear => false,
        }
    }

    pub(crate) fn undo(&self, value: &Value, created_at: Instant) -> Value {
        match self {
            Self::Kept | Self::Unclear => value.clone(),
            Self::Set { before } => before.clone(),
            Self::Moved { by } => StoredTime::read(value, created_at)
                .map_or_else(|| value.clone(), |time| time.earlier_by(*by).to_value()),
            Self::Keys(keys) => {
                let Value::Object(mut fields) = decoded(value) else {
                    return value.clone();
                };
                for (key, change) in keys.iter().filter(|(_, change)| change.is_proven()) {
                    let before = change.undo(fields.get(key).unwrap_or(&Value::Null), created_at);
                    if before.is_null() {
                        fields.remove(key);
                    } else {
                        fields.insert(key.clone(), before);
                    }
                }
                let document = Value::Object(fields);
                match decode(value) {
                    Some((encoding, _)) => encoding.encode(&document),
                    None => document,
                }
            }
        }
    }
}

/// Whether a name is that of a time in the future, such as an expiry.
pub fn is_deadline(name: &str) -> bool {
    let name = name.to_lowercase();
    DEADLINE_WORDS.iter().any(|word| name.contains(word))
}

/// Whether a name is that of a version counter.
pub fn is_counter(name: &str) -> bool {
    let name = name.to_lowercase();
    ["version", "revision", "sequence", "lock_v"]
        .iter()
        .any(|word| name.contains(word))
        || name == "rev"
}

pub(crate) fn is_status(name: &str) -> bool {
    let name = name.to_lowercase();
    name.ends_with("status") || name.ends_with("state")
}

fn learn_table(table: &MappedTable, finished: &[(&Row, Instant)]) -> BTreeMap<String, Change> {
    let of_column = |column: &TableColumn| {
        let cell = |row: &Row, at| (row.get(&column.name).cloned().unwrap_or_default(), at);
        let after: Vec<Cell> = finished.iter().map(|(row, at)| cell(row, *at)).collect();
        let unfinished = table.unfinished.iter();
        let before: Vec<Cell> = unfinished
            .map(|row| cell(&row.values, row.created_at))
            .collect();
        let change = if after.is_empty() {
            Change::Kept
        } else if before.is_empty() {
            from_default(column, &after)
        } else {
            from_rows(&column.name, column.role.as_deref(), &before, &after, 0)
        };
        (column.name.clone(), change)
    };
    table.columns.iter().map(of_column).collect()
}

/// Whether at least this many tenths of the cells pass a test.
fn share(cells: &[Cell], tenths: usize, test: impl Fn(&Value) -> bool) -> bool {
    cells.iter().filter(|(value, _)| test(value)).count() * 10 >= cells.len() * tenths
}

fn distinct(cells: &[Cell]) -> usize {
    let texts = cells.iter().map(|(value, _)| value.to_string());
    texts.collect::<BTreeSet<_>>().len()
}

fn from_rows(
    name: &str,
    role: Option<&str>,
    before: &[Cell],
    after: &[Cell],
    depth: usize,
) -> Change {
    let holds_outcome =
        role.is_some_and(|role| OUTCOME_ROLES.contains(&role) || role == "provider_ref");
    let is_filled = |value: &Value| !is_empty(value);
    if share(before, if holds_outcome { 5 } else { 8 }, is_empty) {
        let empty = before.iter().find(|(value, _)| is_empty(value));
        return match empty {
            Some((before, _)) if share(after, 9, is_filled) => Change::Set {
                before: before.clone(),
            },
            Some(_) if share(after, 3, is_filled) => Change::Unclear,
            Some(_) | None => Change::Kept,
        };
    }
    let may_change =
        role.is_none_or(|role| OUTCOME_ROLES.contains(&role) || PROGRESS_ROLES.contains(&role));
    if !may_change {
        return Change::Kept;
    }
    if let Some((early, late)) = median_offset(before).zip(median_offset(after)) {
        // A worker that is alive renews its lease, so only a time that moves ahead is the service's last write.
        let by = late - early;
        return if by > 2 * time_tolerance(early) && (is_deadline(name) || role.is_some()) {
            Change::Moved { by }
        } else {
            Change::Kept
        };
    }
    if let Some(keys) = changed_keys(before, after, depth) {
        return keys;
    }
    let is_new = |value: &Value| before.iter().all(|(old, _)| old != value);
    let is_one_of_few = |cells: &[Cell]| distinct(cells) <= (cells.len() / 4).max(1);
    let is_cleared = share(after, 10, is_empty);
    let is_state = role.is_some() || is_status(name) || is_counter(name);
    let is_enumeration = before.len() >= 2
        && after.len() >= 2
        && is_one_of_few(after)
        && (is_cleared || is_one_of_few(before));
    if !share(after, 9, is_new) || !(is_state || is_enumeration) {
        return Change::Kept;
    }
    // A counter stood at its highest unfinished value.
    let latest = before.iter().map(|(value, _)| value);
    let before = latest.max_by_key(|value| value.as_i64());
    before.map_or(Change::Kept, |before| Change::Set {
        before: before.clone(),
    })
}

/// The usual seconds from the creation of an operation to a time, if the cells are times.
fn median_offset(cells: &[Cell]) -> Option<i64> {
    let offset = |(value, at): &Cell| Some((StoredTime::read(value, *at)?.at - *at).num_seconds());
    let mut offsets: Vec<i64> = cells.iter().filter_map(offset).collect();
    offsets.sort_unstable();
    let middle = offsets.get(offsets.len().saturating_sub(1) / 2).copied();
    middle.filter(|_| offsets.len() * 2 > cells.len())
}

/// Compares documents key by key. Returns `None` unless all cells are documents.
fn changed_keys(before: &[Cell], after: &[Cell], depth: usize) -> Option<Change> {
    let documents = |cells: &[Cell]| -> Option<Vec<(Row, Instant)>> {
        let document = |(value, at): &Cell| Some((decoded(value).as_object()?.clone(), *at));
        cells.iter().map(document).collect()
    };
    let (before, after) = documents(before)
        .zip(documents(after))
        .filter(|_| depth < DEEPEST)?;
    let all = before.iter().chain(&after);
    let names: BTreeSet<&String> = all.flat_map(|(document, _)| document.keys()).collect();
    let mut keys = BTreeMap::new();
    for name in names {
        let cells = |documents: &[(Row, Instant)]| -> Vec<Cell> {
            let cell = |(fields, at): &(Row, Instant)| {
                (fields.get(name).cloned().unwrap_or_default(), *at)
            };
            documents.iter().map(cell).collect()
        };
        let change = from_rows(name, None, &cells(&before), &cells(&after), depth + 1);
        if change.is_proven() {
            keys.insert(name.clone(), change);
        }
    }
    Some(if keys.is_empty() {
        Change::Kept
    } else {
        Change::Keys(keys)
    })
}

fn from_default(column: &TableColumn, after: &[Cell]) -> Change {
    let role = column.role.as_deref();
    let default = column.constant_default();
    let is_filled = share(after, 9, |value| !is_empty(value));
    let differs = |default: &Value| share(after, 9, |value| value != default);
    match (role, default) {
        (Some(role), default) if OUTCOME_ROLES.contains(&role) && is_filled => Change::Set {
            before: default.unwrap_or_default(),
        },
        (Some("provider_ref"), None) if column.is_nullable && is_filled => Change::Set {
            before: Value::Null,
        },
        (Some("expires_at"), _) => Change::Unclear,
        (None, Some(default)) if differs(&default) => {
            if is_status(&column.name)
                || is_counter(&column.name)
                || (after.len() >= 2 && distinct(after) == 1)
            {
                Change::Set { before: default }
            } else {
                Change::Unclear
            }
        }
        (None, None) if is_status(&column.name) => Change::Unclear,
        (None, None) if column.is_nullable && column.default.is_none() && is_filled => {
            Change::Unclear
        }
        (Some(_) | None, _) => Change::Kept,
    }
}

impl TableColumn {
    /// Its default, if that is a literal such as `'new'::text`, `0` or `false`.
    pub fn constant_default(&self) -> Option<Value> {
        let sql = self.default.as_deref()?;
        let Some(quoted) = sql.strip_prefix('\'') else {
            return serde_json::from_str(sql).ok();
        };
        let (text, type_name) = quoted.rsplit_once("'::")?;
        let text = text.replace("''", "'");
        let is_text = !["json", "numeric", "integer", "bigint"]
            .iter()
            .any(|name| type_name.starts_with(name));
        if is_text && !type_name.ends_with("[]") {
            Some(Value::String(text))
        } else if type_name.ends_with("[]") {
            (text == "{}").then(|| Value::Array(Vec::new()))
        } else {
            serde_json::from_str(&text).ok()
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    fn cells(values: &Value) -> Vec<Cell> {
        let created_at = "2026-03-01T12:00:00Z".parse().unwrap();
        let values = values.as_array().unwrap().iter();
        values.map(|value| (value.clone(), created_at)).collect()
    }

    fn change(name: &str, before: &Value, after: &Value) -> Change {
        from_rows(name, None, &cells(before), &cells(after), 0)
    }

    #[test]
    fn a_column_is_changed_only_if_finished_rows_differ_from_unfinished_ones_as_a_group() {
        let set = |before: Value| Change::Set { before };
        for (name, before, after, expected) in [
            (
                "receipt",
                json!([null, null]),
                json!(["a", "b"]),
                set(json!(null)),
            ),
            ("headers", json!([{}]), json!([{"a": 1}]), set(json!({}))),
            ("note", json!([null]), json!(["a", null]), Change::Unclear),
            ("email", json!(["a", "b"]), json!(["c", "d"]), Change::Kept),
            ("host", json!(["a", "a"]), json!(["c", "d"]), Change::Kept),
            ("version", json!([1, 1]), json!([2, 2]), set(json!(1))),
            (
                "state",
                json!(["new"]),
                json!(["paid", "shipped"]),
                set(json!("new")),
            ),
            (
                "expires_at",
                json!(["2026-03-01T12:00:30Z"]),
                json!(["2026-03-02T12:00:00Z"]),
                Change::Moved { by: 86_370 },
            ),
            (
                "expires_at",
                json!(["2026-03-02T12:00:00Z"]),
                json!(["2026-03-02T12:00:02Z"]),
                Change::Kept,
            ),
        ] {
            assert_eq!(change(name, &before, &after), expected, "{name}");
        }
    }

    #[test]
    fn a_document_is_rewound_key_by_key() {
        let finished = json!(r#"{"hash":"h1","status":"completed","result":{"code":201}}"#);
        let unfinished = json!(r#"{"hash":"h2","status":"pending"}"#);
        let change = change("value", &json!([unfinished]), &json!([finished]));
        let before = change.undo(&finished, Instant::UNIX_EPOCH);
        assert_eq!(decoded(&before), json!({"hash": "h1", "status": "pending"}));
    }
}
