//! Follows a payment to its order: the code that customers quote, the currency, the e-mail address and whether it is paid.

use std::collections::BTreeMap;

use super::Inspector;
use super::catalogue::{Column, Kind, Table};
use super::evidence::Certainty::{self, Sure};
use super::evidence::{Fact, choose, facts};
use super::field::{self, Field, Hop, Parent};
use super::identity::{self, is_same_word};
use super::lexicon::Sense as S;
use super::names::{senses, words};
use super::proposal::Relation;
use super::roles;
use super::states::{MappedState, marked, states};
use super::values::Values;
use mapping::Source;

const SAMPLE: usize = 2_000;

/// How many payments are compared with a table that no foreign key refers to.
const MATCHED: usize = 50;

/// An unfamiliar status means paid if it has this many paid orders for each unpaid one.
const NEARLY_ALL: usize = 20;

/// An unfamiliar status needs this many paid orders, or half of all of them.
const LEAST_PAID: usize = 5;

/// The orders that the payments belong to. They may be the payments' own rows.
#[derive(Debug, Clone, PartialEq)]
pub struct Order {
    pub table: Table,
    /// From a payment to its order; `None` where one row is both.
    pub(super) hop: Option<Hop>,
    /// The column that a payment refers to.
    pub(super) target: Column,
    /// The column that becomes `order_id`. It is the target, unless the provider knows the order by another one.
    pub(super) key: Column,
    /// The code that customers quote.
    pub code: Option<Column>,
    /// The SQL of that code, where it is a key of a JSON column.
    code_in_document: Option<String>,
    pub(super) currency: Option<(Field, Certainty)>,
    pub(super) email: Option<Field>,
    pub(super) status: Option<Column>,
    pub(super) paid: Option<Source>,
    /// The statuses of orders that were cancelled or have expired.
    pub(super) ended: Vec<String>,
    /// How many of the recent orders have no payment row.
    pub(super) without_payment: usize,
}

/// Whether the payments may be mapped as a SELECT. A service with idempotency keys keeps its table, so that `[finish]` can write it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Joins {
    Allowed,
    Avoided,
}

impl Inspector<'_> {
    pub(super) async fn find_order(
        &self,
        (table, payments): (&Table, &Relation),
        tables: &[Table],
    ) -> Option<Order> {
        let is_own_row = identity::is_order_table(table)
            && payments.column("order_id").is_none_or(|name| {
                identity::order_code(table).is_some_and(|code| code.name == name)
            });
        if is_own_row {
            let id = table.column(payments.column("id")?)?;
            return Some(self.own_row_as_order(table, id).await);
        }
        let column = table.column(payments.column("order_id")?)?;
        let parent = match field::parent_of(table, &column.name, tables) {
            Some(parent) => parent,
            None => self.find_undeclared_parent(table, column, tables).await?,
        };
        let mut order = Order {
            currency: field::currency(parent.table, tables),
            email: field::email(parent.table, tables),
            ..Order::new(parent.table, parent.target, Some(parent.hop()))
        };
        if order.code.is_none() {
            order.code_in_document = self.find_order_number(parent.table).await;
        }
        self.read_order_states(&mut order, table, payments).await;
        Some(order)
    }

    /// Without a foreign key, the table is found by its name and confirmed by the rows.
    async fn find_undeclared_parent<'t>(
        &self,
        table: &Table,
        column: &'t Column,
        tables: &'t [Table],
    ) -> Option<Parent<'t>> {
        let name = words(&column.name);
        let is_named = |other: &&Table| {
            let last = words(&other.name).pop().unwrap_or_default();
            other.written != table.written && name.iter().any(|word| is_same_word(word, &last))
        };
        let mut named: Vec<&Table> = tables.iter().filter(is_named).collect();
        named.sort_by_key(|other| other.name.len());
        for other in named.into_iter().take(3) {
            let targets = other
                .primary_column()
                .into_iter()
                .chain(identity::order_code(other));
            for target in targets.filter(|target| target.kind() == column.kind()) {
                let exists = format!(
                    "EXISTS (SELECT 1 FROM {} o WHERE o.{} = t.{})",
                    other.written, target.written, column.written
                );
                let has_value = format!("{} IS NOT NULL", column.written);
                let rows = self
                    .read_values(table, &[exists], &has_value, MATCHED)
                    .await;
                let matched = rows.iter().filter(|row| row.is_true(0)).count();
                let is_mostly_found =
                    matched > 0 && matched.saturating_mul(10) >= rows.len().saturating_mul(9);
                // A subquery that returned two orders would fail the whole query.
                if is_mostly_found && self.is_unique(other, target).await {
                    return Some(Parent {
                        column,
                        table: other,
                        target,
                    });
                }
            }
        }
        None
    }

    /// An order that is its own payment is named by its code, unless that is unique only within a shop and would merge orders.
    async fn own_row_as_order(&self, table: &Table, id: &Column) -> Order {
        let mut order = Order::new(table, id, None);
        if let Some(code) = &order.code
            && self.is_unique(table, code).await
        {
            order.key = code.clone();
        }
        order
    }

    /// Whether every row has a value of its own: by the constraints, or else by the rows unless a constraint says otherwise.
    async fn is_unique(&self, table: &Table, column: &Column) -> bool {
        let facts = facts(table, column);
        let is_declared = facts.contains(&Fact::Primary) || facts.contains(&Fact::Unique);
        let is_scoped =
            !is_declared && (facts.contains(&Fact::InUnique) || facts.contains(&Fact::InPrimary));
        is_declared && column.required
            || !is_scoped && self.has_unique_values(table, &column.written).await
    }

    async fn read_order_states(&self, order: &mut Order, table: &Table, payments: &Relation) {
        let Some(hop) = &order.hop else {
            return;
        };
        let has_payment = |condition: &str| {
            format!(
                "EXISTS (SELECT 1 FROM {} p WHERE p.{} = t.{} AND ({condition}))",
                table.written, hop.column, hop.target
            )
        };
        let is_paid = payments.condition(table, &["succeeded"]);
        let status = choose(&roles::STATUS, &order.table, &[]).map(|(column, _)| column.clone());
        let expressions = [
            status
                .as_ref()
                .map_or_else(|| "NULL".to_owned(), |column| column.written.clone()),
            has_payment("true"),
            has_payment(is_paid.as_deref().unwrap_or("false")),
        ];
        let rows = self
            .read_values(&order.table, &expressions, "true", SAMPLE)
            .await;
        order.without_payment = rows.iter().filter(|row| !row.is_true(1)).count();
        let (paid, ended) = sort_statuses(status.as_ref(), &rows);
        order.paid = paid_flag(&order.table).or((!paid.is_empty()).then_some(Source::Many(paid)));
        order.ended = ended;
        order.status = status;
    }
}

impl Order {
    fn new(table: &Table, target: &Column, hop: Option<Hop>) -> Self {
        Self {
            table: table.clone(),
            hop,
            target: target.clone(),
            key: target.clone(),
            code: identity::order_code(table).cloned(),
            code_in_document: None,
            currency: None,
            email: None,
            status: None,
            paid: None,
            ended: Vec::new(),
            without_payment: 0,
        }
    }

    /// The SQL of a field of the order, for the payment with the alias `t`.
    pub(super) fn sql_from_payment(&self, field: &Field) -> String {
        match &self.hop {
            Some(hop) => hop.select(&field.sql("o"), "o", "t"),
            None => field.sql("t"),
        }
    }

    /// The section `orders` of the mapping; `None` if it would add nothing.
    pub(super) fn relation(&self) -> Option<Relation> {
        let one = |column: &Column| Source::One(column.name.clone());
        let mut relation = Relation::new(&self.table, Sure);
        if let Some(code) = self.code.as_ref().filter(|code| **code != self.key) {
            relation.set("code", one(code), Sure);
        } else if let Some(sql) = &self.code_in_document {
            relation.set("code", Source::Sql(sql.clone()), Sure);
        }
        if let Some((currency, certainty)) = &self.currency {
            relation.set("currency", currency.source(), *certainty);
        }
        if let Some(email) = &self.email {
            relation.set("email", email.source(), Sure);
        }
        if let Some(paid) = &self.paid {
            if let (Source::Many(_), Some(status)) = (paid, &self.status) {
                relation.set("status", one(status), Sure);
            }
            relation.set("paid", paid.clone(), Sure);
        }
        let adds_something = !relation.entries.is_empty();
        relation.set("id", one(&self.key), Sure);
        adds_something.then_some(relation)
    }
}

/// How many orders with one status have a paid payment, and how many have none.
#[derive(Default)]
struct StatusCount {
    paid: usize,
    unpaid: usize,
}

/// The statuses of paid orders and those of ended ones. An order's words are its own, so its payments show what they mean.
fn sort_statuses(status: Option<&Column>, rows: &[Values]) -> (Vec<String>, Vec<String>) {
    let declared = status.map(Column::words).unwrap_or_default();
    let mut counts: BTreeMap<String, StatusCount> = declared
        .into_iter()
        .map(|word| (word, StatusCount::default()))
        .collect();
    for row in rows {
        if let Some(word) = row.get(0) {
            let count = counts.entry(word.to_owned()).or_default();
            let side = if row.is_true(2) {
                &mut count.paid
            } else {
                &mut count.unpaid
            };
            *side = side.saturating_add(1);
        }
    }
    let words: Vec<String> = counts.keys().cloned().collect();
    // A few stuck orders have paid payments too, and they may be the only ones with their status.
    let all_paid: usize = counts.values().map(|count| count.paid).sum();
    let least = LEAST_PAID.min(all_paid.div_ceil(2)).max(2);
    let mut paid = Vec::new();
    let mut ended = Vec::new();
    for ((word, count), state) in counts.into_iter().zip(states(&words)) {
        let is_paid = match state {
            Some(MappedState::Failed) => {
                ended.push(word);
                continue;
            }
            Some(MappedState::Succeeded) => count.paid >= count.unpaid,
            Some(MappedState::Refunded) => true,
            // An order has its first status before it is paid, even if most keep it until they are shipped.
            Some(MappedState::Created) => false,
            _ if word.eq_ignore_ascii_case("pending") || says_unpaid(&word) => false,
            Some(MappedState::Open | MappedState::Unknown) | None => {
                count.paid >= least && count.paid > count.unpaid.saturating_mul(NEARLY_ALL)
            }
        };
        if is_paid {
            paid.push(word);
        }
    }
    (paid, ended)
}

/// Whether a status says that the order is not paid. If its only orders have paid payments, they are stuck.
fn says_unpaid(status: &str) -> bool {
    let parts = words(status);
    let has = |names: &[&str]| parts.iter().any(|part| names.contains(&part.as_str()));
    has(&["unpaid", "cart", "basket", "draft"])
        || (has(&["payment"]) && has(&["pending", "awaiting", "waiting", "arranging"]))
}

/// The condition of a column such as `paid` or `paid_at`.
fn paid_flag(table: &Table) -> Option<Source> {
    let says_paid = |column: &&Column| {
        let mut name = words(&column.name);
        name.retain(|word| word != "is" && senses(word) != [Some(S::At)]);
        let is_about_money = name
            .iter()
            .any(|word| ["paid", "bezahlt", "pagado", "paye"].contains(&word.as_str()));
        name.len() == 1 && is_about_money && marked(&column.name) == Some(MappedState::Succeeded)
    };
    table.columns.iter().filter(says_paid).find_map(|column| {
        let is_time = matches!(column.kind(), Kind::Instant | Kind::LocalTime) && !column.required;
        if column.kind() == Kind::Bool {
            Some(Source::Where(column.written.clone()))
        } else {
            is_time.then(|| Source::Where(format!("{} IS NOT NULL", column.written)))
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_stuck_order_does_not_make_its_status_paid() {
        let order = |status: &str| Values::of(&[status, "true", "true"]);
        let mut rows: Vec<Values> = (0..30).map(|_| order("verschickt")).collect();
        rows.push(order("reserviert"));
        assert_eq!(sort_statuses(None, &rows).0, ["verschickt"]);
    }

    #[test]
    fn waiting_for_payment_is_unpaid_and_waiting_for_shipment_is_not() {
        let statuses = [
            "PENDING_PAYMENT",
            "cart",
            "awaiting_shipment",
            "payment_received",
        ];
        assert_eq!(statuses.map(says_unpaid), [true, true, false, false]);
    }
}
