//! Finds the rows of the payments' table that are no payments: refunds with a negative amount, and instalments that
//! are not due yet.

use mapping::ColumnRoleSource;

use super::Payments;
use super::history::RECORDED_STATES;
use crate::infer::basis::{Basis, Claim};
use crate::infer::proposal::{ProposedTableMapping, UNFINISHED_STATES};
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind};
use crate::sample::row::Row;
use crate::sample::{Sample, Sampled};

const SAMPLE_SIZE: usize = 50;

/// The number of rows that have to show a schedule.
const MIN_SCHEDULED_ROWS: usize = 3;

pub(crate) struct OtherRows {
    /// The condition that leaves them out of the payments.
    pub only: Option<Claim>,
    /// The negative rows, if they lead to their payments.
    pub refunds: Option<ProposedTableMapping>,
}

pub(crate) fn find(sample: &Sample, payments: &Payments) -> Sampled<OtherRows> {
    let mut conditions = Vec::new();
    let mut refunds = None;
    if let Some(amount) = payments.mapping.quoted_column(&payments.table, "amount") {
        let negative = negative_refunds(sample, payments, &amount)?;
        if !negative.is_empty() {
            conditions.push(format!("({amount} < 0) IS NOT TRUE"));
            let link = find_refunded_payment(sample, payments, negative, &amount)?;
            refunds = link.and_then(|link| map_negative_rows(payments, link, &amount));
        }
    }
    conditions.extend(find_due_condition(sample, payments)?);
    let only = Claim::proven("only", ColumnRoleSource::Where(conditions.join(" AND ")));
    Ok(OtherRows {
        only: (!conditions.is_empty()).then_some(only),
        refunds,
    })
}

/// Returns some negative rows. Some ledgers give every charge a minus sign, so most rows with a provider's id have to be
/// positive.
fn negative_refunds<'s>(
    sample: &'s Sample,
    payments: &Payments,
    amount: &str,
) -> Sampled<&'s [Row]> {
    let is_negative = format!("{amount} < 0");
    let signs = sample.test(&payments.table, &payments.rows, &is_negative)?;
    let has_ids = payments.mapping.has("provider_ref");
    let with_id = signs
        .iter()
        .zip(&payments.pairs.ids)
        .filter(|(_, id)| id.is_some() || !has_ids);
    let negative = with_id
        .clone()
        .filter(|(is_negative, _)| **is_negative)
        .count();
    if negative * 2 > with_id.count() {
        return Ok(&[]);
    }
    sample.rows_where(&payments.table, &is_negative, SAMPLE_SIZE)
}

fn map_negative_rows(
    payments: &Payments,
    link: ColumnRoleSource,
    amount: &str,
) -> Option<ProposedTableMapping> {
    payments.mapping.field_mapping_for_role("created_at")?;
    let mut refunds = ProposedTableMapping::new(&payments.table, Basis::Proven);
    refunds.accept(Claim::proven("payment_id", link));
    refunds.accept(Claim::proven(
        "only",
        ColumnRoleSource::Where(format!("{amount} < 0")),
    ));
    refunds.accept(Claim::proven(
        "amount",
        ColumnRoleSource::Sql(format!("-{amount}")),
    ));
    let shared = ["id", "status", "failed", "provider_ref", "created_at"];
    let entries = payments.mapping.entries.iter();
    refunds.entries.extend(
        entries
            .filter(|entry| shared.contains(&entry.role))
            .cloned(),
    );
    Some(refunds)
}

/// Returns the first link by which nearly every negative row has exactly one payment that covers it.
fn find_refunded_payment(
    sample: &Sample,
    payments: &Payments,
    negative: &[Row],
    amount: &str,
) -> Sampled<Option<ColumnRoleSource>> {
    let (table, mapping) = (&payments.table, &payments.mapping);
    let Some(id) = mapping.column("id").and_then(|name| table.column(name)) else {
        return Ok(None);
    };
    let key = table.primary_key_column().unwrap_or(id);
    let same = |role| {
        let column = mapping.quoted_column(table, role)?;
        Some(format!("p.{column} = t.{column}"))
    };
    let same_order = same("order_id");
    let is_paid = mapping.sql_condition_for_states(table, RECORDED_STATES);
    let paid_rows = format!(
        "FROM {} p WHERE p.{amount} >= -t.{amount} AND ({})",
        table.written,
        is_paid.as_deref().unwrap_or("true")
    );
    // A number may equal a payment's id by chance, unless that payment is of the same order.
    let may_point_back = |column: &&CatalogueColumn| {
        table.referenced_column(column, table).is_some()
            || (column.kind() == key.kind()
                && *column != key
                && !table.is_foreign_key_column(column)
                && mapping.field_mapped_to_column(&column.name).is_none()
                && (same_order.is_some() || key.kind() != ColumnTypeKind::Whole))
    };
    let pointers = table.columns.iter().filter(may_point_back);
    let pointers = pointers.map(|column| {
        (
            Some(column),
            format!("p.{} = t.{}", key.written, column.written),
        )
    });
    let shared = ["provider_ref", "order_id"].into_iter().filter_map(same);
    for (pointer, link) in pointers.chain(shared.map(|link| (None, link))) {
        let same_order = same_order.as_deref().unwrap_or("true");
        let has_one =
            format!("SELECT count(*) = 1 {paid_rows} AND {link} AND ({same_order}) IS NOT FALSE");
        let results = sample.test(table, negative, &has_one)?;
        if results.iter().filter(|has_one| **has_one).count() * 10 < results.len() * 9 {
            continue;
        }
        return Ok(Some(match pointer {
            Some(column) if key == id => ColumnRoleSource::One(column.name.clone()),
            Some(_) | None => ColumnRoleSource::Sql(format!(
                "(SELECT p.{} {paid_rows} AND {link} ORDER BY p.{} DESC LIMIT 1)",
                id.written, key.written
            )),
        }));
    }
    Ok(None)
}

/// Returns the condition that a row is due or has been sent, if the service writes its instalments ahead. A due date
/// may also be a deadline, so no paid row may have been paid well before its own.
fn find_due_condition(sample: &Sample, payments: &Payments) -> Sampled<Option<String>> {
    let (table, mapping) = (&payments.table, &payments.mapping);
    let due = table.column_named(vocabulary::DUE_AT, |column| {
        column.is_time() || column.kind() == ColumnTypeKind::Date
    });
    let (Some(CatalogueColumn { written: due, .. }), Some(id), Some(is_open), Some(is_paid)) = (
        due,
        mapping.mapped_field_sql(table, "provider_ref"),
        mapping.sql_condition_for_states(table, UNFINISHED_STATES),
        mapping.sql_condition_for_states(table, &["succeeded"]),
    ) else {
        return Ok(None);
    };
    // The day allows for any time zone.
    let is_ahead = format!("{due} > now() + interval '1 day' AND ({id}) IS NULL AND ({is_open})");
    let paid_at = mapping.quoted_column(table, "updated_at");
    let is_on_time = format!(
        "{due} <= {} + interval '1 day'",
        paid_at.as_deref().unwrap_or("now()")
    );
    let paid = sample.rows_where(
        table,
        &format!("{due} IS NOT NULL AND ({is_paid})"),
        SAMPLE_SIZE,
    )?;
    let ahead = sample.rows_where(table, &is_ahead, MIN_SCHEDULED_ROWS)?;
    let is_schedule = paid.len().min(ahead.len()) >= MIN_SCHEDULED_ROWS
        && !sample.test(table, paid, &is_on_time)?.contains(&false);
    Ok(is_schedule.then(|| format!("({is_ahead}) IS NOT TRUE")))
}
