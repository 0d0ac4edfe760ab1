//! Finds roles that are keys of a JSON column: an order's number, a card's last digits, and whole idempotency records.

use std::collections::{BTreeMap, BTreeSet};

use rehearsal::value::{Encoding, StoredTime, TimeForm, decode};
use serde_json::Value;

use super::catalogue::{Column, Kind, Table, literal};
use super::evidence::Certainty::{Sure, Unsure};
use super::lexicon::Sense as S;
use super::names::{senses, words};
use super::proposal::Relation;
use super::row::{self, Row};
use super::states::{MappedState, states};
use super::{Discovery, Inspector};
use mapping::Source;

/// The most tables that are searched for records in documents.
const MOST_STORES: usize = 5;

/// One key of a JSON column, at any depth.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct Place {
    column: String,
    path: Vec<String>,
}

/// The values at each place of some rows.
struct Documents<'t> {
    table: &'t Table,
    rows: usize,
    values: BTreeMap<Place, Vec<Value>>,
}

impl<'t> Documents<'t> {
    /// A text column counts only if all its values are JSON, because one that is not would fail every query.
    fn new(table: &'t Table, rows: &[Row]) -> Self {
        let mut values: BTreeMap<Place, Vec<Value>> = BTreeMap::new();
        for column in &table.columns {
            let stored = rows
                .iter()
                .filter_map(|row| row.get(&column.name))
                .filter(|value| !value.is_null());
            let documents: Option<Vec<Value>> = stored
                .map(|value| match decode(value) {
                    _ if column.kind() == Kind::Json => Some(value.clone()),
                    Some((Encoding::Json, document)) => Some(document),
                    Some(_) | None => None,
                })
                .collect();
            for document in documents.iter().flatten() {
                let paths = row::paths(document).into_iter();
                for path in paths.filter(|path| {
                    path.len() <= 3 && path.iter().all(|key| row::is_field_name(key))
                }) {
                    let value = path
                        .iter()
                        .try_fold(document, Value::get)
                        .filter(|value| !value.is_null());
                    let column = column.name.clone();
                    values
                        .entry(Place { column, path })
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

    /// The shallowest place whose last key and values pass a test.
    fn find(&self, test: impl Fn(&str, &[Value]) -> bool) -> Option<(&Place, &[Value])> {
        let all = self.values.iter().filter(|(place, values)| {
            !values.is_empty() && place.path.last().is_some_and(|key| test(key, values))
        });
        let (place, values) = all.min_by_key(|(place, _)| place.path.len())?;
        Some((place, values))
    }

    fn sql(&self, place: &Place) -> Option<String> {
        let column = self.table.column(&place.column)?;
        let cast = if column.kind() == Kind::Json {
            ""
        } else {
            "::jsonb"
        };
        let (last, parents) = place.path.split_last()?;
        let steps: Vec<String> = parents
            .iter()
            .map(|key| format!(" -> {}", literal(key)))
            .collect();
        Some(format!(
            "{}{cast}{} ->> {}",
            column.written,
            steps.concat(),
            literal(last)
        ))
    }

    /// The key that nearly every row has, and whose name says that it is an order's number.
    fn order_number(&self, names_order: impl Fn(&str) -> bool) -> Option<String> {
        let (place, _) = self.find(|key, values| {
            let texts: BTreeSet<String> = values.iter().filter_map(row::text).collect();
            names_order(key) && values.len() * 10 >= self.rows * 9 && texts.len() * 2 > values.len()
        })?;
        self.sql(place)
    }
}

/// Whether a name is like `order_id`, `orderNumber` or `order`.
fn is_order_number(name: &str) -> bool {
    let name = senses(name);
    name.contains(&Some(S::Order))
        && name.iter().all(|sense| {
            matches!(
                sense,
                Some(S::Order | S::Id | S::Code | S::Reference | S::Tenant)
            )
        })
}

fn is_last_digits(name: &str) -> bool {
    let name = words(name).concat();
    let is_of_another = ["ssn", "phone", "iban", "account", "tax"]
        .iter()
        .any(|word| name.contains(word));
    !is_of_another
        && ["last4", "lastfour", "lastdigits"]
            .iter()
            .any(|word| name.contains(word))
}

impl Inspector<'_> {
    /// Adds the card's last digits, and the order if only a JSON column names it.
    pub(super) async fn find_in_payment_documents(&self, found: &mut Discovery) {
        let Some((table, payments)) = found.payments() else {
            return;
        };
        let documents = Documents::new(table, &self.recent_rows(table).await);
        let order = documents.order_number(is_order_number).filter(|_| {
            payments
                .get("order_id")
                .is_none_or(|entry| entry.certainty == Unsure)
        });
        let column = table
            .columns
            .iter()
            .find(|column| is_last_digits(&column.name));
        let digits = column.map(last_digits).or_else(|| {
            let (place, _) = documents.find(|key, _| is_last_digits(key))?;
            documents.sql(place).map(Source::Sql)
        });
        if let Some(payments) = &mut found.proposal.payments {
            for (role, source) in [("order_id", order.map(Source::Sql)), ("card_last4", digits)] {
                if let Some(source) = source {
                    payments.set(role, source, Sure);
                }
            }
        }
    }

    /// Returns the SQL of an order's number, where that is only a key of a JSON column.
    pub(super) async fn find_order_number(&self, orders: &Table) -> Option<String> {
        let documents = Documents::new(orders, &self.recent_rows(orders).await);
        documents.order_number(|key| is_order_number(key) || key == "number")
    }

    /// Finds a library's store in which each record is one JSON document under its key.
    pub(super) async fn find_document_records(&self, found: &mut Discovery) {
        if found
            .proposal
            .separate_records()
            .is_some_and(|records| records.get("done").is_some())
        {
            return;
        }
        let stores = found.tables.iter().filter(|table| table.columns.len() <= 6);
        let stores = stores.filter_map(|table| {
            let key = table
                .primary_column()
                .filter(|key| senses(&key.name).contains(&Some(S::Key)))?;
            Some((table, key)).filter(|_| key.kind() == Kind::Text)
        });
        for (table, key) in stores.take(MOST_STORES).collect::<Vec<_>>() {
            let rows = self.recent_rows(table).await;
            let Some(mut records) = document_records(table, key, &rows) else {
                continue;
            };
            let keys: Vec<String> = rows
                .iter()
                .filter_map(|row| row::column_text(row, &key.name))
                .collect();
            let link = self.find_key_column(found, &keys).await;
            if let Some((_, prefix)) = link.as_ref().filter(|(_, prefix)| !prefix.is_empty()) {
                let rest = format!("substr({}, {})", key.written, prefix.chars().count() + 1);
                records.set("key", Source::Sql(rest), Sure);
                let has_prefix = format!("starts_with({}, {})", key.written, literal(prefix));
                records.set("only", Source::Where(has_prefix), Sure);
            }
            if let Some((payments, (column, _))) = found.proposal.payments.as_mut().zip(link) {
                let parts = [("key".to_owned(), vec![column])];
                payments.set("record", Source::Parts(parts.into()), Sure);
            }
            found.proposal.records = Some(records);
            return;
        }
    }

    /// Returns the payments' column that has these keys, and the prefix that the store puts before each.
    async fn find_key_column(
        &self,
        found: &Discovery,
        keys: &[String],
    ) -> Option<(String, String)> {
        let (table, _) = found.payments()?;
        let column = table
            .columns
            .iter()
            .find(|column| super::records::says_idempotency(column))?;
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

/// A number loses its leading zeros.
fn last_digits(column: &Column) -> Source {
    if column.kind() == Kind::Whole {
        Source::Sql(format!("lpad({}::text, 4, '0')", column.written))
    } else {
        Source::One(column.name.clone())
    }
}

/// The roles of a table whose documents have a status, a stored HTTP status code and a time of creation.
fn document_records(table: &Table, key: &Column, rows: &[Row]) -> Option<Relation> {
    let documents = Documents::new(table, rows);
    let has = |name: &str, any: &[S]| {
        senses(name)
            .iter()
            .flatten()
            .any(|sense| any.contains(sense))
    };
    let (status, words) = documents
        .find(|key, values| has(key, &[S::Status]) && values.iter().all(Value::is_string))?;
    let (code, _) = documents.find(|key, values| {
        let is_http = |value: &Value| {
            value
                .as_u64()
                .is_some_and(|code| (200..600).contains(&code))
        };
        has(key, &[S::Status, S::Code, S::ResponseCode]) && values.iter().all(is_http)
    })?;
    let (created, times) =
        documents.find(|key, values| has(key, &[S::Created]) && values.len() == rows.len())?;
    let created = documents.sql(created)?;
    let created = match times.first()? {
        Value::Number(number) if number.as_u64()? > 100_000_000_000 => {
            format!("to_timestamp(({created})::numeric / 1000)")
        }
        Value::Number(_) => format!("to_timestamp(({created})::numeric)"),
        text @ (Value::String(_)
        | Value::Null
        | Value::Bool(_)
        | Value::Array(_)
        | Value::Object(_)) => {
            let time = StoredTime::read(text, payments::time::Instant::UNIX_EPOCH)?;
            (time.form == TimeForm::Zoned).then(|| format!("({created})::timestamptz"))?
        }
    };
    let mut records = Relation::new(table, Sure);
    records.set("key", Source::One(key.name.clone()), Sure);
    records.set("status", Source::Sql(documents.sql(status)?), Sure);
    records.set(
        "response_code",
        Source::Sql(format!("({})::integer", documents.sql(code)?)),
        Sure,
    );
    records.set("created_at", Source::Sql(created), Sure);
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
            .find(is_named)
            .and_then(|(place, _)| documents.sql(place))
        {
            records.set(role, Source::Sql(sql), Sure);
        }
    }
    let words: BTreeSet<String> = words.iter().filter_map(row::text).collect();
    let words: Vec<String> = words.into_iter().collect();
    let mut by_state: BTreeMap<&str, Vec<String>> = BTreeMap::new();
    for (word, state) in words.iter().zip(states(&words)) {
        let role = match state {
            Some(MappedState::Succeeded) => "done",
            Some(MappedState::Failed | MappedState::Refunded) => "failed",
            Some(MappedState::Created | MappedState::Open | MappedState::Unknown) => "in_progress",
            None => "not_named",
        };
        by_state.entry(role).or_default().push(word.clone());
    }
    for (role, words) in by_state {
        records.set_words(role, words, Sure);
    }
    // A store that holds only finished records shows no word for the others.
    if let (None, Some(done)) = (records.get("in_progress"), records.get("done")) {
        let ended = [done.source.words(), records.words("failed")].concat();
        let ended: Vec<String> = ended.iter().map(|word| literal(word)).collect();
        let condition = format!("({}) NOT IN ({})", documents.sql(status)?, ended.join(", "));
        records.set("in_progress", Source::Where(condition), Sure);
    }
    records.fill(table, &[&super::roles::EXPIRY]);
    records.get("done").is_some().then_some(records)
}
