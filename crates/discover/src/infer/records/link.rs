//! Finds the link between a record and its payment: a value that both have, and that pairs them one to one.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use chrono::TimeDelta;
use mapping::ColumnRoleSource;
use vocabulary as names;

use crate::infer::basis::Basis::{self, Guess, Proven};
use crate::infer::basis::Claim;
use crate::infer::payments::Payments;
use crate::infer::proposal::{IDEMPOTENCY_KEY_SQL_FIELD, ProposedTableMapping};
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind, Table, quote_sql_literal};
use crate::sample::place::Place;
use crate::sample::row::{self, Row};
use crate::sample::{Sample, Sampled};

/// The roles of a record by which a payment can name it, the best first. A crash loses the provider's id, and an order
/// may get a second record later.
const ROLES: [&str; 5] = ["key", "id", "payment_id", "provider_ref", "order_id"];

/// The number of a column's values that are looked for inside the keys, and their least length.
const SEARCHED_VALUES: usize = 20;
const MIN_LENGTH_INSIDE_KEY: usize = 8;

/// A record is made within this time of its payment.
const NEAR_THE_PAYMENT: TimeDelta = TimeDelta::minutes(1);

/// A table of records, its sampled rows and its mapping.
type Side<'a, Mapping> = (&'a Table, &'a [Row], Mapping);

#[derive(Debug, Clone)]
pub(crate) struct Link {
    role: &'static str,
    on_record: ColumnRoleSource,
    /// The payment's column, and its columns for the scope of a key.
    column: String,
    scope: Vec<String>,
    /// The SQL that builds the record's key from the column, if the two are not equal.
    built_key: Option<String>,
    pub basis: Basis,
    /// The positions of each sampled record and its payment.
    pairs: Vec<(usize, usize)>,
}

pub(super) fn find(
    sample: &Sample,
    side: Side<'_, &ProposedTableMapping>,
    payments: &Payments,
) -> Sampled<Option<Link>> {
    let (table, rows, records) = side;
    let has_rows = !rows.is_empty() && !payments.rows.is_empty();
    let mut places = Place::all(table, rows);
    // A cast of a text to JSON would fail every query as soon as one response is not JSON.
    places.retain(|place| place.is_column() || place.column.kind() == ColumnTypeKind::Json);
    if !has_rows {
        places = table.columns.iter().map(Place::empty).collect();
    }
    let mut links = Vec::new();
    for column in payments
        .table
        .columns
        .iter()
        .filter(|column| column.may_be_id())
    {
        let own: Vec<Option<String>> = row::texts(&payments.rows, &column.name).collect();
        for place in &places {
            let Some(role) = role_of(side, place, payments, column) else {
                continue;
            };
            let mut link = Link::new(role, place, column, pair(place, &own));
            if role == "key" && link.pairs.is_empty() && has_rows {
                link.build_key(sample, place, payments, column)?;
            }
            let is_declared = place.is_column()
                && (payments.table.referenced_column(column, table) == Some(place.name())
                    || table.referenced_column(&place.column, &payments.table)
                        == Some(&column.name));
            let basis = if has_rows {
                link.judge(rows, place, payments, is_declared)
            } else {
                link.judge_without_rows(place, is_declared)
            };
            let scope = if role == "key" {
                link.find_scope((table, rows, records), payments)
            } else {
                Some(Vec::new())
            };
            if let Some((basis, scope)) = basis.zip(scope) {
                links.push(Link {
                    scope,
                    basis,
                    ..link
                });
            }
        }
    }
    Ok(links.into_iter().min_by_key(|link| {
        let role = ROLES.iter().position(|role| *role == link.role);
        (Reverse(link.basis), role, Reverse(link.pairs.len()))
    }))
}

/// Returns the role by which a mapping could say that this place of a record equals this column of a payment.
fn role_of(
    (table, _, records): Side<'_, &ProposedTableMapping>,
    place: &Place,
    payments: &Payments,
    column: &CatalogueColumn,
) -> Option<&'static str> {
    if place.is_column() && records.column("key") == Some(place.name()) {
        return Some("key");
    }
    if place.is_column() && table.primary_key_column() == Some(&place.column) {
        return Some("id");
    }
    let roles = [
        ("id", "payment_id"),
        ("provider_ref", "provider_ref"),
        ("order_id", "order_id"),
    ];
    let mut roles = roles.into_iter();
    let (_, role) = roles.find(|(own, _)| payments.mapping.column(own) == Some(&column.name))?;
    Some(role)
}

/// Pairs each record with every payment that has its value.
fn pair(place: &Place, own: &[Option<String>]) -> Vec<(usize, usize)> {
    let mut by_value: BTreeMap<&str, Vec<usize>> = BTreeMap::new();
    for (payment, value) in own.iter().enumerate() {
        if let Some(value) = value {
            by_value.entry(value).or_default().push(payment);
        }
    }
    let mut pairs = Vec::new();
    for record in place.values.keys() {
        let payments = place
            .text(*record)
            .and_then(|value| by_value.get(value.as_str()));
        // Two payments are enough to show that a value is not unique.
        pairs.extend(
            payments
                .into_iter()
                .flatten()
                .take(2)
                .map(|payment| (*record, *payment)),
        );
    }
    pairs
}

impl Link {
    fn new(
        role: &'static str,
        place: &Place,
        column: &CatalogueColumn,
        pairs: Vec<(usize, usize)>,
    ) -> Self {
        Self {
            role,
            on_record: place.source(),
            column: column.name.clone(),
            scope: Vec::new(),
            built_key: None,
            basis: Guess,
            pairs,
        }
    }

    /// Libraries often store more than the client's key, such as `POST:/payments:KEY`, or only its hash.
    fn build_key(
        &mut self,
        sample: &Sample,
        keys: &Place,
        payments: &Payments,
        column: &CatalogueColumn,
    ) -> Sampled<()> {
        let (text, stored) = (column.text_sql(), keys.distinct_texts());
        let values = row::texts(&payments.rows, &column.name).flatten();
        let mut values = values
            .filter(|value| value.len() >= MIN_LENGTH_INSIDE_KEY)
            .take(SEARCHED_VALUES);
        let around = values.find_map(|value| stored.iter().find_map(|key| key.split_once(&value)));
        let mut forms = Vec::from_iter(around.map(|(before, after)| {
            let literal = |part: &str| (!part.is_empty()).then(|| quote_sql_literal(part));
            let parts = [literal(before), Some(text.clone()), literal(after)];
            parts.into_iter().flatten().collect::<Vec<_>>().join(" || ")
        }));
        if names::KEY.has(&column.name) {
            forms.push(format!("encode(sha256(convert_to({text}, 'UTF8')), 'hex')"));
            forms.push(format!("md5({text})"));
        }
        for sql in forms {
            let pairs = pair(
                keys,
                &sample.evaluate(&payments.table, &payments.rows, &sql)?,
            );
            // A prefix with the tenant in it fits only that tenant's payments.
            if pairs.len() * 10 >= stored.len().min(payments.rows.len()) * 8 {
                (self.pairs, self.built_key) = (pairs, Some(sql));
                break;
            }
        }
        Ok(())
    }

    /// Every serial column counts from 1, so equal numbers need a constraint, or a name and a second value that agrees.
    fn judge(
        &self,
        rows: &[Row],
        place: &Place,
        payments: &Payments,
        is_declared: bool,
    ) -> Option<Basis> {
        let records: BTreeSet<usize> = self.pairs.iter().map(|(record, _)| *record).collect();
        let paired: BTreeSet<usize> = self.pairs.iter().map(|(_, payment)| *payment).collect();
        // A key may have led to a second payment, which is what an incident looks like.
        let repeated = self.pairs.len() - records.len().min(paired.len());
        let allowed = if self.role == "order_id" {
            0
        } else {
            self.pairs.len() / 4
        };
        if self.pairs.is_empty() || repeated > allowed {
            return None;
        }
        let is_text = |value: &String| value.parse::<i64>().is_err();
        let has_second_value = |(record, payment): &(usize, usize)| {
            let roles = ["provider_ref", "order_id"]
                .into_iter()
                .filter(|role| *role != self.role);
            let own = roles.filter_map(|role| {
                row::column_text(payments.rows.get(*payment)?, payments.mapping.column(role)?)
            });
            let theirs = || rows.get(*record).into_iter().flat_map(Row::values);
            own.filter(is_text)
                .any(|value| theirs().any(|stored| row::json_contains_text(stored, &value)))
        };
        if is_declared
            || records
                .iter()
                .filter_map(|record| place.text(*record))
                .all(|value| is_text(&value))
        {
            return Some(Proven);
        }
        let is_named = match self.role {
            "payment_id" => {
                names::PAYMENT_ID.has(place.name())
                    || (place.path.len() == 1 && names::ID.has(place.name()))
            }
            "order_id" => names::ORDER_ID.has(place.name()),
            _ => false,
        };
        let basis = if self.pairs.iter().all(has_second_value) {
            Proven
        } else {
            Guess
        };
        (is_named && records.len() * 10 >= place.values.len().min(payments.rows.len()) * 9)
            .then_some(basis)
    }

    fn judge_without_rows(&self, place: &Place, is_declared: bool) -> Option<Basis> {
        if is_declared {
            return Some(Proven);
        }
        let is_named = match self.role {
            "key" => names::IDEMPOTENCY_KEY.has(&self.column),
            "payment_id" => names::PAYMENT_ID.has(place.name()),
            _ => false,
        };
        is_named.then_some(Guess)
    }

    /// Without the whole scope, two tenants' records with the same key would share a payment.
    fn find_scope(
        &self,
        (_, rows, records): Side<'_, &ProposedTableMapping>,
        payments: &Payments,
    ) -> Option<Vec<String>> {
        let find = |name: &String| {
            let agrees = |column: &&CatalogueColumn| {
                let same = self.pairs.iter().filter(|(record, payment)| {
                    let theirs = rows
                        .get(*record)
                        .and_then(|row| row::column_text(row, name));
                    theirs
                        == payments
                            .rows
                            .get(*payment)
                            .and_then(|row| row::column_text(row, &column.name))
                });
                same.count() * 2 > self.pairs.len()
            };
            let named = payments
                .table
                .column(name)
                .filter(|column| self.pairs.is_empty() || agrees(column));
            Some(
                named
                    .or_else(|| payments.table.columns.iter().find(agrees))?
                    .name
                    .clone(),
            )
        };
        records.mapped_values("scope").iter().map(find).collect()
    }

    /// Whether the payments merely refer to the table, as they do to their customers or to the provider's objects.
    pub(super) fn is_reference(&self, payments: &Payments) -> bool {
        let role = payments.mapping.field_mapped_to_column(&self.column);
        self.role == "id" || (self.role == "key" && role.is_some_and(|role| role != "id"))
    }

    pub(super) fn describe(&self) -> String {
        format!(
            "{} of them match a payment by its {}",
            self.pairs.len(),
            self.column
        )
    }

    /// The claims for the payments.
    pub fn claims(&self) -> Vec<Claim> {
        let mut parts = BTreeMap::from([(self.role.to_owned(), vec![self.column.clone()])]);
        if !self.scope.is_empty() {
            parts.insert("scope".to_owned(), self.scope.clone());
        }
        let built = self
            .built_key
            .clone()
            .map(|sql| Claim::proven(IDEMPOTENCY_KEY_SQL_FIELD, ColumnRoleSource::Sql(sql)));
        built
            .into_iter()
            .chain([Claim::new(
                "record",
                ColumnRoleSource::Parts(parts),
                self.basis,
            )])
            .collect()
    }

    /// Maps the record's side of the link, and tests its order and its time against those of its payment.
    pub(super) fn complete_records(
        &self,
        sample: &Sample,
        (table, rows, records): Side<'_, &mut ProposedTableMapping>,
        payments: &Payments,
    ) -> Sampled<()> {
        records.basis = records.basis.max(self.basis);
        records.accept(Claim::new(self.role, self.on_record.clone(), self.basis));
        let count = |column: &str, own: &[Option<String>], agree: &dyn Fn(&str, &str) -> bool| {
            let agreeing = self.pairs.iter().filter(|(record, payment)| {
                let theirs = rows
                    .get(*record)
                    .and_then(|row| row::column_text(row, column));
                let own = own.get(*payment).and_then(Option::as_deref);
                theirs
                    .zip(own)
                    .is_some_and(|(theirs, own)| agree(&theirs, own))
            });
            agreeing.count()
        };
        if let Some(column) = records.column("order_id")
            && payments.mapping.has("order_id")
            && records.is_guess("order_id")
            && !self.pairs.is_empty()
        {
            if count(
                column,
                &payments.values(sample, "order_id")?,
                &|theirs, own| theirs == own,
            ) > 0
            {
                records.prove("order_id");
            } else {
                records.remove_field_mapping("order_id");
            }
        }
        let begun = payments.values(sample, "created_at")?;
        let is_near = |theirs: &str, own: &str| {
            let times = row::time(Some(theirs), sample.now).zip(row::time(Some(own), sample.now));
            times.is_some_and(|(theirs, own)| (theirs - own).abs() <= NEAR_THE_PAYMENT)
        };
        // A lock is never taken for the creation time, because a resume has to clear it.
        let mut times = table.columns.iter().filter(|column| {
            let is_free = match records.column("created_at") {
                Some(name) => name == column.name,
                None => records.field_mapped_to_column(&column.name).is_none(),
            };
            is_free && column.is_time() && row::texts(rows, &column.name).all(|time| time.is_some())
        });
        let created =
            times.find(|column| count(&column.name, &begun, &is_near) * 2 > self.pairs.len());
        if let Some(column) = created {
            records.accept(Claim::proven("created_at", column.source()));
        } else if !records.has("created_at")
            && let Some(sql) = self.time_of_payment(table, payments)
        {
            records.set_field_mapping("created_at", ColumnRoleSource::Sql(sql), Guess);
        }
        Ok(())
    }

    /// Returns the subquery for the creation time of the payment that a record `t` is linked with.
    fn time_of_payment(&self, table: &Table, payments: &Payments) -> Option<String> {
        let ColumnRoleSource::One(on_record) = &self.on_record else {
            return None;
        };
        if self.built_key.is_some() || !self.scope.is_empty() {
            return None;
        }
        Some(format!(
            "(SELECT min(p.{}) FROM {} p WHERE p.{} = t.{})",
            payments
                .mapping
                .quoted_column(&payments.table, "created_at")?,
            payments.table.written,
            payments.table.column(&self.column)?.written,
            table.column(on_record)?.written
        ))
    }
}
