//! Follows a payment to its order: the code that customers quote, the currency, the e-mail address and whether it is paid.

pub(crate) mod reference;
pub(crate) mod states;
pub(crate) mod total;

use std::collections::BTreeMap;

use mapping::ColumnRoleSource;

use super::basis::Basis::{self, Guess, Proven};
use super::field::{self, ForeignKeyJoin, OwnOrParentTableColumn, ParentTable};
use super::names::identity;
use super::names::scoring::{ColumnProperty, column_properties};
use super::payments::Payments;
use super::proposal::ProposedTableMapping;
use crate::sample::catalogue::{CatalogueColumn, Table};
use crate::sample::place::Place;
use crate::sample::row::{self, Row};
use crate::sample::{Sample, Sampled};
use total::OrderTotal;

/// From this many orders with several payments on, a guessed order may be something else, such as a product.
const MIN_ORDERS_WITH_SEVERAL_PAYMENTS: usize = 3;

/// The orders that the payments belong to. They may be the payments' own rows.
#[derive(Debug, Clone, PartialEq)]
pub struct DiscoveredOrderTable {
    pub table: Table,
    /// The foreign key from a payment to its order, or `None` where one row is both.
    pub(crate) hop: Option<ForeignKeyJoin>,
    /// The column of the orders table that the payments' foreign key references.
    pub(crate) target: CatalogueColumn,
    /// The column of the orders table that is mapped as `order_id`. It is the column that payments refer to, unless the
    /// provider identifies the order by another column.
    pub(crate) key: CatalogueColumn,
    /// Whether two tenants have orders with the same id, and the mapping has to join both to identify an order.
    is_numbered_per_scope: bool,
    /// The column with the order code that customers quote.
    pub code: Option<CatalogueColumn>,
    /// The SQL expression for the order number that customers quote, if that number is stored inside a JSON column.
    code_in_document: Option<String>,
    pub(crate) currency: Option<(OwnOrParentTableColumn, Basis)>,
    pub(crate) email: Option<OwnOrParentTableColumn>,
    pub(crate) customer_id: Option<String>,
    pub(crate) status: Option<CatalogueColumn>,
    pub(crate) paid: Option<ColumnRoleSource>,
    pub(crate) paid_basis: Basis,
    /// The order's total, if the paid orders prove it.
    pub(crate) total: Option<OrderTotal>,
}

/// How many of the sampled orders have a paid payment, and how many have several.
#[derive(Debug, Clone, Copy, Default)]
pub struct PaidOrderCounts {
    pub paid: usize,
    pub several: usize,
}

impl PaidOrderCounts {
    /// Proposes that an order is paid once if some were paid several times, as a guess. The rows cannot show whether
    /// those are renewals or the very double charges that the console is for. Returns the counts that still apply.
    pub(crate) fn apply(self, payments: &mut ProposedTableMapping) -> Self {
        // A guessed column that most payments share is a product or an account, and would make them all double payments.
        if payments.is_guess("order_id")
            && self.several >= MIN_ORDERS_WITH_SEVERAL_PAYMENTS
            && self.several * 2 > self.paid
        {
            payments.remove_field_mapping("order_id");
            return Self::default();
        }
        if self.several > 0 && payments.is_unsettled("order_paid") {
            payments.set_field_mapping(
                "order_paid",
                ColumnRoleSource::One("once".to_owned()),
                Guess,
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
    pub payments: usize,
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
) -> Sampled<Option<DiscoveredOrderTable>> {
    let (table, mapping) = (&payments.table, &payments.mapping);
    let own_code = identity::find_order_code_column(table).map(|code| code.name.as_str());
    if identity::is_order_table(table)
        && mapping
            .column("order_id")
            .is_none_or(|name| Some(name) == own_code)
    {
        return describe_own_rows(sample, payments);
    }
    let Some(parent) = parent(sample, payments) else {
        return Ok(None);
    };
    let mut order =
        DiscoveredOrderTable::new(parent.table, parent.target, Some(parent.foreign_key_join()));
    order.currency = field::find_currency_field(parent.table, &sample.tables);
    let mut rows = sample.newest_rows(parent.table)?.to_vec();
    let older = parent
        .parents_of(sample, &payments.rows)?
        .into_iter()
        .flatten();
    row::extend(
        &mut rows,
        &older.cloned().collect::<Vec<_>>(),
        parent.table.row_key(),
    );

    // A tenant that both primary keys have is part of every query already.
    let [own_tenant, order_tenant] =
        [table, parent.table].map(|table| table.tenant_column().map(|column| &column.name));
    let is_tenant_carried = own_tenant.is_some() && own_tenant == order_tenant;
    order.is_numbered_per_scope = !parent.scope.is_empty()
        && !is_tenant_carried
        && has_repeated_values(sample, parent.table, parent.target, &rows)?;
    if order.code.is_none() {
        let places = Place::all(parent.table, &rows);
        let is_number = |key: &str| reference::is_order_number_name(key) || key == "number";
        order.code_in_document =
            reference::order_number_in_documents(&places, rows.len(), is_number);
    }
    let sampled = with_payments(sample, payments, &parent, &rows)?;
    let states = states::find(parent.table, &sampled);
    (order.status, order.paid) = (states.status, states.paid);
    let is_paid = match order.paid_condition() {
        Some(condition) => sample.test(parent.table, &rows, &condition)?,
        None => vec![true; rows.len()],
    };
    let paid = sampled.iter().zip(is_paid).filter(|(_, is_paid)| *is_paid);
    order.total = total::find_proven(&order, paid.map(|(order, _)| order));
    Ok(Some(order))
}

/// Orders that are their own payment rows are identified by their code, unless that is unique only within a shop and
/// would merge orders.
fn describe_own_rows(
    sample: &Sample,
    payments: &Payments,
) -> Sampled<Option<DiscoveredOrderTable>> {
    let table = &payments.table;
    let Some(id) = payments
        .mapping
        .column("id")
        .and_then(|name| table.column(name))
    else {
        return Ok(None);
    };
    let mut order = DiscoveredOrderTable::new(table, id, None);
    let Some(code) = &order.code else {
        return Ok(Some(order));
    };
    let facts = column_properties(table, code);
    let has = |any: [ColumnProperty; 2]| any.iter().any(|fact| facts.contains(fact));
    let is_declared = has([ColumnProperty::Primary, ColumnProperty::Unique]);
    let is_scoped = !is_declared && has([ColumnProperty::InPrimary, ColumnProperty::InUnique]);
    let is_always_set = !payments.rows.is_empty()
        && row::texts(&payments.rows, &code.name).all(|code| code.is_some());
    if (is_declared && code.required)
        || (!is_scoped
            && is_always_set
            && !has_repeated_values(sample, table, code, &payments.rows)?)
    {
        order.key = code.clone();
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
    let mut sampled: Vec<SampledOrder<'r>> = orders
        .iter()
        .map(|row| SampledOrder {
            row,
            payments: 0,
            paid: None,
        })
        .collect();
    let positions: BTreeMap<_, usize> = orders
        .iter()
        .map(|row| parent.key_of(row))
        .zip(0..)
        .collect();
    for ((row, is_paid), amount) in rows.iter().zip(is_paid).zip(amounts) {
        let position = positions.get(&parent.key_in(row));
        let Some(order) = position.and_then(|position| sampled.get_mut(*position)) else {
            continue;
        };
        order.payments += 1;
        if is_paid {
            let amount: Option<f64> = amount.and_then(|amount| amount.parse().ok());
            *order.paid.get_or_insert_default() += amount.unwrap_or_default();
        }
    }
    Ok(sampled)
}

impl DiscoveredOrderTable {
    fn new(table: &Table, target: &CatalogueColumn, hop: Option<ForeignKeyJoin>) -> Self {
        Self {
            table: table.clone(),
            hop,
            target: target.clone(),
            key: target.clone(),
            code: identity::find_order_code_column(table).cloned(),
            code_in_document: None,
            is_numbered_per_scope: false,
            currency: None,
            email: None,
            customer_id: None,
            status: None,
            paid: None,
            paid_basis: Proven,
            total: None,
        }
    }

    /// Returns the SQL expression that reads a field of a payment's order. The payment's table must have the alias `t`.
    pub(crate) fn order_field_sql_for_payment(&self, field: &OwnOrParentTableColumn) -> String {
        match &self.hop {
            Some(hop) => hop.subquery_sql(&field.value_sql_for_alias("o"), "o", "t"),
            None => field.value_sql_for_alias("t"),
        }
    }

    /// Returns the SQL of the order's id for a payment `t` and for an order `t`, if no single column of the payment
    /// holds it.
    pub(crate) fn derived_ids(&self) -> Option<(String, String)> {
        let hop = self
            .hop
            .as_ref()
            .filter(|hop| self.is_numbered_per_scope || hop.pattern.is_some())?;
        let scope = hop.scope.iter().filter(|_| self.is_numbered_per_scope);
        let (own, theirs): (String, String) = scope
            .map(|(own, target)| {
                (
                    format!("t.{own} || ':' || "),
                    format!("t.{target} || ':' || "),
                )
            })
            .unzip();
        Some((
            own + &hop.value_sql("t"),
            format!("{theirs}t.{}", hop.target),
        ))
    }

    /// Counts a status as paid, because paying sets it. It is then added to a list that the file already has.
    pub fn add_paid_status(&mut self, column: &str, status: String) {
        if self.status.as_ref().is_some_and(|own| own.name == column)
            && let ColumnRoleSource::Many(paid) =
                self.paid.get_or_insert(ColumnRoleSource::Many(Vec::new()))
            && !paid.contains(&status)
        {
            paid.push(status);
            self.paid_basis = Basis::Answered;
        }
    }

    /// The SQL condition that an order is paid.
    pub(crate) fn paid_condition(&self) -> Option<String> {
        match (self.paid.as_ref()?, &self.status) {
            (ColumnRoleSource::Where(condition), _) => Some(condition.clone()),
            (ColumnRoleSource::Many(words), Some(status)) => Some(status.in_list_sql(words)),
            _ => None,
        }
    }

    pub(crate) fn is_numbered_per_scope(&self) -> bool {
        self.is_numbered_per_scope
    }

    /// Returns the `orders` section of the table mapping, or `None` if it would add nothing.
    pub(crate) fn orders_table_mapping(&self) -> Option<ProposedTableMapping> {
        let one = |column: &CatalogueColumn| ColumnRoleSource::One(column.name.clone());
        let mut relation = ProposedTableMapping::new(&self.table, Proven);
        if let Some(code) = self.code.as_ref().filter(|code| **code != self.key) {
            relation.set_field_mapping("code", one(code), Proven);
        } else if let Some(sql) = &self.code_in_document {
            relation.set_field_mapping("code", ColumnRoleSource::Sql(sql.clone()), Proven);
        }
        if let Some((currency, basis)) = &self.currency {
            relation.set_field_mapping("currency", currency.to_mapped_source(), *basis);
        }
        if let Some(column) = &self.customer_id {
            let source = ColumnRoleSource::One(column.clone());
            relation.set_field_mapping("customer_id", source, Proven);
        }
        if let Some(email) = &self.email {
            relation.set_field_mapping("email", email.to_mapped_source(), Proven);
        }
        if let Some(paid) = &self.paid {
            if let (ColumnRoleSource::Many(_), Some(status)) = (paid, &self.status) {
                relation.set_field_mapping("status", one(status), Proven);
            }
            relation.set_field_mapping("paid", paid.clone(), self.paid_basis);
        }
        let adds_something = !relation.entries.is_empty() || self.total.is_some();
        let scoped = self.derived_ids().filter(|_| self.is_numbered_per_scope);
        let id = scoped.map_or_else(|| one(&self.key), |(_, id)| ColumnRoleSource::Sql(id));
        relation.set_field_mapping("id", id, Proven);
        adds_something.then_some(relation)
    }
}
