//! Reads what the rows and the neighbouring tables add to the payments: provider ids, methods and orders.

use super::DatabaseInspector;
use super::basis::Basis::{Guess, Proven};
use super::catalogue::Table;
use super::evidence::best_scoring_column;
use super::field::{self, OwnOrParentTableColumn};
use super::lexicon::WordMeaning as S;
use super::methods::PaymentMethodColumn;
use super::names::name_meanings;
use super::order::{DiscoveredOrderTable, PaymentJoinPolicy};
use super::proposal::ProposedTableMapping;
use super::provider_ids::{self, ProviderIdLocation};
use super::states::is_authorisation_hold_status;
use super::{DiscoveredDatabase, payment_table, roles};
use mapping::ColumnRoleSource;

/// The maximum number of tables that are searched for provider ids. The limit applies to the candidates for the
/// payments table, and separately to its child tables.
const MAX_SEARCHED_TABLES: usize = 8;

const SAMPLE_ROW_COUNT: usize = 2_000;

/// What was discovered about the payments from their rows and from related tables: provider ids, payment methods and
/// orders.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct DiscoveredPaymentRelations {
    /// Whether the provider ids were recognised by the format of their values, in which case they are Stripe ids.
    pub has_stripe_ids: bool,
    pub methods: Option<PaymentMethodColumn>,
    /// The name of the provider adapter that was inferred from the stored provider ids, if no column names the
    /// provider.
    pub only_provider: Option<&'static str>,
    pub order: Option<DiscoveredOrderTable>,
    /// The orders that have no payment row yet. This field is set only if the service inserts the payment row after the
    /// customer has paid.
    pub unpaid_orders: Option<UnpaidOrders>,
}

/// Describes the orders that have no payment row yet. Each such order is used in place of its missing payment row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnpaidOrders {
    /// How many of the recent orders have no payment row.
    pub count: usize,
    /// The SQL of an order's total, for the alias `o`.
    pub(super) total: Option<String>,
}

impl DatabaseInspector<'_> {
    /// Searches the likely tables for provider ids, which then count as evidence for their table and their column.
    pub(super) async fn find_provider_ids(&self, tables: &mut [Table], chosen: Option<&str>) {
        let mut likely = payment_table::likely_payment_table_names(tables, MAX_SEARCHED_TABLES);
        likely.extend(chosen.map(str::to_owned));
        for table in tables
            .iter_mut()
            .filter(|table| likely.contains(&table.written))
        {
            table.ids = self.search_table_for_provider_ids(table).await;
        }
    }

    async fn search_table_for_provider_ids(&self, table: &Table) -> Vec<ProviderIdLocation> {
        provider_ids::find_provider_id_locations(table, &self.recent_rows(table).await)
    }

    /// If the payments table has no provider id, maps one from a child table, such as a table of gateway responses.
    pub(super) async fn find_provider_ids_in_child_tables(&self, found: &mut DiscoveredDatabase) {
        found.related.has_stripe_ids = false;
        let Some((table, payments)) = found.mapped_payments_table() else {
            return;
        };
        if !table.ids.is_empty() {
            // Ids that only look like the provider's may have lost to a column that is named like them.
            let named = payments
                .column("provider_ref")
                .and_then(|name| table.column(name));
            found.related.has_stripe_ids =
                named.is_none_or(|column| table.holds_provider_ids(column));
            return;
        }
        let has_sure_id = payments
            .field_mapping_for_role("provider_ref")
            .is_some_and(|entry| entry.basis != Guess);
        if let Some(id) = payments
            .mapped_field_sql(table, "provider_ref")
            .filter(|_| has_sure_id)
        {
            let has_value = format!("({id})::text <> ''");
            if !self
                .evaluate_sql_on_newest_rows(table, &[id], &has_value, 1)
                .await
                .is_empty()
            {
                return;
            }
        }
        let children = found.tables.iter().filter(|child| {
            !name_meanings(&child.name).contains(&Some(S::Outbox))
                && found
                    .proposal
                    .records
                    .as_ref()
                    .is_none_or(|records| records.from != child.written)
        });
        let with_key = children.filter_map(|child| {
            let parents = field::parent_tables(child, &found.tables);
            let parent = parents
                .iter()
                .find(|parent| parent.table.written == table.written)?;
            Some((child, parent.foreign_key_join()))
        });
        let mut source = None;
        for (child, hop) in with_key.take(MAX_SEARCHED_TABLES).collect::<Vec<_>>() {
            let mut places = self.search_table_for_provider_ids(child).await;
            // A table of refunds names the charges of a few payments, but never a checkout. One of credits may do that.
            if name_meanings(&child.name).contains(&Some(S::Refund)) {
                places.retain(ProviderIdLocation::holds_only_checkout_sessions);
            }
            source = newest_provider_id_sql(child, &hop, &places);
            if source.is_some() {
                break;
            }
        }
        if let Some((sql, payments)) = source.zip(found.proposal.payments.as_mut()) {
            payments.set_field_mapping("provider_ref", ColumnRoleSource::Sql(sql), Guess);
            found.related.has_stripe_ids = true;
        }
    }

    pub(super) async fn map_payment_method_column(&self, found: &mut DiscoveredDatabase) {
        let Some((table, payments)) = found.mapped_payments_table() else {
            return;
        };
        let has_stripe_ids = found.related.has_stripe_ids;
        let methods = self
            .find_payment_method_column(table, payments, &found.tables, has_stripe_ids)
            .await;
        // A number or a UUID that leads to no name, such as the key of a gateway's account, names no provider.
        let methods = methods.filter(PaymentMethodColumn::has_names);
        if let Some(payments) = &mut found.proposal.payments {
            match &methods {
                Some(methods)
                    if has_stripe_ids || payments.column("provider") != Some(&methods.column) =>
                {
                    payments.set_field_mapping(
                        "provider",
                        ColumnRoleSource::One(methods.column.clone()),
                        Proven,
                    );
                }
                Some(_) => {}
                // The column has too many values to name providers.
                None => drop(payments.remove_field_mapping("provider")),
            }
        }
        found.related.only_provider = match methods {
            None if !has_stripe_ids => self.detect_sole_provider(found).await,
            None | Some(_) => None,
        };
        found.related.methods = methods;
    }

    /// Follows the payments' `order_id` to the orders table. Call it again after a person has corrected the proposed
    /// mapping.
    pub async fn discover_linked_orders(&self, found: &mut DiscoveredDatabase) {
        let payments = found.proposal.payments.as_ref();
        if payments.is_some_and(|payments| payments.column("order_id").is_some()) {
            self.find_order_reference(found).await;
        }
        self.count_orders_paid_twice(found).await;
        let Some(payments) = found.mapped_payments_table() else {
            found.related = DiscoveredPaymentRelations::default();
            return;
        };
        let joins = found.payment_join_policy();
        let order = self.find_order_table(payments, &found.tables).await;
        let mut unpaid_orders = None;
        if let Some(order) = order
            .as_ref()
            .filter(|_| joins == PaymentJoinPolicy::Allowed)
            && order.without_payment > 0
            && payments.1.field_mapping_for_role("succeeded").is_some()
            && best_scoring_column(&roles::CREATED_AT_COLUMN_RULES, &order.table, &[]).is_some()
            && self
                .is_payment_row_inserted_after_charge(found, payments)
                .await
        {
            unpaid_orders = Some(UnpaidOrders {
                count: order.without_payment,
                total: self.find_order_total_sql(order, payments).await,
            });
        }
        found.related.order = order;
        found.related.unpaid_orders = unpaid_orders;
    }

    /// Whether the service inserts a payment's row only after the provider has returned a result. An authorised payment
    /// counts as having a result, and waiting bank transfers are ignored because any shop may have them.
    async fn is_payment_row_inserted_after_charge(
        &self,
        found: &DiscoveredDatabase,
        (table, payments): (&Table, &ProposedTableMapping),
    ) -> bool {
        let unfinished =
            payments.sql_condition_for_states(table, super::proposal::UNFINISHED_STATES);
        let or_null = |sql: Option<String>| sql.unwrap_or_else(|| "NULL".to_owned());
        let methods = found.related.methods.as_ref();
        let expressions = [
            or_null(unfinished),
            or_null(payments.mapped_field_sql(table, "status")),
            or_null(methods.map(|methods| methods.name_sql().to_owned())),
        ];
        let others = methods
            .map(|methods| methods.methods_not_handled_by_provider(super::STRIPE))
            .unwrap_or_default();
        let rows = self
            .evaluate_sql_on_newest_rows(table, &expressions, "true", SAMPLE_ROW_COUNT)
            .await;
        let was_written_first = rows.iter().any(|row| {
            row.is_true(0)
                && !row.get(1).is_some_and(is_authorisation_hold_status)
                && !row.get(2).is_some_and(|method| others.contains(&method))
        });
        !rows.is_empty() && !was_written_first
    }
}

/// Returns the subquery for the provider id in a payment's newest child row that has one.
fn newest_provider_id_sql(
    child: &Table,
    hop: &field::ForeignKeyJoin,
    places: &[ProviderIdLocation],
) -> Option<String> {
    let id = match provider_ids::provider_id_mapping_with_fallbacks(
        child,
        &places.iter().collect::<Vec<_>>(),
    )? {
        ColumnRoleSource::One(column) => {
            OwnOrParentTableColumn::from_column_without_join(child.column(&column)?)
                .value_sql_for_alias("c")
        }
        ColumnRoleSource::Sql(sql) => sql,
        ColumnRoleSource::Many(_)
        | ColumnRoleSource::Value(_)
        | ColumnRoleSource::Where(_)
        | ColumnRoleSource::Template(_)
        | ColumnRoleSource::Parts(_) => return None,
    };
    let newest = best_scoring_column(&roles::CREATED_AT_COLUMN_RULES, child, &[])
        .map(|(column, _)| column)
        .or(child.primary_key_column())
        .map(|column| format!(" ORDER BY c.{} DESC", column.written))
        .unwrap_or_default();
    Some(format!(
        "(SELECT {id} FROM {} c WHERE {} AND {}{newest} LIMIT 1)",
        child.written,
        hop.condition_sql("t", "c"),
        provider_ids::looks_like_provider_id_sql(&format!("({id})"))
    ))
}
