//! Finds a library's table in which each idempotency record is one JSON document under its key.

use std::collections::BTreeMap;

use mapping::ColumnRoleSource;
use rehearsal::value::{StoredTime, StoredTimestampFormat};
use serde_json::Value;

use super::Records;
use super::named::mentions_idempotency;
use crate::infer::basis::Basis::Proven;
use crate::infer::basis::Claim;
use crate::infer::names::lexicon::WordMeaning as S;
use crate::infer::names::{means_any, roles};
use crate::infer::payments::Payments;
use crate::infer::proposal::ProposedTableMapping;
use crate::infer::states::{MappedPaymentState, classify_status_values};
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind, Table, quote_sql_literal};
use crate::sample::place::Place;
use crate::sample::row::{self, Row};
use crate::sample::{Sample, Sampled};

const MAX_SEARCHED_TABLES: usize = 5;

/// Such a store has at most this many columns.
const MAX_COLUMNS: usize = 6;

pub(super) fn find_store(sample: &Sample, payments: Option<&Payments>) -> Sampled<Option<Records>> {
    let stores = sample.tables.iter().filter_map(|table| {
        let key = table.primary_key_column()?;
        let is_store = table.columns.len() <= MAX_COLUMNS
            && key.kind() == ColumnTypeKind::Text
            && means_any(&key.name, &[S::Key]);
        is_store.then_some((table, key))
    });
    for (table, key) in stores.take(MAX_SEARCHED_TABLES) {
        let rows = sample.newest_rows(table)?;
        let Some(mut mapping) = map_documents(table, key, rows) else {
            continue;
        };
        // A namespace is cut off. A prefix with a route differs between endpoints, and the link builds it instead.
        let prefix = payments.and_then(|payments| prefix_of_keys(payments, rows, key));
        if let Some(prefix) = prefix.filter(|prefix| !prefix.is_empty() && !prefix.contains('/')) {
            let rest = format!("substr({}, {})", key.written, prefix.chars().count() + 1);
            let has_prefix = format!(
                "starts_with({}, {})",
                key.written,
                quote_sql_literal(&prefix)
            );
            mapping.accept(Claim::proven("key", ColumnRoleSource::Sql(rest)));
            mapping.accept(Claim::proven("only", ColumnRoleSource::Where(has_prefix)));
        }
        return Ok(Some(Records {
            table: table.clone(),
            mapping,
        }));
    }
    Ok(None)
}

/// Returns what the store puts before each of the keys that the payments have.
fn prefix_of_keys(payments: &Payments, rows: &[Row], key: &CatalogueColumn) -> Option<String> {
    let column = payments
        .table
        .columns
        .iter()
        .find(|column| mentions_idempotency(column))?;
    let keys = row::distinct_texts(rows, &key.name);
    let mut prefixes: BTreeMap<&str, usize> = BTreeMap::new();
    for own in row::texts(&payments.rows, &column.name).flatten() {
        for prefix in keys.iter().filter_map(|key| key.strip_suffix(&own)) {
            *prefixes.entry(prefix).or_default() += 1;
        }
    }
    let (prefix, count) = prefixes.into_iter().max_by_key(|(_, count)| *count)?;
    (count * 2 > keys.len().min(payments.rows.len())).then(|| prefix.to_owned())
}

/// Maps a table whose documents have a status and a stored HTTP status code.
fn map_documents(
    table: &Table,
    key: &CatalogueColumn,
    rows: &[Row],
) -> Option<ProposedTableMapping> {
    let mut keys = Place::all(table, rows);
    keys.retain(|place| !place.is_column() && place.is_always_readable);
    let find = |meanings: &[S], fits: &dyn Fn(&Place) -> bool| {
        keys.iter()
            .find(|place| means_any(place.name(), meanings) && fits(place))
    };
    // A status that an unfinished record lacks is part of the stored reply.
    let status = find(&[S::Status], &|place| {
        place.values.len() == rows.len() && place.values.values().all(Value::is_string)
    })?;
    let is_http = |value: &Value| {
        value
            .as_u64()
            .is_some_and(|code| (200..600).contains(&code))
    };
    let code = find(&[S::Status, S::Code, S::ResponseCode], &|place| {
        place.values.values().all(is_http)
    })?;

    let mut records = ProposedTableMapping::new(table, Proven);
    records.accept(Claim::proven(
        "key",
        ColumnRoleSource::One(key.name.clone()),
    ));
    records.accept(Claim::proven("status", status.source()));
    let code = ColumnRoleSource::Sql(format!("({})::integer", code.sql()));
    records.accept(Claim::proven("response_code", code));
    let created = find(&[S::Created], &|place| place.values.len() == rows.len()).and_then(time_sql);
    let body = find(&[S::Body, S::Response], &|place| {
        !means_any(place.name(), &[S::Type, S::Hash])
    });
    let fingerprint = find(&[S::Hash, S::Fingerprint], &|place| {
        !means_any(place.name(), &[S::Type])
    });
    for (role, sql) in [
        ("created_at", created),
        ("response_body", body.map(Place::sql)),
        ("fingerprint", fingerprint.map(Place::sql)),
    ] {
        if let Some(sql) = sql {
            records.accept(Claim::proven(role, ColumnRoleSource::Sql(sql)));
        }
    }
    records.guess_unmapped_fields(
        table,
        &[
            &roles::CREATED_AT_COLUMN_RULES,
            &roles::EXPIRES_AT_COLUMN_RULES,
        ],
    );
    map_states(&mut records, status);
    records.has("done").then_some(records)
}

fn map_states(records: &mut ProposedTableMapping, status: &Place) {
    let words: Vec<String> = status.distinct_texts().into_iter().collect();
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
    if !records.has("in_progress") {
        let ended = [
            records.mapped_values("done"),
            records.mapped_values("failed"),
        ]
        .concat();
        let ended: Vec<String> = ended.iter().map(|word| quote_sql_literal(word)).collect();
        let condition = format!(
            "coalesce({}, '') NOT IN ({})",
            status.sql(),
            ended.join(", ")
        );
        records.set_field_mapping("in_progress", ColumnRoleSource::Where(condition), Proven);
    }
}

fn time_sql(place: &Place) -> Option<String> {
    let (sql, first) = (place.sql(), place.values.values().next()?);
    if first.is_number() {
        let divisor = if first.as_u64()? > 100_000_000_000 {
            " / 1000"
        } else {
            ""
        };
        return Some(format!("to_timestamp(({sql})::numeric{divisor})"));
    }
    let time = StoredTime::parse_from_json_value(first, payments::time::Instant::UNIX_EPOCH)?;
    (time.form == StoredTimestampFormat::Zoned).then(|| format!("({sql})::timestamptz"))
}
