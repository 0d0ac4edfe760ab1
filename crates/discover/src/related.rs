//! Reads what the rows and the neighbouring tables add to the payments: provider ids, methods and orders.

use super::Inspector;
use super::catalogue::Table;
use super::evidence::Certainty::{Sure, Unsure};
use super::evidence::choose;
use super::field::{self, Field};
use super::lexicon::Sense as S;
use super::methods::Methods;
use super::names::senses;
use super::order::{Joins, Order};
use super::proposal::Relation;
use super::provider_ids::{self, IdPlace};
use super::states::is_hold;
use super::{Discovery, payment_table, roles};
use mapping::Source;

/// How many tables are searched for provider ids, among the candidates for the payments and among their child tables.
const MOST_SEARCHED: usize = 8;

const SAMPLE: usize = 2_000;

/// What is known about the payments beyond their own columns.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Related {
    /// Whether the provider's ids were recognised by their values. They are Stripe's then.
    pub has_stripe_ids: bool,
    pub methods: Option<Methods>,
    /// The adapter of the provider that the ids show, where no column names the provider.
    pub only_provider: Option<&'static str>,
    pub order: Option<Order>,
    /// Set where the payment row is written only after the customer has paid.
    pub unpaid_orders: Option<UnpaidOrders>,
}

/// Orders that stand in for the payment row that they do not have yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct UnpaidOrders {
    /// How many of the recent orders have no payment row.
    pub count: usize,
    /// The SQL of an order's total, for the alias `o`.
    pub(super) total: Option<String>,
}

impl Inspector<'_> {
    /// Searches the likely tables for provider ids, which then speak for their table and their column.
    pub(super) async fn find_provider_ids(&self, tables: &mut [Table], chosen: Option<&str>) {
        let mut likely = payment_table::likely(tables, MOST_SEARCHED);
        likely.extend(chosen.map(str::to_owned));
        for table in tables
            .iter_mut()
            .filter(|table| likely.contains(&table.written))
        {
            table.ids = self.search_ids(table).await;
        }
    }

    async fn search_ids(&self, table: &Table) -> Vec<IdPlace> {
        provider_ids::find(table, &self.recent_rows(table).await)
    }

    /// Takes the provider's id from a child table, such as one of gateway responses, if the payments have none.
    pub(super) async fn find_ids_in_children(&self, found: &mut Discovery) {
        found.related.has_stripe_ids = false;
        let Some((table, payments)) = found.payments() else {
            return;
        };
        if !table.ids.is_empty() {
            // Ids that only look like the provider's may have lost to a column that is named like them.
            let named = payments
                .column("provider_ref")
                .and_then(|name| table.column(name));
            found.related.has_stripe_ids = named.is_none_or(|column| table.holds_ids(column));
            return;
        }
        let has_sure_id = payments
            .get("provider_ref")
            .is_some_and(|entry| entry.certainty == Sure);
        if let Some(id) = payments.sql(table, "provider_ref").filter(|_| has_sure_id) {
            let has_value = format!("({id})::text <> ''");
            if !self
                .read_values(table, &[id], &has_value, 1)
                .await
                .is_empty()
            {
                return;
            }
        }
        let children = found.tables.iter().filter(|child| {
            let name = senses(&child.name);
            !name.contains(&Some(S::Refund))
                && !name.contains(&Some(S::Outbox))
                && found
                    .proposal
                    .records
                    .as_ref()
                    .is_none_or(|records| records.from != child.written)
        });
        let with_key = children.filter_map(|child| {
            let parents = field::parents(child, &found.tables);
            let parent = parents
                .iter()
                .find(|parent| parent.table.written == table.written)?;
            Some((child, parent.hop()))
        });
        let mut source = None;
        for (child, hop) in with_key.take(MOST_SEARCHED).collect::<Vec<_>>() {
            let places = self.search_ids(child).await;
            source = newest_id_sql(child, &hop, &places);
            if source.is_some() {
                break;
            }
        }
        if let Some((sql, payments)) = source.zip(found.proposal.payments.as_mut()) {
            payments.set("provider_ref", Source::Sql(sql), Unsure);
            found.related.has_stripe_ids = true;
        }
    }

    pub(super) async fn put_methods(&self, found: &mut Discovery) {
        let Some((table, payments)) = found.payments() else {
            return;
        };
        let has_stripe_ids = found.related.has_stripe_ids;
        let methods = self
            .find_methods(table, payments, &found.tables, has_stripe_ids)
            .await;
        if let Some(payments) = &mut found.proposal.payments {
            match &methods {
                Some(methods)
                    if has_stripe_ids || payments.column("provider") != Some(&methods.column) =>
                {
                    payments.set("provider", Source::One(methods.column.clone()), Sure);
                }
                Some(_) => {}
                // The column has too many values to name providers.
                None => drop(payments.remove("provider")),
            }
        }
        found.related.only_provider = match methods {
            None if !has_stripe_ids => self.find_only_provider(found).await,
            None | Some(_) => None,
        };
        found.related.methods = methods;
    }

    /// Follows `order_id` to the order. Call it again after a person has corrected the proposal.
    pub async fn follow_order(&self, found: &mut Discovery) {
        let Some(payments) = found.payments() else {
            found.related = Related::default();
            return;
        };
        let joins = found.joins();
        let order = self.find_order(payments, &found.tables).await;
        let mut unpaid_orders = None;
        if let Some(order) = order.as_ref().filter(|_| joins == Joins::Allowed)
            && order.without_payment > 0
            && choose(&roles::CREATED, &order.table, &[]).is_some()
            && self.writes_payment_last(found, payments).await
        {
            unpaid_orders = Some(UnpaidOrders {
                count: order.without_payment,
                total: self.find_total(order, payments).await,
            });
        }
        found.related.order = order;
        found.related.unpaid_orders = unpaid_orders;
    }

    /// Whether the provider's payments get their row only with their result. An authorised payment has its result, and a
    /// bank transfer may wait in any shop.
    async fn writes_payment_last(
        &self,
        found: &Discovery,
        (table, payments): (&Table, &Relation),
    ) -> bool {
        let unfinished = payments.condition(table, super::proposal::UNFINISHED);
        let or_null = |sql: Option<String>| sql.unwrap_or_else(|| "NULL".to_owned());
        let methods = found.related.methods.as_ref();
        let expressions = [
            or_null(unfinished),
            or_null(payments.sql(table, "status")),
            or_null(methods.map(|methods| methods.name_sql().to_owned())),
        ];
        let others = methods
            .map(|methods| methods.others(super::STRIPE))
            .unwrap_or_default();
        let rows = self.read_values(table, &expressions, "true", SAMPLE).await;
        let was_written_first = rows.iter().any(|row| {
            row.is_true(0)
                && !row.get(1).is_some_and(is_hold)
                && !row.get(2).is_some_and(|method| others.contains(&method))
        });
        !rows.is_empty() && !was_written_first
    }
}

/// The subquery for the id in a payment's newest child row that has one.
fn newest_id_sql(child: &Table, hop: &field::Hop, places: &[IdPlace]) -> Option<String> {
    let id = match provider_ids::source(child, &places.iter().collect::<Vec<_>>())? {
        Source::One(column) => Field::own(child.column(&column)?).sql("c"),
        Source::Sql(sql) => sql,
        Source::Many(_)
        | Source::Value(_)
        | Source::Where(_)
        | Source::Template(_)
        | Source::Parts(_) => return None,
    };
    let newest = choose(&roles::CREATED, child, &[])
        .map(|(column, _)| column)
        .or(child.primary_column())
        .map(|column| format!(" ORDER BY c.{} DESC", column.written))
        .unwrap_or_default();
    Some(format!(
        "(SELECT {id} FROM {} c WHERE c.{} = t.{} AND {}{newest} LIMIT 1)",
        child.written,
        hop.column,
        hop.target,
        provider_ids::id_condition(&format!("({id})"))
    ))
}
