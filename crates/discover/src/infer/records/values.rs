//! Finds idempotency records by their values: the table of stored responses, and its times.
//!
//! The time of a lock is never taken for a record's creation, because a resume has to clear that column. A record without
//! a creation time gets that of its payment, as a guess.

use std::collections::{BTreeMap, BTreeSet};

use mapping::ColumnRoleSource;
use payments::time::Instant;
use rehearsal::changes::is_expiry_or_deadline_column_name;
use rehearsal::value::{StoredTime, StoredTimestampFormat, decode_if_json_document};
use serde_json::Value;

use super::{key_link, named};
use crate::infer::basis::Basis::{Guess, Proven};
use crate::infer::basis::Claim;
use crate::infer::field;
use crate::infer::payments::Payments;
use crate::infer::proposal::{IDEMPOTENCY_KEY_SQL_FIELD, ProposedTableMapping};
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind, Table};
use crate::sample::row::{self, Row};
use crate::sample::{Sample, Sampled};

/// The maximum number of tables whose rows are tested.
const MAX_SEARCHED_TABLES: usize = 12;

/// A table of idempotency records has at most this many columns.
const MAX_COLUMNS: usize = 20;

/// How long a record is assumed to be kept if no payment shows that, in minutes.
const USUAL_RETENTION: i64 = 1_440;

/// The columns of a table of stored responses.
pub(crate) struct ResponseColumns<'t> {
    pub key: &'t CatalogueColumn,
    pub code: &'t CatalogueColumn,
    pub body: &'t CatalogueColumn,
}

/// Looks for a table with a unique key, an HTTP status and a stored response.
pub(super) fn find_stored_responses(
    sample: &Sample,
    is_candidate: impl Fn(&Table) -> bool,
) -> Sampled<Option<ProposedTableMapping>> {
    let candidates = sample.tables.iter().filter(|table| {
        let mut optional = table.columns.iter().filter(|column| !column.required);
        is_candidate(table)
            && table.columns.len() <= MAX_COLUMNS
            && unique_key(table).is_some()
            && optional.any(|column| column.kind() == ColumnTypeKind::Whole)
            && named::may_hold_records(table)
    });
    for table in candidates.take(MAX_SEARCHED_TABLES) {
        if let Some(columns) = response_columns(table, sample.glance(table)?) {
            return Ok(Some(named::map_stored_responses(table, &columns)));
        }
    }
    Ok(None)
}

/// Claims an expiry that is stored as a number, and the creation time of records that have only an expiry.
pub(super) fn time_claims(
    sample: &Sample,
    table: &Table,
    records: &ProposedTableMapping,
    payments: Option<(&Payments, &ProposedTableMapping)>,
) -> Sampled<Vec<Claim>> {
    let mut claims = Vec::new();
    let mut expiry = records.mapped_field_sql(table, "expires_at");
    if expiry.is_none() {
        expiry = numeric_expiry(table, records, sample.newest_rows(table)?, sample.now);
        claims.extend(
            expiry
                .clone()
                .map(|sql| Claim::proven("expires_at", ColumnRoleSource::Sql(sql))),
        );
    }
    if records.has("created_at") {
        return Ok(claims);
    }
    if let Some((source, basis)) = field::fallback_creation_time(table) {
        claims.push(Claim::new("created_at", source, basis));
    } else if let Some(expiry) = expiry {
        let measured = match payments {
            Some(payments) => measure_retention(sample, (table, records), payments, &expiry)?,
            None => None,
        };
        let sql = format!(
            "{expiry} - interval '{} minutes'",
            measured.unwrap_or(USUAL_RETENTION)
        );
        claims.push(Claim::new(
            "created_at",
            ColumnRoleSource::Sql(sql),
            measured.map_or(Guess, |_| Proven),
        ));
    } else if let Some(sql) = payments.and_then(|linked| time_of_payment(table, records, linked)) {
        claims.push(Claim::new("created_at", ColumnRoleSource::Sql(sql), Guess));
    }
    Ok(claims)
}

/// Returns the subquery for the creation time of the payment that a record `t` is linked with.
fn time_of_payment(
    table: &Table,
    records: &ProposedTableMapping,
    (payments, own): (&Payments, &ProposedTableMapping),
) -> Option<String> {
    let ColumnRoleSource::Parts(link) = &own.field_mapping_for_role("record")?.source else {
        return None;
    };
    if own.has(IDEMPOTENCY_KEY_SQL_FIELD) {
        return None;
    }
    let mut equations = Vec::new();
    for (role, columns) in link {
        let theirs = records.mapped_values(role);
        if theirs.len() != columns.len() {
            return None;
        }
        for (of_payment, of_record) in columns.iter().zip(theirs) {
            let of_payment = &payments.table.column(of_payment)?.written;
            equations.push(format!(
                "p.{of_payment} = t.{}",
                table.column(of_record)?.written
            ));
        }
    }
    Some(format!(
        "(SELECT min(p.{}) FROM {} p WHERE {})",
        own.quoted_column(&payments.table, "created_at")?,
        payments.table.written,
        equations.join(" AND ")
    ))
}

fn numeric_expiry(
    table: &Table,
    records: &ProposedTableMapping,
    rows: &[Row],
    now: Instant,
) -> Option<String> {
    let column = table.columns.iter().find(|column| {
        column.kind() == ColumnTypeKind::Whole
            && is_expiry_or_deadline_column_name(&column.name)
            && records.field_mapped_to_column(&column.name).is_none()
    })?;
    let divisor =
        match StoredTime::parse_from_json_value(rows.first()?.get(&column.name)?, now)?.form {
            StoredTimestampFormat::EpochMillis => " / 1000.0",
            StoredTimestampFormat::EpochSeconds
            | StoredTimestampFormat::Zoned
            | StoredTimestampFormat::Local => "",
        };
    Some(format!("to_timestamp({}{divisor})", column.written))
}

/// Returns the minutes from a payment's creation to its record's expiry, if they are the same for all.
fn measure_retention(
    sample: &Sample,
    (table, records): (&Table, &ProposedTableMapping),
    (payments, own): (&Payments, &ProposedTableMapping),
    expiry: &str,
) -> Sampled<Option<i64>> {
    let (Some(own_key), Some(created), Some(key)) = (
        key_link::key_sql(&payments.table, own),
        own.mapped_field_sql(&payments.table, "created_at"),
        records.mapped_field_sql(table, "key"),
    ) else {
        return Ok(None);
    };
    let seconds_by_key = |table, rows, key: &str, time: &str| -> Sampled<BTreeMap<String, i64>> {
        let seconds =
            sample.evaluate(table, rows, &format!("extract(epoch FROM {time})::bigint"))?;
        let pairs = sample.evaluate(table, rows, key)?.into_iter().zip(seconds);
        Ok(pairs
            .filter_map(|(key, seconds)| key.zip(seconds?.parse().ok()))
            .collect())
    };
    let ends = seconds_by_key(table, sample.newest_rows(table)?, &key, expiry)?;
    let starts = seconds_by_key(&payments.table, &payments.rows, &own_key, &created)?;
    let minutes = starts
        .iter()
        .filter_map(|(key, start)| Some((ends.get(key)? - start + 30).div_euclid(60)));
    let minutes: BTreeSet<i64> = minutes.collect();
    let range = minutes.first().zip(minutes.last());
    Ok(range
        .filter(|(least, most)| *most - *least <= 1)
        .map(|(least, _)| *least))
}

fn unique_key(table: &Table) -> Option<&CatalogueColumn> {
    let unique = table.indexes.iter().filter(|index| index.unique);
    let columns = unique.filter_map(|index| table.column(index.columns.last()?.as_deref()?));
    columns
        .filter(|column| matches!(column.kind(), ColumnTypeKind::Text | ColumnTypeKind::Uuid))
        .filter(|column| column.default.is_none() && !table.is_foreign_key_column(column))
        .min_by_key(|column| column.name == "id")
}

pub(crate) fn response_columns<'t>(table: &'t Table, rows: &[Row]) -> Option<ResponseColumns<'t>> {
    let optional = || table.columns.iter().filter(|column| !column.required);
    let code = optional().find(|column| {
        let codes = || {
            rows.iter()
                .filter_map(|row| row.get(&column.name))
                .filter(|code| !code.is_null())
        };
        let is_within = |value: &Value, range: std::ops::Range<u64>| {
            value.as_u64().is_some_and(|code| range.contains(&code))
        };
        codes().all(|code| is_within(code, 200..600))
            && codes().any(|code| is_within(code, 200..205))
    })?;
    // The response is the document that a row has once it has its status.
    let bodies = optional().filter(|column| {
        let has_document = |row: &Row| {
            row.get(&column.name)
                .is_some_and(|body| decode_if_json_document(body).is_object())
        };
        let agrees = |row: &&Row| has_document(row) != row::is_column_null(row, &code.name);
        rows.iter().filter(agrees).count() * 10 >= rows.len() * 9
    });
    let body = bodies.min_by_key(|column| {
        let name = column.name.to_lowercase();
        name.contains("header") || name.contains("request")
    })?;
    Some(ResponseColumns {
        key: unique_key(table)?,
        code,
        body,
    })
}
