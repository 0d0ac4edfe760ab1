//! Finds roles that are keys of a JSON column: an order's number, a card's last digits, and whole idempotency records.

use std::collections::{BTreeMap, BTreeSet};

use rehearsal::value::{DocumentEncoding, StoredTime, StoredTimestampFormat, decode_json_document};
use serde_json::Value;

use super::basis::Basis::{Guess, Proven};
use super::catalogue::{CatalogueColumn, ColumnTypeKind, Table, quote_sql_literal};
use super::lexicon::WordMeaning as S;
use super::names::{name_meanings, split_name_into_words};
use super::proposal::ProposedTableMapping;
use super::row::{self, Row};
use super::states::{MappedPaymentState, classify_status_values};
use super::{DatabaseInspector, DiscoveredDatabase};
use mapping::ColumnRoleSource;

/// The maximum number of tables that are searched for idempotency records stored as JSON documents.
const MAX_JSON_TABLES_SEARCHED: usize = 5;

/// One key of a JSON column, at any depth.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct JsonKeyLocation {
    column: String,
    path: Vec<String>,
}

/// The values that a sample of rows has at each key of the table's JSON columns.
struct SampledJsonValues<'t> {
    table: &'t Table,
    rows: usize,
    values: BTreeMap<JsonKeyLocation, Vec<Value>>,
}

impl<'t> SampledJsonValues<'t> {
    /// Collects the values at each JSON key of the rows. A text column counts only if all its values are JSON, because
    /// one that is not would fail every query.
    fn new(table: &'t Table, rows: &[Row]) -> Self {
        let mut values: BTreeMap<JsonKeyLocation, Vec<Value>> = BTreeMap::new();
        for column in &table.columns {
            let stored = rows
                .iter()
                .filter_map(|row| row.get(&column.name))
                .filter(|value| !value.is_null());
            let documents: Option<Vec<Value>> = stored
                .map(|value| match decode_json_document(value) {
                    _ if column.kind() == ColumnTypeKind::Json => Some(value.clone()),
                    Some((DocumentEncoding::Json, document)) => Some(document),
                    Some(_) | None => None,
                })
                .collect();
            for document in documents.iter().flatten() {
                let paths = row::json_leaf_paths(document).into_iter();
                for path in paths.filter(|path| {
                    path.len() <= 3 && path.iter().all(|key| row::is_field_name(key))
                }) {
                    let value = path
                        .iter()
                        .try_fold(document, Value::get)
                        .filter(|value| !value.is_null());
                    let column = column.name.clone();
                    values
                        .entry(JsonKeyLocation { column, path })
                        .or_default()
                        .extend(value.cloned());
                }
            }
        }
        Self {
            table,
            rows: rows.len(),
            values,
        }
    }

    /// Returns the location and the sampled values of the least deeply nested JSON key for which `test` accepts the
    /// key's name and values.
    fn find_shallowest_key(
        &self,
        test: impl Fn(&str, &[Value]) -> bool,
    ) -> Option<(&JsonKeyLocation, &[Value])> {
        let all = self.values.iter().filter(|(place, values)| {
            !values.is_empty() && place.path.last().is_some_and(|key| test(key, values))
        });
        let (place, values) = all.min_by_key(|(place, _)| place.path.len())?;
        Some((place, values))
    }

    fn key_text_sql(&self, place: &JsonKeyLocation) -> Option<String> {
        let column = self.table.column(&place.column)?;
        let cast = if column.kind() == ColumnTypeKind::Json {
            ""
        } else {
            "::jsonb"
        };
        let (last, parents) = place.path.split_last()?;
        let steps: Vec<String> = parents
            .iter()
            .map(|key| format!(" -> {}", quote_sql_literal(key)))
            .collect();
        Some(format!(
            "{}{cast}{} ->> {}",
            column.written,
            steps.concat(),
            quote_sql_literal(last)
        ))
    }

    /// Returns the SQL expression that reads the order number from a JSON column. It uses a JSON key that nearly every
    /// row has and whose name suggests an order number.
    fn order_number_sql(&self, names_order: impl Fn(&str) -> bool) -> Option<String> {
        let (place, _) = self.find_shallowest_key(|key, values| {
            let texts: BTreeSet<String> = values.iter().filter_map(row::scalar_text).collect();
            names_order(key) && values.len() * 10 >= self.rows * 9 && texts.len() * 2 > values.len()
        })?;
        self.key_text_sql(place)
    }
}

/// Whether a name is like `order_id`, `orderNumber` or `order`.
fn is_order_number_name(name: &str) -> bool {
    let name = name_meanings(name);
    name.contains(&Some(S::Order))
        && name.iter().all(|sense| {
            matches!(
                sense,
                Some(S::Order | S::Id | S::Code | S::Reference | S::Tenant)
            )
        })
}

fn is_card_last4_name(name: &str) -> bool {
    let name = split_name_into_words(name).concat();
    let is_of_another = ["ssn", "phone", "iban", "account", "tax"]
        .iter()
        .any(|word| name.contains(word));
    !is_of_another
        && ["last4", "lastfour", "lastdigits"]
            .iter()
            .any(|word| name.contains(word))
}

impl DatabaseInspector<'_> {
    /// Maps the card's last four digits, and the order id if only a JSON column of the payment holds it.
    pub(super) async fn map_card_last4_and_json_order_id(&self, found: &mut DiscoveredDatabase) {
        let Some((table, payments)) = found.mapped_payments_table() else {
            return;
        };
        let documents = SampledJsonValues::new(table, &self.recent_rows(table).await);
        let order = documents
            .order_number_sql(is_order_number_name)
            .filter(|_| {
                payments
                    .field_mapping_for_role("order_id")
                    .is_none_or(|entry| entry.basis == Guess)
            });
        let column = table
            .columns
            .iter()
            .find(|column| is_card_last4_name(&column.name));
        let digits = column.map(card_last4_source).or_else(|| {
            let (place, _) = documents.find_shallowest_key(|key, _| is_card_last4_name(key))?;
            documents.key_text_sql(place).map(ColumnRoleSource::Sql)
        });
        if let Some(payments) = &mut found.proposal.payments {
            for (role, source) in [
                ("order_id", order.map(ColumnRoleSource::Sql)),
                ("card_last4", digits),
            ] {
                if let Some(source) = source {
                    payments.set_field_mapping(role, source, Proven);
                }
            }
        }
    }

    /// Returns the SQL expression that reads the order number, if the orders table stores that number only under a key
    /// of a JSON column.
    pub(super) async fn find_order_number_in_json(&self, orders: &Table) -> Option<String> {
        let documents = SampledJsonValues::new(orders, &self.recent_rows(orders).await);
        documents.order_number_sql(|key| is_order_number_name(key) || key == "number")
    }

    /// Finds a library's table in which each idempotency record is one JSON document under its key.
    pub(super) async fn find_json_idempotency_store(&self, found: &mut DiscoveredDatabase) {
        if found
            .proposal
            .idempotency_table_if_separate()
            .is_some_and(|records| {
                // A document that is there from the first write says nothing by its presence.
                let has = |role| records.field_mapping_for_role(role).is_some();
                has("done") && (has("status") || has("response_code"))
            })
        {
            return;
        }
        let stores = found.tables.iter().filter(|table| table.columns.len() <= 6);
        let stores = stores.filter_map(|table| {
            let key = table
                .primary_key_column()
                .filter(|key| name_meanings(&key.name).contains(&Some(S::Key)))?;
            Some((table, key)).filter(|_| key.kind() == ColumnTypeKind::Text)
        });
        for (table, key) in stores.take(MAX_JSON_TABLES_SEARCHED).collect::<Vec<_>>() {
            let rows = self.recent_rows(table).await;
            let Some(mut records) = map_json_idempotency_table(table, key, &rows) else {
                continue;
            };
            let keys: Vec<String> = rows
                .iter()
                .filter_map(|row| row::column_text(row, &key.name))
                .collect();
            let link = self.find_idempotency_key_column(found, &keys).await;
            // A namespace is cut off. A prefix with a route differs between endpoints, and the link builds it instead.
            let is_namespace = |prefix: &str| !prefix.is_empty() && !prefix.contains('/');
            if let Some((_, prefix)) = link.as_ref().filter(|(_, prefix)| is_namespace(prefix)) {
                let rest = format!("substr({}, {})", key.written, prefix.chars().count() + 1);
                records.set_field_mapping("key", ColumnRoleSource::Sql(rest), Proven);
                let has_prefix = format!(
                    "starts_with({}, {})",
                    key.written,
                    quote_sql_literal(prefix)
                );
                records.set_field_mapping("only", ColumnRoleSource::Where(has_prefix), Proven);
            }
            if let Some((payments, (column, _))) = found.proposal.payments.as_mut().zip(link) {
                let parts = [("key".to_owned(), vec![column])];
                payments.set_field_mapping("record", ColumnRoleSource::Parts(parts.into()), Proven);
            }
            found.proposal.records = Some(records);
            return;
        }
    }

    /// Returns the payments' column that holds these idempotency keys, and the prefix that the idempotency store puts
    /// before each.
    async fn find_idempotency_key_column(
        &self,
        found: &DiscoveredDatabase,
        keys: &[String],
    ) -> Option<(String, String)> {
        let (table, _) = found.mapped_payments_table()?;
        let column = table
            .columns
            .iter()
            .find(|column| super::records::mentions_idempotency(column))?;
        let rows = self.recent_rows(table).await;
        let mut prefixes: BTreeMap<&str, usize> = BTreeMap::new();
        for own in rows
            .iter()
            .filter_map(|row| row::column_text(row, &column.name))
        {
            for prefix in keys.iter().filter_map(|key| key.strip_suffix(&own)) {
                *prefixes.entry(prefix).or_default() += 1;
            }
        }
        let (prefix, count) = prefixes.into_iter().max_by_key(|(_, count)| *count)?;
        (count * 2 > keys.len().min(rows.len())).then(|| (column.name.clone(), prefix.to_owned()))
    }
}

/// Returns the source of a card's last four digits. An integer column is padded, because a number loses its leading
/// zeros.
fn card_last4_source(column: &CatalogueColumn) -> ColumnRoleSource {
    if column.kind() == ColumnTypeKind::Whole {
        ColumnRoleSource::Sql(format!("lpad({}::text, 4, '0')", column.written))
    } else {
        ColumnRoleSource::One(column.name.clone())
    }
}

/// Maps a table of idempotency records whose JSON documents have a status and a stored HTTP status code.
fn map_json_idempotency_table(
    table: &Table,
    key: &CatalogueColumn,
    rows: &[Row],
) -> Option<ProposedTableMapping> {
    let documents = SampledJsonValues::new(table, rows);
    let has = |name: &str, any: &[S]| {
        name_meanings(name)
            .iter()
            .flatten()
            .any(|sense| any.contains(sense))
    };
    let (status, words) = documents.find_shallowest_key(|key, values| {
        has(key, &[S::Status]) && values.iter().all(Value::is_string)
    })?;
    let (code, _) = documents.find_shallowest_key(|key, values| {
        let is_http = |value: &Value| {
            value
                .as_u64()
                .is_some_and(|code| (200..600).contains(&code))
        };
        has(key, &[S::Status, S::Code, S::ResponseCode]) && values.iter().all(is_http)
    })?;
    let mut records = ProposedTableMapping::new(table, Proven);
    records.set_field_mapping("key", ColumnRoleSource::One(key.name.clone()), Proven);
    records.set_field_mapping(
        "status",
        ColumnRoleSource::Sql(documents.key_text_sql(status)?),
        Proven,
    );
    records.set_field_mapping(
        "response_code",
        ColumnRoleSource::Sql(format!("({})::integer", documents.key_text_sql(code)?)),
        Proven,
    );
    match creation_time_sql(&documents) {
        Some(created) => {
            records.set_field_mapping("created_at", ColumnRoleSource::Sql(created), Proven);
        }
        None => records.guess_unmapped_fields(table, &[&super::roles::CREATED_AT_COLUMN_RULES]),
    }
    for (role, senses) in [
        ("response_body", &[S::Body, S::Response][..]),
        ("fingerprint", &[S::Hash, S::Fingerprint]),
    ] {
        let is_named = |key: &str, _: &[Value]| {
            has(key, senses)
                && !has(key, &[S::Type])
                && (role == "fingerprint" || !has(key, &[S::Hash]))
        };
        if let Some(sql) = documents
            .find_shallowest_key(is_named)
            .and_then(|(place, _)| documents.key_text_sql(place))
        {
            records.set_field_mapping(role, ColumnRoleSource::Sql(sql), Proven);
        }
    }
    let words: BTreeSet<String> = words.iter().filter_map(row::scalar_text).collect();
    let words: Vec<String> = words.into_iter().collect();
    let mut by_state: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (word, state) in words.iter().zip(classify_status_values(&words)) {
        let role = match state {
            Some(MappedPaymentState::Succeeded) => "done",
            Some(MappedPaymentState::Failed | MappedPaymentState::Refunded) => "failed",
            Some(
                MappedPaymentState::Created
                | MappedPaymentState::Open
                | MappedPaymentState::Unknown,
            ) => "in_progress",
            None => "not_named",
        };
        by_state.entry(role).or_default().push(word.clone());
    }
    for (role, words) in by_state {
        records.set_status_values(role, words, Proven);
    }
    // A store that holds only finished records shows no word for the others.
    if let (None, Some(done)) = (
        records.field_mapping_for_role("in_progress"),
        records.field_mapping_for_role("done"),
    ) {
        let ended = [
            done.source.column_names_or_status_values(),
            records.mapped_values("failed"),
        ]
        .concat();
        let ended: Vec<String> = ended.iter().map(|word| quote_sql_literal(word)).collect();
        let condition = format!(
            "({}) NOT IN ({})",
            documents.key_text_sql(status)?,
            ended.join(", ")
        );
        records.set_field_mapping("in_progress", ColumnRoleSource::Where(condition), Proven);
    }
    records.guess_unmapped_fields(table, &[&super::roles::EXPIRES_AT_COLUMN_RULES]);
    records
        .field_mapping_for_role("done")
        .is_some()
        .then_some(records)
}

/// Returns the SQL of a creation time that every document has.
fn creation_time_sql(documents: &SampledJsonValues<'_>) -> Option<String> {
    let (created, times) = documents.find_shallowest_key(|key, values| {
        name_meanings(key).contains(&Some(S::Created)) && values.len() == documents.rows
    })?;
    let created = documents.key_text_sql(created)?;
    Some(match times.first()? {
        Value::Number(number) if number.as_u64()? > 100_000_000_000 => {
            format!("to_timestamp(({created})::numeric / 1000)")
        }
        Value::Number(_) => format!("to_timestamp(({created})::numeric)"),
        text @ (Value::String(_)
        | Value::Null
        | Value::Bool(_)
        | Value::Array(_)
        | Value::Object(_)) => {
            let time =
                StoredTime::parse_from_json_value(text, payments::time::Instant::UNIX_EPOCH)?;
            (time.form == StoredTimestampFormat::Zoned)
                .then(|| format!("({created})::timestamptz"))?
        }
    })
}
