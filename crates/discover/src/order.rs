//! Follows a payment to its order: the code that customers quote, the currency, the e-mail address and whether it is paid.

use std::collections::BTreeMap;

use super::DatabaseInspector;
use super::basis::Basis::{self, Proven};
use super::catalogue::{CatalogueColumn, ColumnTypeKind, Table};
use super::evidence::{ColumnProperty, best_scoring_column, column_properties};
use super::field::{self, ForeignKeyJoin, OwnOrParentTableColumn};
use super::identity;
use super::lexicon::WordMeaning as S;
use super::names::{name_meanings, split_name_into_words};
use super::proposal::ProposedTableMapping;
use super::roles;
use super::states::{MappedPaymentState, classify_status_values, state_implied_by_name};
use super::total::OrderTotal;
use super::values::SampledRowValues;
use mapping::ColumnRoleSource;

const SAMPLE_ROW_COUNT: usize = 2_000;

/// An unrecognised order status counts as paid only if its paid orders outnumber its unpaid ones by more than this
/// factor.
const MIN_PAID_TO_UNPAID_RATIO: usize = 20;

/// An order status with an unfamiliar name is treated as paid only if it has at least this many orders with a paid
/// payment, or half of all such orders.
const MIN_PAID_ORDER_COUNT: usize = 5;

/// The orders that the payments belong to. They may be the payments' own rows.
#[derive(Debug, Clone, PartialEq)]
pub struct DiscoveredOrderTable {
    pub table: Table,
    /// The foreign key from a payment to its order, or `None` where one row is both.
    pub(super) hop: Option<ForeignKeyJoin>,
    /// The column of the orders table that the payments' foreign key references.
    pub(super) target: CatalogueColumn,
    /// The column of the orders table that is mapped as `order_id`. It is the column that payments refer to, unless the
    /// provider identifies the order by another column.
    pub(super) key: CatalogueColumn,
    /// Whether two tenants have orders with the same id, and the mapping has to join both to identify an order.
    is_numbered_per_scope: bool,
    /// The column with the order code that customers quote.
    pub code: Option<CatalogueColumn>,
    /// The SQL expression for the order number that customers quote, if that number is stored inside a JSON column.
    code_in_document: Option<String>,
    pub(super) currency: Option<(OwnOrParentTableColumn, Basis)>,
    pub(super) email: Option<OwnOrParentTableColumn>,
    pub(super) status: Option<CatalogueColumn>,
    pub(super) paid: Option<ColumnRoleSource>,
    pub(super) paid_basis: Basis,
    /// The order's total, if the paid orders prove it.
    pub(super) total: Option<OrderTotal>,
    /// The statuses of orders that were cancelled or have expired.
    pub(super) ended: Vec<String>,
    /// How many of the recent orders have no payment row.
    pub(super) without_payment: usize,
}

/// Whether the payments may be mapped as a SELECT with joins. For a service with idempotency keys the plain table is
/// mapped instead, so that a resume can write to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PaymentJoinPolicy {
    Allowed,
    Avoided,
}

impl DatabaseInspector<'_> {
    pub(super) async fn find_order_table(
        &self,
        (table, payments): (&Table, &ProposedTableMapping),
        tables: &[Table],
    ) -> Option<DiscoveredOrderTable> {
        let is_own_row = identity::is_order_table(table)
            && payments.column("order_id").is_none_or(|name| {
                identity::find_order_code_column(table).is_some_and(|code| code.name == name)
            });
        if is_own_row {
            let id = table.column(payments.column("id")?)?;
            return Some(self.describe_payments_table_as_orders(table, id).await);
        }
        let column = table.column(payments.column("order_id")?)?;
        let parent = field::parent_table_of_column(table, &column.name, tables)?;
        let mut order = DiscoveredOrderTable {
            currency: field::find_currency_field(parent.table, tables),
            email: field::find_email_field(parent.table, tables),
            ..DiscoveredOrderTable::new(
                parent.table,
                parent.target,
                Some(parent.foreign_key_join()),
            )
        };
        // A tenant that both primary keys have is part of every query already.
        let [own_tenant, order_tenant] =
            [table, parent.table].map(|table| table.tenant_column().map(|column| &column.name));
        let is_tenant_carried = own_tenant.is_some() && own_tenant == order_tenant;
        order.is_numbered_per_scope = !parent.scope.is_empty()
            && !is_tenant_carried
            && self
                .has_repeated_values(parent.table, &parent.target.written)
                .await;
        if order.code.is_none() {
            order.code_in_document = self.find_order_number_in_json(parent.table).await;
        }
        self.read_order_states(&mut order, table, payments).await;
        order.total = self.find_proven_total(&order, table, payments).await;
        Some(order)
    }

    /// Describes orders that are their own payment rows. They are identified by their code, unless that is unique only
    /// within a shop and would merge orders.
    async fn describe_payments_table_as_orders(
        &self,
        table: &Table,
        id: &CatalogueColumn,
    ) -> DiscoveredOrderTable {
        let mut order = DiscoveredOrderTable::new(table, id, None);
        if let Some(code) = &order.code
            && self.is_unique_column(table, code).await
        {
            order.key = code.clone();
        }
        order
    }

    /// Whether a column's values are unique: by its constraints, or else by the sampled rows unless a constraint says
    /// otherwise.
    async fn is_unique_column(&self, table: &Table, column: &CatalogueColumn) -> bool {
        let facts = column_properties(table, column);
        let is_declared =
            facts.contains(&ColumnProperty::Primary) || facts.contains(&ColumnProperty::Unique);
        let is_scoped = !is_declared
            && (facts.contains(&ColumnProperty::InUnique)
                || facts.contains(&ColumnProperty::InPrimary));
        is_declared && column.required
            || !is_scoped && self.has_unique_values(table, &column.written).await
    }

    async fn read_order_states(
        &self,
        order: &mut DiscoveredOrderTable,
        table: &Table,
        payments: &ProposedTableMapping,
    ) {
        let Some(hop) = &order.hop else {
            return;
        };
        let has_payment = |condition: &str| {
            format!(
                "EXISTS (SELECT 1 FROM {} p WHERE {} AND ({condition}))",
                table.written,
                hop.condition_sql("t", "p")
            )
        };
        let is_paid = payments.sql_condition_for_states(table, &["succeeded"]);
        let status = best_scoring_column(&roles::STATUS_COLUMN_RULES, &order.table, &[])
            .map(|(column, _)| column.clone());
        let expressions = [
            status
                .as_ref()
                .map_or_else(|| "NULL".to_owned(), |column| column.written.clone()),
            has_payment("true"),
            has_payment(is_paid.as_deref().unwrap_or("false")),
        ];
        let rows = self
            .evaluate_sql_on_newest_rows(&order.table, &expressions, "true", SAMPLE_ROW_COUNT)
            .await;
        order.without_payment = rows.iter().filter(|row| !row.is_true(1)).count();
        let (paid, ended) = classify_order_statuses(status.as_ref(), &rows);
        order.paid = order_is_paid_condition(&order.table)
            .or((!paid.is_empty()).then_some(ColumnRoleSource::Many(paid)));
        order.ended = ended;
        order.status = status;
    }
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
            status: None,
            paid: None,
            paid_basis: Proven,
            total: None,
            ended: Vec::new(),
            without_payment: 0,
        }
    }

    /// Returns the SQL expression that reads a field of a payment's order. The payment's table must have the alias `t`.
    pub(super) fn order_field_sql_for_payment(&self, field: &OwnOrParentTableColumn) -> String {
        match &self.hop {
            Some(hop) => hop.subquery_sql(&field.value_sql_for_alias("o"), "o", "t"),
            None => field.value_sql_for_alias("t"),
        }
    }

    /// Returns the SQL of the order's id for a payment `t` and for an order `t`, if no single column of the payment
    /// holds it.
    pub(super) fn derived_ids(&self) -> Option<(String, String)> {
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

    pub(super) fn is_numbered_per_scope(&self) -> bool {
        self.is_numbered_per_scope
    }

    /// Returns the `orders` section of the table mapping, or `None` if it would add nothing.
    pub(super) fn orders_table_mapping(&self) -> Option<ProposedTableMapping> {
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

/// How many orders with one status have a paid payment, and how many have none.
#[derive(Default)]
struct PaidAndUnpaidOrderCount {
    paid: usize,
    unpaid: usize,
}

/// Returns the statuses of paid orders and those of cancelled or expired ones. Each service has its own order statuses,
/// so the orders' payments show what they mean.
fn classify_order_statuses(
    status: Option<&CatalogueColumn>,
    rows: &[SampledRowValues],
) -> (Vec<String>, Vec<String>) {
    let declared = status
        .map(CatalogueColumn::known_values)
        .unwrap_or_default();
    let mut counts: BTreeMap<String, PaidAndUnpaidOrderCount> = declared
        .into_iter()
        .map(|word| (word, PaidAndUnpaidOrderCount::default()))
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
    let least = MIN_PAID_ORDER_COUNT.min(all_paid.div_ceil(2)).max(2);
    let mut paid = Vec::new();
    let mut ended = Vec::new();
    for ((word, count), state) in counts.into_iter().zip(classify_status_values(&words)) {
        let is_paid = match state {
            Some(MappedPaymentState::Failed) => {
                ended.push(word);
                continue;
            }
            Some(MappedPaymentState::Succeeded) => count.paid >= count.unpaid,
            Some(MappedPaymentState::Refunded) => true,
            // An order has its first status before it is paid, even if most keep it until they are shipped.
            Some(MappedPaymentState::Created) => false,
            _ if word.eq_ignore_ascii_case("pending") || is_unpaid_order_status(&word) => false,
            Some(MappedPaymentState::Open | MappedPaymentState::Unknown) | None => {
                count.paid >= least
                    && count.paid > count.unpaid.saturating_mul(MIN_PAID_TO_UNPAID_RATIO)
            }
        };
        if is_paid {
            paid.push(word);
        }
    }
    (paid, ended)
}

/// Whether the name of an order status, such as `cart` or `awaiting_payment`, says that the order is not paid. Orders
/// with such a status and a paid payment are stuck, even if the status has no other orders.
pub(super) fn is_unpaid_order_status(status: &str) -> bool {
    let parts = split_name_into_words(status);
    let has = |names: &[&str]| parts.iter().any(|part| names.contains(&part.as_str()));
    has(&["unpaid", "cart", "basket", "draft"])
        || (has(&["payment"]) && has(&["pending", "awaiting", "waiting", "arranging"]))
}

/// Returns the SQL condition that an order is paid, from a column such as `paid` or `paid_at`.
pub(super) fn order_is_paid_condition(table: &Table) -> Option<ColumnRoleSource> {
    let says_paid = |column: &&CatalogueColumn| {
        let mut name = split_name_into_words(&column.name);
        name.retain(|word| word != "is" && name_meanings(word) != [Some(S::At)]);
        let is_about_money = name
            .iter()
            .any(|word| ["paid", "bezahlt", "pagado", "paye"].contains(&word.as_str()));
        name.len() == 1
            && is_about_money
            && state_implied_by_name(&column.name) == Some(MappedPaymentState::Succeeded)
    };
    table.columns.iter().filter(says_paid).find_map(|column| {
        let is_time = matches!(
            column.kind(),
            ColumnTypeKind::Instant | ColumnTypeKind::LocalTime
        ) && !column.required;
        if column.kind() == ColumnTypeKind::Bool {
            Some(ColumnRoleSource::Where(column.written.clone()))
        } else {
            is_time.then(|| ColumnRoleSource::Where(format!("{} IS NOT NULL", column.written)))
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn single_stuck_order_does_not_classify_status_as_paid() {
        let order = |status: &str| SampledRowValues::from_texts(&[status, "true", "true"]);
        let mut rows: Vec<SampledRowValues> = (0..30).map(|_| order("verschickt")).collect();
        rows.push(order("reserviert"));
        assert_eq!(classify_order_statuses(None, &rows).0, ["verschickt"]);
    }

    #[test]
    fn waiting_for_payment_is_unpaid_and_waiting_for_shipment_is_not() {
        let statuses = [
            "PENDING_PAYMENT",
            "cart",
            "awaiting_shipment",
            "payment_received",
        ];
        assert_eq!(
            statuses.map(is_unpaid_order_status),
            [true, true, false, false]
        );
    }
}
