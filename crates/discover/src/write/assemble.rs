//! Turns a proposal and what is related to it into the mapping that is written.
//!
//! Until then every role is over the payments' own table, which the questions and the samples rely on.

use super::order_lock;
use crate::DiscoveredDatabase;
use crate::infer::basis::Basis::{Guess, Proven};
use crate::infer::field::{self, ForeignKeyJoin, OwnOrParentTableColumn};
use crate::infer::names::roles;
use crate::infer::names::scoring::best_scoring_column;
use crate::infer::orders::DiscoveredOrderTable;
use crate::infer::orders::UnpaidOrders;
use crate::infer::payments::failure_reason::find_failure_reason;
use crate::infer::payments::named_columns;
use crate::infer::payments::{notifications, refunds};
use crate::infer::proposal::{ProposedDatabaseMapping, ProposedTableMapping};
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind, Table, quote_sql_literal};
use mapping::ColumnRoleSource;

/// The status value that the table mapping gives to an unpaid order that has no payment row yet.
const STATUS_FOR_UNPAID_ORDER: &str = "order_unpaid";
const ORDER_CANCELLED_STATUS: &str = "order_cancelled";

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
            match (&order.hop, &self.related.unpaid_orders) {
                (None, _) => {
                    payments.set_field_mapping(
                        "order_id",
                        ColumnRoleSource::One(order.key.name.clone()),
                        Proven,
                    );
                }
                (Some(_), _) if let Some((id, _)) = order.derived_ids() => {
                    payments.set_field_mapping("order_id", ColumnRoleSource::Sql(id), Proven);
                }
                (Some(hop), Some(unpaid)) => {
                    // The SELECT gives the payments other ids than their refunds know.
                    proposal.refunds = None;
                    let methods = self.related.methods.as_ref();
                    let method = methods.and_then(|methods| {
                        Some((
                            methods.column.as_str(),
                            methods.newest_provider_payment_method()?,
                        ))
                    });
                    PaymentOrderSelect::new(table, order, hop).map_payments_with_unpaid_orders(
                        &mut payments,
                        unpaid,
                        method,
                    );
                }
                (Some(hop), None) if order.key != order.target => {
                    PaymentOrderSelect::new(table, order, hop)
                        .map_payments_joined_to_orders(&mut payments);
                }
                (Some(_), None) => {}
            }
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
            && let Some((currency, _)) = field::find_currency_field(table, &self.tables)
            && matches!(currency.to_mapped_source(), ColumnRoleSource::Sql(_))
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

/// One column of the generated SELECT that stands in for the payments table. It has one SQL expression for a payment
/// `p`, and one for an order `o` that has no payment.
struct SelectColumn {
    of_payment: String,
    of_order: String,
    alias: Option<String>,
}

/// The SELECT that joins the payments `p` to their orders `o`.
struct PaymentOrderSelect<'a> {
    table: &'a Table,
    order: &'a DiscoveredOrderTable,
    hop: &'a ForeignKeyJoin,
    outputs: Vec<SelectColumn>,
}

impl<'a> PaymentOrderSelect<'a> {
    fn new(table: &'a Table, order: &'a DiscoveredOrderTable, hop: &'a ForeignKeyJoin) -> Self {
        Self {
            table,
            order,
            hop,
            outputs: Vec::new(),
        }
    }

    /// Adds a column to the SELECT under a name that the table does not have, and returns it for use in the table
    /// mapping.
    fn add_column_with_unique_alias(
        &mut self,
        name: &str,
        of_payment: String,
        of_order: String,
    ) -> ColumnRoleSource {
        let mut alias = name.to_owned();
        while self.table.column(&alias).is_some() {
            alias.push('_');
        }
        self.outputs.push(SelectColumn {
            of_payment,
            of_order,
            alias: Some(alias.clone()),
        });
        ColumnRoleSource::One(alias)
    }

    fn add_order_columns(&mut self, payments: &mut ProposedTableMapping) {
        if self.order.key != self.order.target {
            let key = format!("o.{}", self.order.key.written);
            let source = self.add_column_with_unique_alias("order_key", key.clone(), key);
            payments.set_field_mapping("order_id", source, Proven);
        }
        if let (None, Some((currency, _))) = (
            payments.field_mapping_for_role("currency"),
            &self.order.currency,
        ) {
            let source = self.add_column_with_unique_alias(
                "order_currency",
                currency.value_sql_for_alias("o"),
                currency.value_sql_for_alias("o"),
            );
            payments.set_field_mapping("currency", source, Proven);
        }
    }

    fn payment_rows_sql(&self) -> String {
        let outputs: Vec<String> = self
            .outputs
            .iter()
            .map(|output| match &output.alias {
                Some(alias) => format!("{} AS {alias}", output.of_payment),
                None => output.of_payment.clone(),
            })
            .collect();
        format!(
            "SELECT {}\nFROM {} p LEFT JOIN {} o ON {}\n",
            outputs.join(",\n  "),
            self.table.written,
            self.hop.table,
            self.hop.condition_sql("o", "p")
        )
    }

    /// Changes the payments mapping to read from a SELECT that returns each payment together with the key of its order.
    fn map_payments_joined_to_orders(mut self, payments: &mut ProposedTableMapping) {
        let own = if self.table.is_partly_hidden {
            let columns = self.table.columns.iter();
            columns
                .map(|column| format!("p.{}", column.written))
                .collect::<Vec<_>>()
                .join(", ")
        } else {
            "p.*".to_owned()
        };
        self.outputs.push(SelectColumn {
            of_payment: own,
            of_order: String::new(),
            alias: None,
        });
        self.add_order_columns(payments);
        payments.from = self.payment_rows_sql();
    }

    /// Maps the payments to a SELECT that returns every payment row, plus an open payment for each unpaid order that
    /// has no payment row. `method` is the payment method column and the value in it that stands for the provider.
    fn map_payments_with_unpaid_orders(
        mut self,
        payments: &mut ProposedTableMapping,
        unpaid: &UnpaidOrders,
        method: Option<(&str, &str)>,
    ) {
        self.add_payment_id_column(payments);
        self.add_order_columns(payments);
        self.add_time_columns(payments);
        self.map_unpaid_order_statuses(payments);
        for column in &self.table.columns {
            if !is_column_mapped(payments, column) {
                continue;
            }
            let of_order = match (payments.field_mapped_to_column(&column.name), method) {
                (_, Some((name, value))) if name == column.name => Some(quote_sql_literal(value)),
                (Some("status"), _) => Some(self.order_status_sql()),
                (Some("amount"), _) => unpaid.total.clone(),
                (Some("currency"), _) => self
                    .order
                    .currency
                    .as_ref()
                    .map(|(field, _)| field.value_sql_for_alias("o"))
                    .map(cast_to_text),
                _ if column.written == self.hop.column => Some(format!("o.{}", self.hop.target)),
                _ => None,
            };
            // An enum of the payments cannot hold the order's values.
            let needs_text = column.kind() == ColumnTypeKind::Enum
                || payments.field_mapped_to_column(&column.name) == Some("status");
            let own = format!(
                "p.{}",
                if needs_text {
                    column.text_sql()
                } else {
                    column.written.clone()
                }
            );
            self.outputs.push(SelectColumn {
                of_payment: own,
                of_order: of_order.unwrap_or_else(|| "NULL".to_owned()),
                alias: None,
            });
        }
        payments.from = format!(
            "{}UNION ALL\n{}",
            self.payment_rows_sql(),
            self.unpaid_order_rows_sql(unpaid)
        );
    }

    /// Adds the payment id column to the generated SELECT. An order's first payment keeps the id that the order's row
    /// had before it had a payment, so that a resume can see the same row become paid.
    fn add_payment_id_column(&mut self, payments: &mut ProposedTableMapping) {
        let Some(id) = payments.quoted_column(self.table, "id") else {
            return;
        };
        let ForeignKeyJoin { column, target, .. } = self.hop;
        let of_order = format!("'order-' || o.{target}");
        let (earlier, this) = match payments.quoted_column(self.table, "created_at") {
            Some(created) => (
                format!("(e.{created}, e.{id})"),
                format!("(p.{created}, p.{id})"),
            ),
            None => (format!("e.{id}"), format!("p.{id}")),
        };
        let of_payment = format!(
            "CASE WHEN o.{target} IS NULL OR EXISTS (\n    SELECT 1 FROM {} e WHERE e.{column} = p.{column} AND {earlier} < {this}\n  ) \
             THEN p.{id}::text ELSE {of_order} END",
            self.table.written
        );
        let source = self.add_column_with_unique_alias("payment_key", of_payment, of_order);
        payments.set_field_mapping("id", source, Proven);
    }

    /// Adds the payment's time columns to the SELECT. The charge is made before the payment row is written, so the
    /// order's creation time is used as the payment's start.
    fn add_time_columns(&mut self, payments: &mut ProposedTableMapping) {
        let of_order = |role| {
            best_scoring_column(role, &self.order.table, &[])
                .map(|(column, _)| format!("o.{}", column.written))
        };
        let Some(created) = of_order(&roles::CREATED_AT_COLUMN_RULES) else {
            return;
        };
        let updated = of_order(&roles::UPDATED_AT_COLUMN_RULES).map_or_else(
            || created.clone(),
            |updated| format!("coalesce({updated}, {created})"),
        );
        let own = |role| {
            payments
                .quoted_column(self.table, role)
                .map(|column| format!("p.{column}"))
        };
        let own_times: Vec<String> = [own("updated_at"), own("created_at")]
            .into_iter()
            .flatten()
            .collect();
        let begun = match own("created_at") {
            Some(own) => format!("coalesce({created}, {own})"),
            None => created.clone(),
        };
        let changed = match own_times.as_slice() {
            [] => updated.clone(),
            [only] => only.clone(),
            both => format!("coalesce({})", both.join(", ")),
        };
        let source = self.add_column_with_unique_alias("begun_at", begun, created);
        payments.set_field_mapping("created_at", source, Proven);
        let source = self.add_column_with_unique_alias("changed_at", changed, updated);
        payments.set_field_mapping("updated_at", source, Proven);
    }

    fn map_unpaid_order_statuses(&mut self, payments: &mut ProposedTableMapping) {
        if payments.field_mapping_for_role("status").is_none() {
            // Without a status, a payment's times tell its state, and an order's NULLs make it open.
            if payments.field_mapping_for_role("open").is_some() {
                return;
            }
            let source = self.add_column_with_unique_alias(
                "payment_status",
                quote_sql_literal("paid"),
                self.order_status_sql(),
            );
            payments.set_field_mapping("status", source, Proven);
            payments.set_status_values("succeeded", vec!["paid".to_owned()], Guess);
        }
        let cancelled =
            (!self.order.ended.is_empty()).then_some(("failed", ORDER_CANCELLED_STATUS));
        for (state, word) in [("open", STATUS_FOR_UNPAID_ORDER)]
            .into_iter()
            .chain(cancelled)
        {
            let basis = payments
                .field_mapping_for_role(state)
                .map_or(Proven, |entry| entry.basis);
            let words = [payments.mapped_values(state), &[word.to_owned()]].concat();
            payments.set_status_values(state, words, basis);
        }
    }

    fn order_status_sql(&self) -> String {
        let ended = &self.order.ended;
        match self.order.status.as_ref().filter(|_| !ended.is_empty()) {
            Some(status) => format!(
                "CASE WHEN o.{} THEN '{ORDER_CANCELLED_STATUS}' ELSE '{STATUS_FOR_UNPAID_ORDER}' END",
                status.in_list_sql(ended)
            ),
            None => quote_sql_literal(STATUS_FOR_UNPAID_ORDER),
        }
    }

    fn unpaid_order_rows_sql(&self, unpaid: &UnpaidOrders) -> String {
        let table = &self.hop.table;
        let mut conditions = vec![format!(
            "NOT EXISTS (SELECT 1 FROM {} p WHERE {})",
            self.table.written,
            self.hop.condition_sql("o", "p")
        )];
        conditions.extend(unpaid.total.iter().map(|total| format!("{total} > 0")));
        // An order that is paid without a payment row was free, or was settled in another way.
        let is_paid = self.order.paid_condition();
        conditions.extend(is_paid.map(|is_paid| format!("(o.{is_paid}) IS NOT TRUE")));
        let outputs: Vec<&str> = self
            .outputs
            .iter()
            .map(|output| output.of_order.as_str())
            .collect();
        format!(
            "SELECT {}\nFROM {table} o\nWHERE {}\n",
            outputs.join(",\n  "),
            conditions.join("\n  AND ")
        )
    }
}

fn cast_to_text(sql: String) -> String {
    sql + "::text"
}

/// Whether the payments' table mapping uses the column, directly or in an SQL expression.
fn is_column_mapped(payments: &ProposedTableMapping, column: &CatalogueColumn) -> bool {
    payments.field_mapped_to_column(&column.name).is_some()
        || payments.entries.iter().any(|entry| {
            matches!(&entry.source, ColumnRoleSource::Sql(sql) | ColumnRoleSource::Where(sql) if sql.contains(&column.written))
        })
}
