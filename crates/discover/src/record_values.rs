//! Finds idempotency records by their values: the table, the column that links a payment to it, and its times.

use std::collections::BTreeSet;

use rehearsal::changes::is_expiry_or_deadline_column_name;
use rehearsal::value::{StoredTime, StoredTimestampFormat, decode_if_json_document};
use serde_json::Value;

use super::basis::Basis::{Guess, Proven};
use super::catalogue::{CatalogueColumn, ColumnTypeKind, Table};
use super::proposal::{IDEMPOTENCY_KEY_SQL_FIELD, ProposedTableMapping};
use super::row::{self, Row};
use super::{DatabaseInspector, DiscoveredDatabase, field, link, records};
use mapping::ColumnRoleSource;

/// The maximum number of tables whose rows are tested.
const MAX_SEARCHED_TABLES: usize = 12;

/// A table of idempotency records has at most this many columns.
const MAX_COLUMNS: usize = 20;

/// A shorter value may be part of a key by chance.
const MIN_KEY_LENGTH: usize = 8;

/// How long a record is assumed to be kept if no payment shows that, in seconds.
const USUAL_RETENTION: i64 = 86_400;

/// The columns of a table of stored responses.
pub(super) struct ResponseColumns<'t> {
    pub key: &'t CatalogueColumn,
    pub code: &'t CatalogueColumn,
    pub body: &'t CatalogueColumn,
}

impl DatabaseInspector<'_> {
    /// Looks for a table with a unique key, an HTTP status and a stored response, if no name has shown one.
    pub(super) async fn find_records_by_values(&self, found: &mut DiscoveredDatabase) {
        let payments = found.proposal.payments.as_ref();
        let known = found.proposal.idempotency_table_if_separate();
        if known
            .is_some_and(|known| known.basis != Guess && known.column("response_code").is_some())
        {
            return;
        }
        let candidates = found.tables.iter().filter(|table| {
            let is_optional = |kind| {
                table
                    .columns
                    .iter()
                    .any(|one| one.kind() == kind && !one.required)
            };
            payments.is_none_or(|payments| payments.from != table.written)
                && known.is_none_or(|known| known.basis == Guess || known.from == table.written)
                && table.columns.len() <= MAX_COLUMNS
                && unique_key(table).is_some()
                && is_optional(ColumnTypeKind::Whole)
                && records::may_hold_records(table)
        });
        for table in candidates.take(MAX_SEARCHED_TABLES).collect::<Vec<_>>() {
            if let Some(columns) = response_columns(table, &self.recent_rows(table).await) {
                found.proposal.records = Some(records::map_stored_responses(table, &columns));
                if let Some(from) = found.proposal.records.as_ref().map(|one| one.from.clone()) {
                    self.remap_record_statuses(found, &from).await;
                }
                if let Some((mut records, mut payments)) =
                    found.proposal.idempotency_and_payment_tables(&found.tables)
                {
                    link::map_key_link_from_catalogue(&mut records, &mut payments);
                }
                return;
            }
        }
    }

    async fn remap_record_statuses(&self, found: &mut DiscoveredDatabase, from: &str) {
        let table = found.tables.iter_mut().find(|table| table.written == from);
        if let Some((table, relation)) = table.zip(found.proposal.records.as_mut()) {
            self.sample_status_values(table, relation).await;
            records::map_record_states(relation, table);
        }
    }

    /// Links payments to records by the column whose values are the records' keys, or are part of them.
    pub(super) async fn find_key_column_by_values(&self, found: &mut DiscoveredDatabase) {
        let Some(((table, payments), (record_table, records))) = found
            .mapped_payments_table()
            .zip(found.separate_idempotency_table())
        else {
            return;
        };
        let link = payments.field_mapping_for_role("record");
        let Some(key) = records
            .column("key")
            .filter(|_| link.is_none_or(|link| link.basis == Guess))
        else {
            return;
        };
        let (stored, rows) = (
            self.recent_rows(record_table).await,
            self.recent_rows(table).await,
        );
        let texts = |rows: &[Row], column: &str| -> BTreeSet<String> {
            let all = rows.iter().filter_map(|row| row::column_text(row, column));
            all.filter(|text| text.len() >= MIN_KEY_LENGTH).collect()
        };
        let keys = texts(&stored, key);
        let hits = |column: &CatalogueColumn| {
            let own = texts(&rows, &column.name);
            let is_in_key = |value: &&String| keys.iter().any(|key| key.contains(value.as_str()));
            let count = own.iter().filter(is_in_key).count();
            (count >= 2 && count * 2 > keys.len().min(rows.len())).then_some(count)
        };
        let candidates = table.columns.iter().filter(|column| {
            matches!(column.kind(), ColumnTypeKind::Text | ColumnTypeKind::Uuid)
                && !table.holds_provider_ids(column)
        });
        let best = candidates
            .filter_map(|column| Some((hits(column)?, column)))
            .max_by_key(|(count, _)| *count);
        let scope = records.mapped_values("scope");
        let Some((_, column)) =
            best.filter(|_| scope.iter().all(|name| table.column(name).is_some()))
        else {
            return;
        };
        let mut parts = vec![("key".to_owned(), vec![column.name.clone()])];
        parts.extend((!scope.is_empty()).then(|| ("scope".to_owned(), scope.to_vec())));
        let name = column.name.clone();
        if let Some(payments) = &mut found.proposal.payments {
            let role = payments.field_mapped_to_column(&name);
            if let Some(guess) = role.and_then(|role| payments.field_mapping_for_role(role))
                && guess.basis == Guess
            {
                payments.unmap_column(&name);
            }
            payments.set_field_mapping(
                "record",
                ColumnRoleSource::Parts(parts.into_iter().collect()),
                Proven,
            );
        }
    }

    /// Maps an expiry that is stored as a number, and the creation time of records that have only an expiry.
    pub(super) async fn find_record_times(&self, found: &mut DiscoveredDatabase) {
        let Some((table, records)) = found.separate_idempotency_table() else {
            return;
        };
        let has = |role| records.field_mapping_for_role(role).is_some();
        let mut learned = Vec::new();
        let mut expiry = records.mapped_field_sql(table, "expires_at");
        if expiry.is_none() {
            expiry = self.find_numeric_expiry(table, records).await;
            learned.extend(
                expiry
                    .clone()
                    .map(|sql| ("expires_at", ColumnRoleSource::Sql(sql), Proven)),
            );
        }
        if !has("created_at") {
            if let Some((source, basis)) = field::fallback_creation_time(table) {
                learned.push(("created_at", source, basis));
            } else if let Some(expiry) = expiry {
                let measured = self.measure_retention(found, &expiry).await;
                let sql = format!(
                    "{expiry} - interval '{} minutes'",
                    measured.unwrap_or(USUAL_RETENTION) / 60
                );
                learned.push((
                    "created_at",
                    ColumnRoleSource::Sql(sql),
                    measured.map_or(Guess, |_| Proven),
                ));
            }
        }
        if let Some(records) = &mut found.proposal.records {
            for (role, source, basis) in learned {
                records.set_field_mapping(role, source, basis);
            }
        }
    }

    async fn find_numeric_expiry(
        &self,
        table: &Table,
        records: &ProposedTableMapping,
    ) -> Option<String> {
        let column = table.columns.iter().find(|column| {
            column.kind() == ColumnTypeKind::Whole
                && is_expiry_or_deadline_column_name(&column.name)
                && records.field_mapped_to_column(&column.name).is_none()
        })?;
        let values = [
            column.written.clone(),
            "extract(epoch FROM now())::bigint".to_owned(),
        ];
        let rows = self
            .evaluate_sql_on_newest_rows(table, &values, "true", 1)
            .await;
        let number = |position| rows.first()?.get(position)?.parse::<i64>().ok();
        let now = chrono::DateTime::from_timestamp(number(1)?, 0)?;
        let divisor = match StoredTime::parse_from_json_value(&number(0)?.into(), now)?.form {
            StoredTimestampFormat::EpochMillis => " / 1000.0",
            StoredTimestampFormat::EpochSeconds
            | StoredTimestampFormat::Zoned
            | StoredTimestampFormat::Local => "",
        };
        Some(format!("to_timestamp({}{divisor})", column.written))
    }

    /// Returns the seconds from a payment's creation to its record's expiry, if they are the same for all.
    async fn measure_retention(&self, found: &DiscoveredDatabase, expiry: &str) -> Option<i64> {
        let (table, payments) = found.mapped_payments_table()?;
        let (record_table, records) = found.separate_idempotency_table()?;
        let own = table.column(
            payments
                .field_mapping_for_role("record")?
                .composite_field_part("key")?
                .first()?,
        )?;
        let own = payments
            .mapped_field_sql(table, IDEMPOTENCY_KEY_SQL_FIELD)
            .unwrap_or_else(|| own.text_sql());
        let seconds = format!(
            "SELECT round(extract(epoch FROM (SELECT max({expiry}) FROM {} r WHERE r.{}::text = own.key) - own.at) / 60) * 60 \
             FROM (SELECT {own} AS key, {} AS at) own",
            record_table.written,
            records.quoted_column(record_table, "key")?,
            payments.mapped_field_sql(table, "created_at")?,
        );
        let rows = self
            .evaluate_sql_on_newest_rows(table, &[seconds], "true", 50)
            .await;
        let all: BTreeSet<i64> = rows
            .iter()
            .filter_map(|row| row.get(0)?.parse().ok())
            .collect();
        all.first()
            .copied()
            .filter(|least| all.last().is_some_and(|most| most - least <= 60))
    }
}

fn unique_key(table: &Table) -> Option<&CatalogueColumn> {
    let unique = table.indexes.iter().filter(|index| index.unique);
    let columns = unique.filter_map(|index| table.column(index.columns.last()?.as_deref()?));
    columns
        .filter(|column| matches!(column.kind(), ColumnTypeKind::Text | ColumnTypeKind::Uuid))
        .filter(|column| column.default.is_none() && !table.is_foreign_key_column(column))
        .min_by_key(|column| column.name == "id")
}

fn response_columns<'t>(table: &'t Table, rows: &[Row]) -> Option<ResponseColumns<'t>> {
    let optional = || table.columns.iter().filter(|column| !column.required);
    let code = optional().find(|column| {
        let codes = || {
            rows.iter()
                .filter_map(|row| row.get(&column.name))
                .filter(|one| !one.is_null())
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
                .is_some_and(|one| decode_if_json_document(one).is_object())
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
