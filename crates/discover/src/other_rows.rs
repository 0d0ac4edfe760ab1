//! Finds the rows of the payments' table that are no payments: refunds with a negative amount, and instalments that
//! are not due yet.

use mapping::ColumnRoleSource;

use super::basis::Basis;
use super::catalogue::{CatalogueColumn, ColumnTypeKind, Table};
use super::names::split_name_into_words;
use super::proposal::{ProposedTableMapping, UNFINISHED_STATES};
use super::{DatabaseInspector, DiscoveredDatabase};

const SAMPLE_SIZE: usize = 50;

/// The number of rows that have to show a schedule.
const MIN_SCHEDULED_ROWS: usize = 3;

impl DatabaseInspector<'_> {
    /// Limits the payments with `only`, and maps negative rows as refunds if they lead to their payment.
    pub(super) async fn set_aside_other_rows(&self, found: &mut DiscoveredDatabase) {
        let Some((table, payments)) = found.mapped_payments_table() else {
            return;
        };
        let mut conditions = Vec::new();
        let mut refunds = None;
        if let Some(amount) = payments.quoted_column(table, "amount")
            && self.has_negative_refunds(table, payments, &amount).await
        {
            conditions.push(format!("({amount} < 0) IS NOT TRUE"));
            refunds = self.map_negative_rows(table, payments, &amount).await;
        }
        conditions.extend(self.find_due_condition(table, payments).await);
        found.proposal.refunds = refunds;
        if let Some(payments) = &mut found.proposal.payments
            && !conditions.is_empty()
        {
            payments.set_field_mapping(
                "only",
                ColumnRoleSource::Where(conditions.join(" AND ")),
                Basis::Proven,
            );
        }
    }

    /// Some ledgers give every charge a minus sign, so most rows with a provider's id have to be positive.
    async fn has_negative_refunds(
        &self,
        table: &Table,
        payments: &ProposedTableMapping,
        amount: &str,
    ) -> bool {
        let is_negative = format!("{amount} < 0");
        let sign = std::slice::from_ref(&is_negative);
        if self
            .evaluate_sql_on_newest_rows(table, sign, &is_negative, 1)
            .await
            .is_empty()
        {
            return false;
        }
        let has_id = payments
            .mapped_field_sql(table, "provider_ref")
            .map_or("true".to_owned(), |id| format!("({id}) IS NOT NULL"));
        let rows = self
            .evaluate_sql_on_newest_rows(table, sign, &has_id, SAMPLE_SIZE)
            .await;
        rows.iter().filter(|row| row.is_true(0)).count() * 2 <= rows.len()
    }

    async fn map_negative_rows(
        &self,
        table: &Table,
        payments: &ProposedTableMapping,
        amount: &str,
    ) -> Option<ProposedTableMapping> {
        payments.field_mapping_for_role("created_at")?;
        let mut refunds = ProposedTableMapping::new(table, Basis::Proven);
        refunds.set_field_mapping(
            "payment_id",
            self.find_refunded_payment(table, payments, amount).await?,
            Basis::Proven,
        );
        refunds.set_field_mapping(
            "only",
            ColumnRoleSource::Where(format!("{amount} < 0")),
            Basis::Proven,
        );
        refunds.set_field_mapping(
            "amount",
            ColumnRoleSource::Sql(format!("-{amount}")),
            Basis::Proven,
        );
        let shared = [
            "id",
            "status",
            "failed",
            "provider_ref",
            "created_at",
            "time_zone",
        ];
        refunds.entries.extend(
            payments
                .entries
                .iter()
                .filter(|entry| shared.contains(&entry.role))
                .cloned(),
        );
        Some(refunds)
    }

    /// Returns the first link by which nearly every negative row has exactly one payment that covers it.
    async fn find_refunded_payment(
        &self,
        table: &Table,
        payments: &ProposedTableMapping,
        amount: &str,
    ) -> Option<ColumnRoleSource> {
        let id = table.column(payments.column("id")?)?;
        let key = table.primary_key_column().unwrap_or(id);
        let order = payments.quoted_column(table, "order_id");
        let same = |role| {
            payments
                .quoted_column(table, role)
                .map(|column| format!("p.{column} = t.{column}"))
        };
        let is_paid = payments
            .sql_condition_for_states(table, &["succeeded", "refunded"])
            .unwrap_or_else(|| "true".to_owned());
        let paid_rows = format!(
            "FROM {} p WHERE p.{amount} >= -t.{amount} AND ({is_paid})",
            table.written
        );
        // A number may equal a payment's id by chance, unless that payment is of the same order.
        let may_point_back = |column: &&CatalogueColumn| {
            table.referenced_column(column, table).is_some()
                || (column.kind() == key.kind()
                    && *column != key
                    && !table.is_foreign_key_column(column)
                    && payments.field_mapped_to_column(&column.name).is_none()
                    && (order.is_some() || key.kind() != ColumnTypeKind::Whole))
        };
        let pointers = table.columns.iter().filter(may_point_back).map(|column| {
            (
                Some(column),
                format!("p.{} = t.{}", key.written, column.written),
            )
        });
        let shared = ["provider_ref", "order_id"]
            .into_iter()
            .filter_map(same)
            .map(|link| (None, link));
        for (pointer, link) in pointers.chain(shared).collect::<Vec<_>>() {
            let same_order = same("order_id").unwrap_or_else(|| "true".to_owned());
            let test = [format!(
                "SELECT count(*) = 1 {paid_rows} AND {link} AND ({same_order}) IS NOT FALSE"
            )];
            let rows = self
                .evaluate_sql_on_newest_rows(table, &test, &format!("{amount} < 0"), SAMPLE_SIZE)
                .await;
            if rows.is_empty()
                || rows.iter().filter(|row| row.is_true(0)).count() * 10 < rows.len() * 9
            {
                continue;
            }
            return Some(match pointer {
                Some(column) if key == id => ColumnRoleSource::One(column.name.clone()),
                Some(_) | None => ColumnRoleSource::Sql(format!(
                    "(SELECT p.{} {paid_rows} AND {link} ORDER BY p.{} DESC LIMIT 1)",
                    id.written, key.written
                )),
            });
        }
        None
    }

    /// Returns the condition that a row is due or has been sent, if the service writes its instalments ahead. A due date
    /// may also be a deadline, so no paid row may have been paid well before its own.
    async fn find_due_condition(
        &self,
        table: &Table,
        payments: &ProposedTableMapping,
    ) -> Option<String> {
        let due = &table
            .columns
            .iter()
            .find(|column| {
                matches!(
                    column.kind(),
                    ColumnTypeKind::Instant | ColumnTypeKind::LocalTime | ColumnTypeKind::Date
                ) && split_name_into_words(&column.name)
                    .iter()
                    .any(|word| ["due", "scheduled"].contains(&word.as_str()))
            })?
            .written;
        // The day allows for any time zone.
        let is_ahead = format!(
            "{due} > now() + interval '1 day' AND ({}) IS NULL AND ({})",
            payments.mapped_field_sql(table, "provider_ref")?,
            payments.sql_condition_for_states(table, UNFINISHED_STATES)?
        );
        let paid_at = payments
            .quoted_column(table, "updated_at")
            .unwrap_or_else(|| "now()".to_owned());
        let is_on_time = [format!("{due} <= {paid_at} + interval '1 day'")];
        let is_paid = format!(
            "{due} IS NOT NULL AND ({})",
            payments.sql_condition_for_states(table, &["succeeded"])?
        );
        let paid = self
            .evaluate_sql_on_newest_rows(table, &is_on_time, &is_paid, SAMPLE_SIZE)
            .await;
        let ahead = self
            .evaluate_sql_on_newest_rows(table, &is_on_time, &is_ahead, MIN_SCHEDULED_ROWS)
            .await;
        let is_schedule = paid.len().min(ahead.len()) >= MIN_SCHEDULED_ROWS
            && paid.iter().all(|row| row.is_true(0));
        is_schedule.then(|| format!("({is_ahead}) IS NOT TRUE"))
    }
}
