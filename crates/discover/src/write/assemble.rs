//! Turns a proposal and what is related to it into the mapping that is written.
//!
//! Until then every role is over the payments' own table, which the questions and the samples rely on.

use super::order_lock;
use crate::DiscoveredDatabase;
use crate::infer::basis::Basis::{Answered, Guess, Proven};
use crate::infer::field::{self, ForeignKeyJoin, OwnOrParentTableColumn};
use crate::infer::names::roles;
use crate::infer::names::scoring::best_scoring_column;
use crate::infer::orders::DiscoveredOrderTable;
use crate::infer::payments::failure_reason::find_failure_reason;
use crate::infer::payments::named_columns;
use crate::infer::payments::{notifications, refunds};
use crate::infer::proposal::{ProposedDatabaseMapping, ProposedTableMapping};
use crate::sample::catalogue::Table;
use mapping::ColumnRoleSource;

impl DiscoveredDatabase {
    /// Returns the table mapping to write to the configuration. `provider` is the configured name of the payments'
    /// provider.
    pub fn table_mapping_for_config_file(&self, provider: Option<&str>) -> ProposedDatabaseMapping {
        let mut proposal = self.proposal.clone();
        if let Some((table, records)) = self.separate_idempotency_table()
            && let Some(error) = find_failure_reason(table, records)
            && let Some(records) = &mut proposal.records
        {
            records.set_field_mapping("last_error", error, Proven);
        }
        let Some((table, payments)) = self.mapped_payments_table() else {
            return proposal;
        };
        let mut payments = payments.clone();
        self.map_provider_column(&mut payments, table, provider);
        self.map_currency(&mut payments, table);
        if let Some(reason) = find_failure_reason(table, &payments) {
            payments.set_field_mapping("failure_reason", reason, Proven);
        }
        match &mut proposal.refunds {
            Some(negative_rows) => {
                let shared = ["amount_unit", "time_zone"].into_iter();
                let entries = shared.filter_map(|role| payments.field_mapping_for_role(role));
                negative_rows.entries.extend(entries.cloned());
            }
            none => *none = refunds::find_refunds(&self.tables, (table, &payments)),
        }
        if let Some(order) = &self.related.order {
            proposal.orders = order.orders_table_mapping();
            if let (Some(orders), Some(link)) = (
                &mut proposal.orders,
                payments.field_mapping_for_role("order_id"),
            ) {
                orders.basis = link.basis;
            }
            if let (Some(orders), Some(total)) = (&mut proposal.orders, &order.total) {
                total.add_to(orders, &payments);
            }
            map_amount_and_time_from_order(&mut payments, table, order);
            map_order_id(&mut payments, table, order);
        }
        proposal.events =
            notifications::map_adyen_notifications(&self.tables, &mut payments, table);
        proposal.payments = Some(payments);
        if proposal.records.is_none()
            && !self.declined.contains("idempotency_keys.from")
            && let Some((order, orders)) = self.related.order.as_ref().zip(proposal.orders.as_ref())
        {
            proposal.records = order_lock::map_as_records(order, orders);
            proposal.set_assumed_lease_if_missing();
        }
        proposal
    }

    fn map_provider_column(
        &self,
        payments: &mut ProposedTableMapping,
        table: &Table,
        provider: Option<&str>,
    ) {
        let methods = self.related.methods.as_ref();
        let methods =
            methods.filter(|methods| payments.column("provider") == Some(&methods.column));
        if let Some((methods, provider)) = methods.zip(provider)
            && let Some(source) = methods.provider_name_expression(table, payments, provider)
        {
            payments.set_field_mapping("provider", source, Proven);
        }
    }

    /// Maps the currency, from the payment's other parent tables where the order lacks it.
    fn map_currency(&self, payments: &mut ProposedTableMapping, table: &Table) {
        let order = self.related.order.as_ref();
        if let Some(entry) = payments.field_mapping_for_role("currency").cloned() {
            let column = payments
                .column("currency")
                .and_then(|name| table.column(name));
            if let Some(code) = column
                .and_then(|column| field::resolve_currency_code_field(table, column, &self.tables))
            {
                payments.set_field_mapping("currency", code.to_mapped_source(), entry.basis);
            }
        } else if order.is_none_or(|order| order.currency.is_none())
            && !self.declined.contains("payments.currency")
            && let Some((currency, _)) = field::find_currency_field(table, &self.tables)
            && let Some(hop) = &currency.hop
            // A row that is linked later, such as a payout, is missing in the very payments that are stuck.
            && !self.related.columns_with_nulls.contains(&hop.column)
        {
            payments.set_field_mapping("currency", currency.to_mapped_source(), Guess);
        }
    }

    /// Returns the column or expression that holds the currency, if the table mapping will have one.
    pub fn currency_column_or_expression(&self) -> Option<ColumnRoleSource> {
        let mapping = self.table_mapping_for_config_file(None);
        let relations = mapping.orders.iter().chain(&mapping.payments);
        let own = self.proposal.payments.iter();
        let entry = own
            .chain(relations)
            .find_map(|relation| relation.field_mapping_for_role("currency"))?;
        Some(entry.source.clone())
    }
}

/// Takes the amount and the creation time from the order where the payments' table lacks them, as a table of attempts
/// or a bare link table may.
fn map_amount_and_time_from_order(
    payments: &mut ProposedTableMapping,
    table: &Table,
    order: &DiscoveredOrderTable,
) {
    let from_order =
        |column| {
            ColumnRoleSource::Sql(order.order_field_sql_for_payment(
                &OwnOrParentTableColumn::from_column_without_join(column),
            ))
        };
    if payments.field_mapping_for_role("amount").is_none()
        && let Some((amount, _)) =
            best_scoring_column(&roles::AMOUNT_COLUMN_RULES, &order.table, &[])
    {
        payments.set_field_mapping("amount", from_order(amount), Guess);
        named_columns::set_amount_unit(payments, amount);
    }
    let Some((created, _)) =
        best_scoring_column(&roles::CREATED_AT_COLUMN_RULES, &order.table, &[])
    else {
        return;
    };
    if table.written == order.table.written {
        return;
    }
    if payments.field_mapping_for_role("created_at").is_none() {
        payments.set_field_mapping("created_at", from_order(created), Guess);
    } else if payments
        .column("created_at")
        .is_some_and(is_time_of_success)
        && let Some(own) = payments.mapped_field_sql(table, "created_at")
    {
        let of_order = order.order_field_sql_for_payment(
            &OwnOrParentTableColumn::from_column_without_join(created),
        );
        let source = ColumnRoleSource::Sql(format!("coalesce({own}, {of_order})"));
        payments.set_field_mapping("created_at", source, Guess);
    }
}

/// Whether a column is named for a time that an open payment does not have yet.
fn is_time_of_success(column: &str) -> bool {
    let name = column.to_lowercase();
    ["paid", "completed", "confirmed", "captured", "succeeded"]
        .iter()
        .any(|word| name.contains(word))
}

/// Maps the id by which a payment names its order, unless a person has given an expression for it.
fn map_order_id(payments: &mut ProposedTableMapping, table: &Table, order: &DiscoveredOrderTable) {
    let is_answered = payments.basis_of("order_id") == Some(Answered);
    if is_answered && payments.column("order_id").is_none() {
        return;
    }
    let Some(hop) = &order.hop else {
        let key = ColumnRoleSource::One(order.key.name.clone());
        return payments.set_field_mapping("order_id", key, Proven);
    };
    if let Some((id, _)) = order.derived_ids() {
        payments.set_field_mapping("order_id", ColumnRoleSource::Sql(id), Proven);
    } else if order.key != order.target {
        join_orders(payments, table, order, hop);
    }
}

/// Maps the payments to a SELECT that returns each with its order's key, which no column of theirs holds.
fn join_orders(
    payments: &mut ProposedTableMapping,
    table: &Table,
    order: &DiscoveredOrderTable,
    hop: &ForeignKeyJoin,
) {
    let mut outputs = vec![if table.is_partly_hidden {
        let columns = table.columns.iter();
        let columns = columns.map(|column| format!("p.{}", column.written));
        columns.collect::<Vec<_>>().join(", ")
    } else {
        "p.*".to_owned()
    }];
    let mut added = vec![("order_id", "order_key", format!("o.{}", order.key.written))];
    if let (false, Some((currency, _))) = (payments.has("currency"), &order.currency) {
        added.push((
            "currency",
            "order_currency",
            currency.value_sql_for_alias("o"),
        ));
    }
    for (role, name, sql) in added {
        let mut alias = name.to_owned();
        while table.column(&alias).is_some() {
            alias.push('_');
        }
        outputs.push(format!("{sql} AS {alias}"));
        payments.set_field_mapping(role, ColumnRoleSource::One(alias), Proven);
    }
    payments.from = format!(
        "SELECT {}\nFROM {} p LEFT JOIN {} o ON {}\n",
        outputs.join(",\n  "),
        table.written,
        hop.table,
        hop.condition_sql("o", "p")
    );
}
