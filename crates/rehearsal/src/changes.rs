//! Finds the columns that a service sets when it finishes, by comparing its finished rows with unfinished ones.
//!
//! History does not keep a row's earlier values. Other rows that are still unfinished show them, and
//! without any, the columns' defaults do.

use std::collections::{BTreeMap, BTreeSet};

use chrono::TimeDelta;
use payments::time::Instant;
use serde_json::Value;

use crate::history::PaymentOperationRowKind::{Order, Payment, Record};
use crate::history::{
    MappedTable, PaymentHistorySample, PaymentOperationRowKind, SampledOperationOutcome,
    SampledPaymentOperation, SampledRow, TableColumn,
};
use crate::value::{
    StoredTime, decode_if_json_document, decode_json_document, is_empty,
    timestamp_tolerance_seconds,
};

/// The roles of the columns that hold an operation's outcome.
const OUTCOME_COLUMN_ROLES: &[&str] =
    &["status", "recovery_point", "response_code", "response_body"];

/// The column roles for an idempotency record's lease and expiry, which may change as the payment operation progresses.
/// A column with any role other than these or `OUTCOME_COLUMN_ROLES` is set from the start or not at all.
const LEASE_AND_EXPIRY_COLUMN_ROLES: &[&str] =
    &["lease_until", "locked_at", "lease_holder", "expires_at"];

/// Substrings that mark a column as holding a time that is in the future when it is written.
const DEADLINE_COLUMN_NAME_HINTS: &[&str] = &["expir", "until", "ttl", "valid", "deadline", "due"];

/// The maximum nesting depth to which the keys of JSON documents are compared.
const MAX_COMPARED_JSON_DEPTH: usize = 8;

/// Two times of a row that are closer than this come from one INSERT.
pub(crate) const SAME_WRITE: TimeDelta = TimeDelta::milliseconds(20);

/// A change that comes this long after a payment's finish is not part of it.
pub(crate) const LATER_CHANGE: TimeDelta = TimeDelta::minutes(1);

/// How one column, or one key of a JSON document, changes when the service completes a payment.
#[derive(Debug, Clone, PartialEq)]
pub enum ColumnChangeOnCompletion {
    Kept,
    Set {
        before: Value,
    },
    /// The service shifts this timestamp by a number of seconds, as when the end of a lease becomes the record's expiry
    /// time.
    Moved {
        by: i64,
    },
    /// The column holds a JSON document in which these keys change and the others stay.
    Keys(BTreeMap<String, ColumnChangeOnCompletion>),
    /// The service sets the value at some point, but the sampled rows do not show whether it does so on completing the
    /// payment.
    Unclear,
}

/// The column changes that the service makes in each table when it completes a payment with one outcome.
#[derive(Debug, Clone, Default)]
pub struct InferredColumnChanges(
    BTreeMap<PaymentOperationRowKind, BTreeMap<String, ColumnChangeOnCompletion>>,
);

/// The value of a column in one sampled row, paired with the creation time of that row's payment operation.
type ValueWithCreationTime = (Value, Instant);

impl InferredColumnChanges {
    pub fn infer_from_past_payments(
        history: &PaymentHistorySample,
        outcome: SampledOperationOutcome,
    ) -> Self {
        let of_table = |(part, table): (&PaymentOperationRowKind, &MappedTable)| {
            let finished: Vec<(&SampledRow, Instant)> = history
                .operations_with_outcome(outcome)
                .filter_map(|operation| {
                    let row = operation.row_as_written_for_outcome(*part)?;
                    Some((row, operation.detail.record.created_at))
                })
                .collect();
            (*part, infer_table_column_changes(table, &finished))
        };
        Self(history.tables.iter().map(of_table).collect())
    }

    pub fn for_column(
        &self,
        part: PaymentOperationRowKind,
        column: &str,
    ) -> &ColumnChangeOnCompletion {
        let change = self.0.get(&part).and_then(|columns| columns.get(column));
        change.unwrap_or(&ColumnChangeOnCompletion::Kept)
    }

    /// Returns a row as it was before the service completed the payment.
    pub fn row_before_payment_completed(
        &self,
        part: PaymentOperationRowKind,
        operation: &SampledPaymentOperation,
    ) -> Option<SampledRow> {
        let created_at = operation.detail.record.created_at;
        let before = |(column, value): (&String, &Value)| {
            let value = self
                .for_column(part, column)
                .value_before_completion(value, created_at);
            (column.clone(), value)
        };
        Some(operation.rows.get(&part)?.iter().map(before).collect())
    }

    /// Returns the provider's id that the rows held before the service completed the payment. A resume keeps it as `{ref}`.
    pub fn id_stored_before_completion(
        &self,
        history: &PaymentHistorySample,
        operation: &SampledPaymentOperation,
    ) -> Option<Value> {
        if let Some(id) = &operation.ref_before_finish {
            return Some(id.as_str().into());
        }
        let stored = |part| {
            let column = history.column(part, "provider_ref")?;
            let id = self
                .row_before_payment_completed(part, operation)?
                .remove(column)?;
            (id.is_string() && !is_empty(&id)).then_some(id)
        };
        if history.is_inserted(Payment) {
            return stored(Record);
        }
        stored(Payment).or_else(|| stored(Record))
    }

    /// Estimates when the service completed a sampled payment, independently of the `[finish]` configuration. The
    /// estimate is the earliest timestamp that the service wrote on completion, or else the time at which the payment
    /// operation began.
    pub fn estimate_payment_completion_time(
        &self,
        history: &PaymentHistorySample,
        operation: &SampledPaymentOperation,
    ) -> Instant {
        let started = operation.detail.record.created_at;
        let mut times = Vec::new();
        for (part, table) in &history.tables {
            if operation.row_as_written_for_outcome(*part).is_none() {
                continue;
            }
            for column in &table.columns {
                let may_be_set = matches!(
                    self.for_column(*part, &column.name),
                    ColumnChangeOnCompletion::Set { .. } | ColumnChangeOnCompletion::Unclear
                );
                let least = match column.role.as_deref() {
                    _ if is_expiry_or_deadline_column_name(&column.name) => continue,
                    // Some services never touch `updated_at`.
                    Some("updated_at") => 1,
                    Some("created_at") if history.is_inserted(*part) => 1,
                    None if may_be_set => -timestamp_tolerance_seconds(0),
                    Some(_) | None => continue,
                };
                let time = operation.time(*part, &column.name);
                times.extend(time.filter(|at| (*at - started).num_seconds() >= least));
            }
        }
        times.into_iter().min().unwrap_or(started)
    }

    /// Returns the exact times that the service wrote into a payment's rows when it finished. The list is empty if the
    /// rows have no such time.
    pub(crate) fn finish_moments(
        &self,
        parts: &[PaymentOperationRowKind],
        history: &PaymentHistorySample,
        operation: &SampledPaymentOperation,
    ) -> Vec<Instant> {
        let started = operation.detail.record.created_at;
        let mut moments = Vec::new();
        for (part, table) in history
            .tables
            .iter()
            .filter(|(part, _)| parts.contains(part))
        {
            let is_inserted = history.is_inserted(*part);
            let inserted_at = match history.column(*part, "created_at") {
                Some(created) if !is_inserted => operation.time(*part, created),
                Some(_) | None => None,
            };
            let written = table
                .columns
                .iter()
                .filter(|column| match column.role.as_deref() {
                    Some("updated_at") => true,
                    Some("created_at") => is_inserted,
                    Some(_) => false,
                    None => {
                        !is_expiry_or_deadline_column_name(&column.name)
                            && self
                                .for_column(*part, &column.name)
                                .is_known_to_be_written()
                    }
                });
            let earliest = inserted_at.unwrap_or(started).max(started) + SAME_WRITE;
            let times = written.filter_map(|column| operation.time(*part, &column.name));
            moments.extend(times.filter(|at| *at > earliest));
        }
        let first = moments.iter().min().copied();
        moments.retain(|at| first.is_some_and(|first| *at - first <= LATER_CHANGE));
        moments
    }
}

impl PaymentHistorySample {
    /// Whether most paid payments were created when their record was finished, and not when it began.
    pub fn are_payments_created_at_finish(&self) -> bool {
        self.holds_for_most_paid(|operation| {
            let time = |part, role| operation.time(part, self.column(part, role)?);
            let began = time(Record, "created_at")?;
            let ended = time(Record, "updated_at")?;
            let created = time(Payment, "created_at")?;
            Some(ended - began > SAME_WRITE * 10 && (ended - created).abs() * 10 < ended - began)
        })
    }

    /// Whether most paid orders were created at the time when their payment was finished.
    pub fn are_orders_created_at_finish(&self) -> bool {
        let paid = SampledOperationOutcome::Paid;
        let changes = InferredColumnChanges::infer_from_past_payments(self, paid);
        self.holds_for_most_paid(|operation| {
            let mut columns = self.tables.get(&Order)?.columns.iter();
            let created =
                columns.find(|column| column.name.to_lowercase().starts_with("created"))?;
            let started = operation.detail.record.created_at;
            let moments = changes.finish_moments(&PaymentOperationRowKind::ALL, self, operation);
            let finished = moments.into_iter().min()?;
            let at = operation.time(Order, &created.name)?;
            Some(at - started > (finished - started) / 2 && at - finished < LATER_CHANGE)
        })
    }

    /// Payments for which the test has no result are not counted.
    fn holds_for_most_paid(&self, test: impl Fn(&SampledPaymentOperation) -> Option<bool>) -> bool {
        let paid = self.operations_with_outcome(SampledOperationOutcome::Paid);
        let results: Vec<bool> = paid.filter_map(test).collect();
        results.iter().filter(|holds| **holds).count() * 2 > results.len()
    }
}

/// Whether a name is that of the time of a row's last change.
pub(crate) fn is_last_change_name(name: &str) -> bool {
    let name = name.to_lowercase();
    name.contains("updated") || name.contains("modified")
}

impl ColumnChangeOnCompletion {
    /// Whether the sampled rows show that the service writes this column or JSON key when it completes a payment.
    pub fn is_known_to_be_written(&self) -> bool {
        match self {
            Self::Set { .. } | Self::Moved { .. } => true,
            Self::Keys(keys) => keys.values().any(Self::is_known_to_be_written),
            Self::Kept | Self::Unclear => false,
        }
    }

    pub(crate) fn value_before_completion(&self, value: &Value, created_at: Instant) -> Value {
        match self {
            Self::Kept | Self::Unclear => value.clone(),
            Self::Set { before } => before.clone(),
            Self::Moved { by } => StoredTime::parse_from_json_value(value, created_at).map_or_else(
                || value.clone(),
                |time| time.earlier_by(*by).to_json_value(),
            ),
            Self::Keys(keys) => {
                let Value::Object(mut fields) = decode_if_json_document(value) else {
                    return value.clone();
                };
                for (key, change) in keys
                    .iter()
                    .filter(|(_, change)| change.is_known_to_be_written())
                {
                    let before = change.value_before_completion(
                        fields.get(key).unwrap_or(&Value::Null),
                        created_at,
                    );
                    if before.is_null() {
                        fields.remove(key);
                    } else {
                        fields.insert(key.clone(), before);
                    }
                }
                let document = Value::Object(fields);
                match decode_json_document(value) {
                    Some((encoding, _)) => encoding.encode(&document),
                    None => document,
                }
            }
        }
    }
}

/// Whether a name is that of a time in the future, such as an expiry.
pub fn is_expiry_or_deadline_column_name(name: &str) -> bool {
    let name = name.to_lowercase();
    DEADLINE_COLUMN_NAME_HINTS
        .iter()
        .any(|word| name.contains(word))
}

/// Whether a name is that of a version counter.
pub fn is_version_counter_name(name: &str) -> bool {
    let name = name.to_lowercase();
    ["version", "revision", "sequence", "lock_v"]
        .iter()
        .any(|word| name.contains(word))
        || name == "rev"
}

pub(crate) fn is_status_column_name(name: &str) -> bool {
    let name = name.to_lowercase();
    name.ends_with("status") || name.ends_with("state")
}

fn infer_table_column_changes(
    table: &MappedTable,
    finished: &[(&SampledRow, Instant)],
) -> BTreeMap<String, ColumnChangeOnCompletion> {
    let of_column = |column: &TableColumn| {
        let cell = |row: &SampledRow, at| (row.get(&column.name).cloned().unwrap_or_default(), at);
        let after: Vec<ValueWithCreationTime> =
            finished.iter().map(|(row, at)| cell(row, *at)).collect();
        let unfinished = table.unfinished.iter();
        let before: Vec<ValueWithCreationTime> = unfinished
            .map(|row| cell(&row.values, row.created_at))
            .collect();
        let change = if after.is_empty() {
            ColumnChangeOnCompletion::Kept
        } else if column.is_state_flag
            && enough_values_pass_test(&after, 9, |value| *value == true)
            && before.iter().all(|(value, _)| *value != true)
        {
            ColumnChangeOnCompletion::Set {
                before: Value::Bool(false),
            }
        } else if before.is_empty() {
            infer_change_from_column_default(column, &after)
        } else {
            let before = before_the_call(&column.name, before, &after);
            infer_change_from_rows(&column.name, column.role.as_deref(), &before, &after, 0)
        };
        (column.name.clone(), change)
    };
    table.columns.iter().map(of_column).collect()
}

/// An abandoned checkout has come further than a payment whose worker died, and may already have the value that all
/// finished rows share. The other rows then show what was filled in or counted up.
fn before_the_call(
    name: &str,
    before: Vec<ValueWithCreationTime>,
    after: &[ValueWithCreationTime],
) -> Vec<ValueWithCreationTime> {
    let ([(shared, _), _, _, ..], 1) = (after, count_distinct_values(after)) else {
        return before;
    };
    let others = before.iter().filter(|(value, _)| value != shared);
    let others: Vec<ValueWithCreationTime> = others.cloned().collect();
    let is_earlier =
        is_version_counter_name(name) || enough_values_pass_test(&others, 10, is_empty);
    if others.is_empty() || !is_earlier {
        return before;
    }
    others
}

/// Whether at least `tenths` out of every ten sampled column values satisfy `test`.
fn enough_values_pass_test(
    cells: &[ValueWithCreationTime],
    tenths: usize,
    test: impl Fn(&Value) -> bool,
) -> bool {
    cells.iter().filter(|(value, _)| test(value)).count() * 10 >= cells.len() * tenths
}

fn count_distinct_values(cells: &[ValueWithCreationTime]) -> usize {
    let texts = cells.iter().map(|(value, _)| value.to_string());
    texts.collect::<BTreeSet<_>>().len()
}

fn infer_change_from_rows(
    name: &str,
    role: Option<&str>,
    before: &[ValueWithCreationTime],
    after: &[ValueWithCreationTime],
    depth: usize,
) -> ColumnChangeOnCompletion {
    let holds_outcome =
        role.is_some_and(|role| OUTCOME_COLUMN_ROLES.contains(&role) || role == "provider_ref");
    let is_filled = |value: &Value| !is_empty(value);
    if enough_values_pass_test(before, if holds_outcome { 5 } else { 8 }, is_empty) {
        let empty = before.iter().find(|(value, _)| is_empty(value));
        return match empty {
            Some((before, _)) if enough_values_pass_test(after, 9, is_filled) => {
                ColumnChangeOnCompletion::Set {
                    before: before.clone(),
                }
            }
            Some(_) if enough_values_pass_test(after, 3, is_filled) => {
                ColumnChangeOnCompletion::Unclear
            }
            Some(_) | None => ColumnChangeOnCompletion::Kept,
        };
    }
    let is_replaced = match role {
        Some("provider_ref") => has_another_kind_of_id(before, after),
        Some(_) => false,
        None => {
            enough_values_pass_test(before, 8, is_zero)
                && enough_values_pass_test(after, 9, |value| value.is_number() && !is_zero(value))
        }
    };
    let earlier = before.iter().map(|(value, _)| value);
    if let Some(before) = earlier
        .filter(|_| is_replaced)
        .find(|value| is_filled(value) && (role.is_some() || is_zero(value)))
    {
        return ColumnChangeOnCompletion::Set {
            before: before.clone(),
        };
    }
    let may_change = role.is_none_or(|role| {
        OUTCOME_COLUMN_ROLES.contains(&role) || LEASE_AND_EXPIRY_COLUMN_ROLES.contains(&role)
    });
    if !may_change {
        return ColumnChangeOnCompletion::Kept;
    }
    if let Some((early, late)) =
        median_seconds_after_creation(before).zip(median_seconds_after_creation(after))
    {
        // A worker that is alive renews its lease, so only a time that moves ahead is the service's last write.
        let by = late - early;
        return if by > 2 * timestamp_tolerance_seconds(early)
            && (is_expiry_or_deadline_column_name(name) || role.is_some())
        {
            ColumnChangeOnCompletion::Moved { by }
        } else {
            ColumnChangeOnCompletion::Kept
        };
    }
    if let Some(keys) = infer_changed_json_keys(before, after, depth) {
        return keys;
    }
    let is_new = |value: &Value| before.iter().all(|(old, _)| old != value);
    let is_one_of_few =
        |cells: &[ValueWithCreationTime]| count_distinct_values(cells) <= (cells.len() / 4).max(1);
    let is_cleared = enough_values_pass_test(after, 10, is_empty);
    let is_state = role.is_some() || is_status_column_name(name) || is_version_counter_name(name);
    let is_enumeration = before.len() >= 2
        && after.len() >= 2
        && is_one_of_few(after)
        && (is_cleared || is_one_of_few(before));
    if !enough_values_pass_test(after, 9, is_new) || !(is_state || is_enumeration) {
        return ColumnChangeOnCompletion::Kept;
    }
    // A counter stood at its highest unfinished value.
    let latest = before.iter().map(|(value, _)| value);
    let before = latest.max_by_key(|value| value.as_i64());
    before.map_or(ColumnChangeOnCompletion::Kept, |before| {
        ColumnChangeOnCompletion::Set {
            before: before.clone(),
        }
    })
}

fn is_zero(value: &Value) -> bool {
    value
        .as_f64()
        .is_some_and(|number| number.abs() < f64::EPSILON)
}

/// Whether the finished rows hold another kind of id than the unfinished ones, as when the id of a payment intent
/// replaces that of its Checkout Session.
fn has_another_kind_of_id(
    before: &[ValueWithCreationTime],
    after: &[ValueWithCreationTime],
) -> bool {
    let prefix = |value: &Value| Some(value.as_str()?.split_once('_')?.0.to_owned());
    let kinds = |cells: &[ValueWithCreationTime]| -> BTreeSet<String> {
        cells
            .iter()
            .filter_map(|(value, _)| prefix(value))
            .collect()
    };
    let (earlier, later) = (kinds(before), kinds(after));
    earlier.len() == 1 && later.len() == 1 && earlier != later
}

/// Returns the median number of seconds from an operation's creation to the timestamp in its cell, if the cells hold
/// timestamps.
fn median_seconds_after_creation(cells: &[ValueWithCreationTime]) -> Option<i64> {
    let offset = |(value, at): &ValueWithCreationTime| {
        Some((StoredTime::parse_from_json_value(value, *at)?.at - *at).num_seconds())
    };
    let mut offsets: Vec<i64> = cells.iter().filter_map(offset).collect();
    offsets.sort_unstable();
    let middle = offsets.get(offsets.len().saturating_sub(1) / 2).copied();
    middle.filter(|_| offsets.len() * 2 > cells.len())
}

/// Compares a column's sampled JSON objects from before and after a payment's completion, key by key. Returns `None`
/// unless all sampled values are JSON objects.
fn infer_changed_json_keys(
    before: &[ValueWithCreationTime],
    after: &[ValueWithCreationTime],
    depth: usize,
) -> Option<ColumnChangeOnCompletion> {
    let documents = |cells: &[ValueWithCreationTime]| -> Option<Vec<(SampledRow, Instant)>> {
        let document = |(value, at): &ValueWithCreationTime| {
            Some((decode_if_json_document(value).as_object()?.clone(), *at))
        };
        cells.iter().map(document).collect()
    };
    let (before, after) = documents(before)
        .zip(documents(after))
        .filter(|_| depth < MAX_COMPARED_JSON_DEPTH)?;
    let all = before.iter().chain(&after);
    let names: BTreeSet<&String> = all.flat_map(|(document, _)| document.keys()).collect();
    let mut keys = BTreeMap::new();
    for name in names {
        let cells = |documents: &[(SampledRow, Instant)]| -> Vec<ValueWithCreationTime> {
            let cell = |(fields, at): &(SampledRow, Instant)| {
                (fields.get(name).cloned().unwrap_or_default(), *at)
            };
            documents.iter().map(cell).collect()
        };
        let change = infer_change_from_rows(name, None, &cells(&before), &cells(&after), depth + 1);
        if change.is_known_to_be_written() {
            keys.insert(name.clone(), change);
        }
    }
    Some(if keys.is_empty() {
        ColumnChangeOnCompletion::Kept
    } else {
        ColumnChangeOnCompletion::Keys(keys)
    })
}

fn infer_change_from_column_default(
    column: &TableColumn,
    after: &[ValueWithCreationTime],
) -> ColumnChangeOnCompletion {
    let role = column.role.as_deref();
    let default = column.constant_default();
    let is_filled = enough_values_pass_test(after, 9, |value| !is_empty(value));
    let differs = |default: &Value| enough_values_pass_test(after, 9, |value| value != default);
    match (role, default) {
        (Some(role), default) if OUTCOME_COLUMN_ROLES.contains(&role) && is_filled => {
            ColumnChangeOnCompletion::Set {
                before: default.unwrap_or_default(),
            }
        }
        (Some("provider_ref"), None) if column.is_nullable && is_filled => {
            ColumnChangeOnCompletion::Set {
                before: Value::Null,
            }
        }
        (Some("expires_at"), _) => ColumnChangeOnCompletion::Unclear,
        (None, Some(default)) if differs(&default) => {
            if is_status_column_name(&column.name)
                || is_version_counter_name(&column.name)
                || (after.len() >= 2 && count_distinct_values(after) == 1)
            {
                ColumnChangeOnCompletion::Set { before: default }
            } else {
                ColumnChangeOnCompletion::Unclear
            }
        }
        (None, None) if is_status_column_name(&column.name) => ColumnChangeOnCompletion::Unclear,
        (None, None) if column.is_nullable && column.default.is_none() && is_filled => {
            ColumnChangeOnCompletion::Unclear
        }
        (Some(_) | None, _) => ColumnChangeOnCompletion::Kept,
    }
}

impl TableColumn {
    /// Returns the column's default, if that is a literal such as `'new'::text`, `0` or `false`.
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

    fn timed_cell_values_from_json(values: &Value) -> Vec<ValueWithCreationTime> {
        let created_at = "2026-03-01T12:00:00Z".parse().unwrap();
        let values = values.as_array().unwrap().iter();
        values.map(|value| (value.clone(), created_at)).collect()
    }

    fn infer_column_change(name: &str, before: &Value, after: &Value) -> ColumnChangeOnCompletion {
        infer_change_from_rows(
            name,
            None,
            &timed_cell_values_from_json(before),
            &timed_cell_values_from_json(after),
            0,
        )
    }

    #[test]
    fn column_change_is_inferred_from_finished_and_unfinished_rows() {
        let set = |before: Value| ColumnChangeOnCompletion::Set { before };
        for (name, before, after, expected) in [
            (
                "receipt",
                json!([null, null]),
                json!(["a", "b"]),
                set(json!(null)),
            ),
            ("headers", json!([{}]), json!([{"a": 1}]), set(json!({}))),
            (
                "note",
                json!([null]),
                json!(["a", null]),
                ColumnChangeOnCompletion::Unclear,
            ),
            (
                "email",
                json!(["a", "b"]),
                json!(["c", "d"]),
                ColumnChangeOnCompletion::Kept,
            ),
            (
                "host",
                json!(["a", "a"]),
                json!(["c", "d"]),
                ColumnChangeOnCompletion::Kept,
            ),
            ("version", json!([1, 1]), json!([2, 2]), set(json!(1))),
            (
                "amount_paid",
                json!([0.0, 0.0]),
                json!([49.73, 12.5]),
                set(json!(0.0)),
            ),
            (
                "discount",
                json!([0, 0]),
                json!([0, 250]),
                ColumnChangeOnCompletion::Kept,
            ),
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
                ColumnChangeOnCompletion::Moved { by: 86_370 },
            ),
            (
                "expires_at",
                json!(["2026-03-02T12:00:00Z"]),
                json!(["2026-03-02T12:00:02Z"]),
                ColumnChangeOnCompletion::Kept,
            ),
        ] {
            assert_eq!(
                infer_column_change(name, &before, &after),
                expected,
                "{name}"
            );
        }
    }

    #[test]
    fn a_provider_id_changes_only_if_another_kind_of_id_replaces_it() {
        let change = |before: Value| {
            let [before, after] =
                [before, json!(["pi_3", "pi_4"])].map(|ids| timed_cell_values_from_json(&ids));
            infer_change_from_rows("external_id", Some("provider_ref"), &before, &after, 0)
        };
        assert_eq!(
            change(json!(["pi_1", "pi_2"])),
            ColumnChangeOnCompletion::Kept
        );
        assert_eq!(
            change(json!(["cs_1", "cs_2"])),
            ColumnChangeOnCompletion::Set {
                before: json!("cs_1")
            }
        );
    }

    #[test]
    fn json_changes_are_undone_key_by_key() {
        let finished = json!(r#"{"hash":"h1","status":"completed","result":{"code":201}}"#);
        let unfinished = json!(r#"{"hash":"h2","status":"pending"}"#);
        let change = infer_column_change("value", &json!([unfinished]), &json!([finished]));
        let before = change.value_before_completion(&finished, Instant::UNIX_EPOCH);
        assert_eq!(
            decode_if_json_document(&before),
            json!({"hash": "h1", "status": "pending"})
        );
    }
}
