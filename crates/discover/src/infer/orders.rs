//! Follows a payment to its order: the code that customers quote, the currency, the total and whether it is paid.

pub(crate) mod reference;
pub(crate) mod states;
pub(crate) mod total;

use std::collections::BTreeMap;

use mapping::{ColumnRoleSource, Relation};
use vocabulary as names;

use super::basis::Basis::{Answered, Guess, Proven};
use super::conventional;
use super::field::{self, ForeignKeyJoin, OwnOrParentTableColumn, ParentTable};
use super::payments::Payments;
use super::proposal::ProposedTableMapping;
use crate::ask::Answers;
use crate::sample::catalogue::{CatalogueColumn, Index, Table};
use crate::sample::row::{self, Row};
use crate::sample::{Sample, Sampled};
use total::TotalFit;

/// From this many orders with several payments on, a guessed order may be something else, such as a product.
const MIN_ORDERS_WITH_SEVERAL_PAYMENTS: usize = 3;

/// The orders that the payments belong to. They may be the payments' own rows.
#[derive(Debug, Clone, PartialEq)]
pub struct DiscoveredOrderTable {
    pub table: Table,
    pub mapping: ProposedTableMapping,
    /// The foreign key from a payment to its order, or `None` where one row is both.
    pub(crate) hop: Option<ForeignKeyJoin>,
    /// The column whose values the payments have as their `order_id`.
    pub(crate) key: CatalogueColumn,
    /// Whether two tenants have orders with the same id, and the mapping has to join both to identify an order.
    is_numbered_per_scope: bool,
    pub(crate) totals: Vec<TotalFit>,
}

/// How many of the sampled orders have a paid payment, and how many have several.
#[derive(Debug, Clone, Copy, Default)]
pub struct PaidOrderCounts {
    pub paid: usize,
    pub several: usize,
}

impl PaidOrderCounts {
    /// Says that an order is paid once if a constraint does. The rows cannot show whether several payments are
    /// renewals or the very double charges that the console is for. Returns the counts that still apply.
    pub(crate) fn apply(self, table: &Table, payments: &mut ProposedTableMapping) -> Self {
        // A guessed column that most payments share is a product or an account, and would make them all double payments.
        if payments.is_guess("order_id")
            && self.several >= MIN_ORDERS_WITH_SEVERAL_PAYMENTS
            && self.several * 2 > self.paid
        {
            payments.remove_field_mapping("order_id");
            return Self::default();
        }
        let order = payments
            .column("order_id")
            .and_then(|name| table.column(name));
        let paid = payments.mapped_values("succeeded");
        let keeps_paid_rows_apart = |index: &Index| {
            index.columns.len() == 1
                && index.only.as_ref().is_none_or(|only| {
                    !paid.is_empty()
                        && !only.contains("<>")
                        && !only.contains(" AND ")
                        && paid
                            .iter()
                            .all(|status| only.contains(&format!("'{status}'")))
                })
        };
        let is_proven =
            order.is_some_and(|order| table.unique_indexes_with(order).any(keeps_paid_rows_apart));
        if is_proven && self.several == 0 && payments.is_unsettled("order_paid") {
            payments.set_field_mapping(
                "order_paid",
                ColumnRoleSource::One("once".to_owned()),
                Proven,
            );
        }
        self
    }
}

pub(crate) fn count_paid(sample: &Sample, payments: &Payments) -> Sampled<PaidOrderCounts> {
    let tenant = payments.table.tenant_column();
    let orders = payments.values(sample, "order_id")?.into_iter();
    let mut counts: BTreeMap<_, usize> = BTreeMap::new();
    for ((order, row), is_paid) in orders
        .zip(&payments.rows)
        .zip(payments.are_in(sample, &["succeeded"])?)
    {
        if let (Some(order), true) = (order, is_paid) {
            let tenant = tenant.and_then(|column| row::column_text(row, &column.name));
            *counts.entry((tenant, order)).or_default() += 1;
        }
    }
    let several = counts.values().filter(|count| **count > 1).count();
    Ok(PaidOrderCounts {
        paid: counts.len(),
        several,
    })
}

/// A sampled order with what its payments say.
pub(crate) struct SampledOrder<'r> {
    pub row: &'r Row,
    /// The sum of its paid payments, if it has any.
    pub paid: Option<f64>,
}

/// Returns the table that the payments' `order_id` refers to.
pub(crate) fn parent<'t>(sample: &'t Sample, payments: &'t Payments) -> Option<ParentTable<'t>> {
    let column = payments.mapping.column("order_id")?;
    field::parent_table_of_column(&payments.table, column, &sample.tables)
}

pub(crate) fn describe(
    sample: &Sample,
    payments: &Payments,
    answers: &Answers,
) -> Sampled<Option<DiscoveredOrderTable>> {
    let Some(parent) = parent(sample, payments) else {
        return describe_own_rows(sample, payments);
    };
    if answers.declines("orders.from") {
        return Ok(None);
    }
    let table = parent.table;
    let mut rows = sample.newest_rows(table)?.to_vec();
    let older = parent
        .parents_of(sample, &payments.rows)?
        .into_iter()
        .flatten();
    row::extend(
        &mut rows,
        &older.cloned().collect::<Vec<_>>(),
        table.row_key(),
    );
    let mut order =
        DiscoveredOrderTable::new(table, &rows, parent.target, Some(parent.foreign_key_join()));
    // A tenant that both primary keys have is part of every query already.
    let [own_tenant, order_tenant] =
        [&payments.table, table].map(|table| table.tenant_column().map(|column| &column.name));
    let is_tenant_carried = own_tenant.is_some() && own_tenant == order_tenant;
    order.is_numbered_per_scope = !parent.scope.is_empty()
        && !is_tenant_carried
        && has_repeated_values(sample, table, parent.target, &rows)?;
    let mapping = &mut order.mapping;
    let currency = table.column_named(names::CURRENCY, CatalogueColumn::is_word);
    if let Some(column) =
        currency.filter(|column| conventional::holds_currencies(&rows, &column.name))
    {
        mapping.set_field_mapping("currency", column.source(), Guess);
    }
    let sampled = with_payments(sample, payments, &parent, &rows)?;
    for claim in states::find(table, &sampled) {
        mapping.accept(claim);
    }
    answers.apply(Relation::Orders, mapping);
    let is_paid = match mapping.sql_condition_for_states(table, &["paid"]) {
        Some(condition) => sample.test(table, &rows, &condition)?,
        None => vec![true; rows.len()],
    };
    let paid = sampled.iter().zip(is_paid).filter(|(_, is_paid)| *is_paid);
    let paid: Vec<&SampledOrder<'_>> = paid.map(|(order, _)| order).collect();
    order.totals = total::compare(
        table,
        &paid,
        payments.mapping.column("amount_unit").unwrap_or("minor"),
    );
    let answered = mapping
        .has("total")
        .then(|| mapping.column("total").unwrap_or_default());
    for claim in total::claims(&order.totals, answered) {
        mapping.accept(claim);
    }
    Ok(Some(order))
}

/// Orders that are their own payment rows are identified by their code, unless that would merge two of them.
fn describe_own_rows(
    sample: &Sample,
    payments: &Payments,
) -> Sampled<Option<DiscoveredOrderTable>> {
    let (table, rows) = (&payments.table, &payments.rows);
    if !names::ORDERS.has_table(&table.name) {
        return Ok(None);
    }
    let id = payments.mapping.column("id");
    let Some(id) = id.and_then(|name| table.column(name)) else {
        return Ok(None);
    };
    let mut order = DiscoveredOrderTable::new(table, rows, id, None);
    let Some(code) = order.code() else {
        return Ok(Some(order));
    };
    let is_scoped = !table.is_unique(code) && table.unique_indexes_with(code).next().is_some();
    let is_always_set = code.required || row::texts(rows, &code.name).all(|code| code.is_some());
    if !is_scoped && is_always_set && !has_repeated_values(sample, table, code, rows)? {
        order.key = code.clone();
        order.mapping.remove_field_mapping("code");
    }
    Ok(Some(order))
}

/// Whether any of the values that these rows have in a column is in two rows of the table.
fn has_repeated_values(
    sample: &Sample,
    table: &Table,
    column: &CatalogueColumn,
    rows: &[Row],
) -> Sampled<bool> {
    let found = sample.rows_with(table, &[(column, row::distinct_texts(rows, &column.name))])?;
    Ok(row::distinct_texts(found, &column.name).len() < found.len())
}

fn with_payments<'r>(
    sample: &Sample,
    payments: &Payments,
    parent: &ParentTable<'_>,
    orders: &'r [Row],
) -> Sampled<Vec<SampledOrder<'r>>> {
    let (table, mapping) = (&payments.table, &payments.mapping);
    let rows = parent.children_of(sample, table, orders)?;
    let is_paid = mapping.test_states(sample, table, rows, &["succeeded"])?;
    let amount = mapping.mapped_field_sql(table, "amount");
    let amounts = sample.evaluate(table, rows, amount.as_deref().unwrap_or("NULL"))?;
    let mut sums: BTreeMap<_, f64> = BTreeMap::new();
    for ((row, is_paid), amount) in rows.iter().zip(is_paid).zip(amounts) {
        if is_paid {
            let amount: Option<f64> = amount.and_then(|amount| amount.parse().ok());
            *sums.entry(parent.key_in(row)).or_default() += amount.unwrap_or_default();
        }
    }
    let sampled = orders.iter().map(|row| SampledOrder {
        row,
        paid: sums.get(&parent.key_of(row)).copied(),
    });
    Ok(sampled.collect())
}

impl DiscoveredOrderTable {
    /// A column that many orders have the same value in is no code, whatever its name.
    fn new(
        table: &Table,
        rows: &[Row],
        key: &CatalogueColumn,
        hop: Option<ForeignKeyJoin>,
    ) -> Self {
        let mut mapping = ProposedTableMapping::new(table, Proven);
        let mut codes = table
            .columns_named(names::ORDER_CODE, CatalogueColumn::may_be_id)
            .into_iter();
        let code = codes.find(|code| {
            *code != key
                && !table.holds_provider_ids(code)
                && row::distinct_texts(rows, &code.name).len() * 10
                    >= row::texts(rows, &code.name).flatten().count() * 9
        });
        if let Some(code) = code {
            let basis = if table.is_unique(code) { Proven } else { Guess };
            mapping.set_field_mapping("code", code.source(), basis);
        }
        Self {
            table: table.clone(),
            mapping,
            hop,
            key: key.clone(),
            is_numbered_per_scope: false,
            totals: Vec::new(),
        }
    }

    /// The column with the code that customers quote.
    pub(crate) fn code(&self) -> Option<&CatalogueColumn> {
        self.table.column(self.mapping.column("code")?)
    }

    /// Returns the SQL expression that reads a field of a payment's order. The payment's table must have the alias `t`.
    pub(crate) fn order_field_sql_for_payment(&self, field: &OwnOrParentTableColumn) -> String {
        match &self.hop {
            Some(hop) => hop.subquery_sql(&field.value_sql_for_alias("o"), "o", "t"),
            None => field.value_sql_for_alias("t"),
        }
    }

    /// Returns the SQL of the order's id for a payment `t` and for an order `t`, if it takes the tenant too.
    pub(crate) fn derived_ids(&self) -> Option<(String, String)> {
        if !self.is_numbered_per_scope {
            return None;
        }
        let hop = self.hop.as_ref()?;
        let scope = hop.scope.iter();
        let (own, theirs): (String, String) = scope
            .map(|(own, target)| {
                (
                    format!("t.{own} || ':' || "),
                    format!("t.{target} || ':' || "),
                )
            })
            .unzip();
        Some((
            format!("{own}t.{}", hop.column),
            format!("{theirs}t.{}", hop.target),
        ))
    }

    /// Counts a status as paid, because paying sets it. It is then added to a list that the file already has.
    pub fn add_paid_status(&mut self, column: &str, status: String) {
        let mut paid = self.mapping.mapped_values("paid").to_vec();
        let is_condition = self.mapping.has("paid") && paid.is_empty();
        if self.mapping.column("status") == Some(column) && !is_condition && !paid.contains(&status)
        {
            paid.push(status);
            self.mapping.set_status_values("paid", paid, Answered);
        }
    }

    /// Returns the `orders` section of the table mapping, or `None` if it would add nothing.
    pub(crate) fn orders_table_mapping(&self) -> Option<ProposedTableMapping> {
        let mut mapping = self.mapping.clone();
        if mapping.mapped_values("paid").is_empty() && mapping.basis_of("status") != Some(Answered)
        {
            mapping.remove_field_mapping("status");
        }
        if mapping.entries.is_empty() {
            return None;
        }
        let id = self
            .derived_ids()
            .map_or_else(|| self.key.source(), |(_, id)| ColumnRoleSource::Sql(id));
        mapping.set_field_mapping("id", id, Proven);
        Some(mapping)
    }
}
