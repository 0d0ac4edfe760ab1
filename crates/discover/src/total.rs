//! Finds what an order costs, by comparing its columns with the amounts that were paid.

use super::DatabaseInspector;
use super::basis::Basis::Proven;
use super::catalogue::{CatalogueColumn, ColumnTypeKind, Table};
use super::field::OwnOrParentTableColumn;
use super::names::split_name_into_words;
use super::order::DiscoveredOrderTable;
use super::proposal::ProposedTableMapping;
use super::values::SampledRowValues;
use mapping::ColumnRoleSource;

const ORDER_TOTAL_SAMPLE_SIZE: usize = 200;

/// How strongly each word in a column's name suggests the order's full price.
const ORDER_TOTAL_WORD_SCORES: &[(&str, i32)] = &[
    ("total", 4),
    ("amount", 3),
    ("price", 2),
    ("grand", 2),
    ("gross", 1),
    ("with", 1),
    ("incl", 1),
    ("subtotal", 1),
    ("sub", -3),
    ("item", -3),
    ("net", -3),
    ("excl", -3),
];

/// Words in the names of columns that hold the amount paid so far. Such a column equals the total of every paid order,
/// but is 0 while an order is unpaid.
const PAID_AMOUNT_WORDS: &[&str] = &[
    "paid",
    "payment",
    "captured",
    "charged",
    "authorized",
    "received",
];

const SUBTOTAL_WORDS: &[&str] = &["sub", "subtotal", "item", "items"];
const SURCHARGE_WORDS: &[&str] = &["shipping", "delivery", "tax"];

/// The number of paid orders that have to agree with a total before it is mapped.
const MIN_AGREEING_ORDERS: usize = 5;

/// One order in this many may differ from a mapped total, and always one, because `init` may run during an incident.
const ORDERS_PER_EXCEPTION: usize = 20;

/// How the unit of an order's total relates to that of the payments.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Scale {
    Same,
    MajorToMinor,
    MinorToMajor,
}

impl Scale {
    fn factor(self) -> f64 {
        match self {
            Self::Same => 1.0,
            Self::MajorToMinor => 100.0,
            Self::MinorToMajor => 0.01,
        }
    }
}

/// The columns whose sum most often equals what was paid.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct OrderTotal {
    columns: Vec<CatalogueColumn>,
    scale: Scale,
    /// The number of sampled rows in which the two are equal.
    matches: usize,
}

impl OrderTotal {
    /// Maps the total and its unit.
    pub(super) fn add_to(
        &self,
        orders: &mut ProposedTableMapping,
        payments: &ProposedTableMapping,
    ) {
        let source = match self.columns.as_slice() {
            [only] => ColumnRoleSource::One(only.name.clone()),
            _ => ColumnRoleSource::Sql(self.sum_sql("t")),
        };
        let unit = match self.scale {
            Scale::Same => payments.column("amount_unit").unwrap_or("minor"),
            Scale::MajorToMinor => "major",
            Scale::MinorToMajor => "minor",
        };
        orders.set_field_mapping("total", source, Proven);
        orders.set_field_mapping(
            "amount_unit",
            ColumnRoleSource::One(unit.to_owned()),
            Proven,
        );
    }

    fn sum_sql(&self, alias: &str) -> String {
        let parts: Vec<String> = self
            .columns
            .iter()
            .map(|column| {
                if column.required || self.columns.len() == 1 {
                    format!("{alias}.{}", column.written)
                } else {
                    format!("coalesce({alias}.{}, 0)", column.written)
                }
            })
            .collect();
        parts.join(" + ")
    }
}

impl DatabaseInspector<'_> {
    /// The SQL of an order's total in the unit of the payments, for the order with the alias `o`. It stands in for the
    /// amount of a payment that has no row yet, and has to equal four in five paid payments.
    pub(super) async fn find_order_total_sql(
        &self,
        order: &DiscoveredOrderTable,
        (table, payments): (&Table, &ProposedTableMapping),
    ) -> Option<String> {
        let columns = price_columns(order);
        let mut expressions: Vec<String> = columns
            .iter()
            .map(|column| {
                order.order_field_sql_for_payment(
                    &OwnOrParentTableColumn::from_column_without_join(column),
                )
            })
            .collect();
        expressions.push(payments.mapped_field_sql(table, "amount")?);
        let is_paid = payments.sql_condition_for_states(table, &["succeeded"])?;
        let rows = self
            .evaluate_sql_on_newest_rows(table, &expressions, &is_paid, ORDER_TOTAL_SAMPLE_SIZE)
            .await;
        let total = best_order_total(&columns, &rows)?;
        if total.matches.saturating_mul(5) < rows.len().saturating_mul(4) {
            return None;
        }
        let sum = total.sum_sql("o");
        Some(match total.scale {
            Scale::Same => sum,
            Scale::MajorToMinor => format!("({sum}) * 100"),
            Scale::MinorToMajor => format!("({sum}) / 100.0"),
        })
    }

    /// Finds the total that equals the sum of the paid payments in nearly all of the newest paid orders.
    pub(super) async fn find_proven_total(
        &self,
        order: &DiscoveredOrderTable,
        table: &Table,
        payments: &ProposedTableMapping,
    ) -> Option<OrderTotal> {
        let amount = payments.quoted_column(table, "amount")?;
        let paid_rows = format!(
            "FROM {} p WHERE {} AND ({})",
            table.written,
            order.hop.as_ref()?.condition_sql("t", "p"),
            payments.sql_condition_for_states(table, &["succeeded"])?
        );
        let columns = price_columns(order);
        let mut expressions: Vec<String> = columns
            .iter()
            .map(|column| format!("t.{}", column.written))
            .collect();
        expressions.push(format!("SELECT sum(p.{amount}) {paid_rows}"));
        let has_money = format!("EXISTS (SELECT 1 {paid_rows} AND p.{amount} > 0)");
        let is_paid = match (&order.paid, &order.status) {
            (Some(ColumnRoleSource::Where(condition)), _) => format!("{condition} AND {has_money}"),
            (Some(ColumnRoleSource::Many(words)), Some(status)) => {
                format!("{} AND {has_money}", status.in_list_sql(words))
            }
            _ => has_money,
        };
        let rows = self
            .evaluate_sql_on_newest_rows(
                &order.table,
                &expressions,
                &is_paid,
                ORDER_TOTAL_SAMPLE_SIZE,
            )
            .await;
        let total = best_order_total(&columns, &rows)?;
        let exceptions = rows.len().saturating_sub(total.matches);
        (total.matches >= MIN_AGREEING_ORDERS
            && exceptions <= rows.len().div_ceil(ORDERS_PER_EXCEPTION))
        .then_some(total)
    }
}

/// Returns the columns that may be an order's price, or a part of it.
fn price_columns(order: &DiscoveredOrderTable) -> Vec<&CatalogueColumn> {
    order
        .table
        .columns
        .iter()
        .filter(|column| {
            matches!(
                column.kind(),
                ColumnTypeKind::Whole | ColumnTypeKind::Decimal
            ) && **column != order.target
                && !order.table.is_foreign_key_column(column)
                && !column_name_has_word(column, PAID_AMOUNT_WORDS)
        })
        .collect()
}

fn column_name_has_word(column: &CatalogueColumn, any: &[&str]) -> bool {
    split_name_into_words(&column.name)
        .iter()
        .any(|word| any.contains(&word.as_str()))
}

/// Returns the sum of order columns that most often equals the paid amount, which is the last value of each row.
fn best_order_total(columns: &[&CatalogueColumn], rows: &[SampledRowValues]) -> Option<OrderTotal> {
    let number = |row: &SampledRowValues, position: usize| row.get(position)?.parse::<f64>().ok();
    let mut best: Option<((usize, i32), OrderTotal)> = None;
    for sum in candidate_order_totals(columns) {
        for scale in [Scale::Same, Scale::MajorToMinor, Scale::MinorToMajor] {
            let equals_amount = |row: &&SampledRowValues| {
                let parts = sum
                    .iter()
                    .filter_map(|(position, _)| number(row, *position));
                let total = parts.sum::<f64>() * scale.factor();
                number(row, columns.len()).is_some_and(|amount| (amount - total).abs() < 0.001)
            };
            let matches = rows.iter().filter(equals_amount).count();
            let rank = (matches, score_order_total_by_column_names(&sum));
            if matches > 0 && best.as_ref().is_none_or(|(best, _)| rank > *best) {
                let columns = sum.iter().map(|(_, column)| (*column).clone()).collect();
                best = Some((
                    rank,
                    OrderTotal {
                        columns,
                        scale,
                        matches,
                    },
                ));
            }
        }
    }
    best.map(|(_, total)| total)
}

/// The order's columns that add up to its total, each with its position in a sampled row.
type SummedColumns<'c> = Vec<(usize, &'c CatalogueColumn)>;

/// Returns the sums that may be an order's total: each column alone, and a subtotal with one or two additions such as
/// shipping.
fn candidate_order_totals<'c>(columns: &[&'c CatalogueColumn]) -> Vec<SummedColumns<'c>> {
    let all = || columns.iter().copied().enumerate();
    let additions: SummedColumns<'c> = all()
        .filter(|(_, column)| {
            column_name_has_word(column, SURCHARGE_WORDS)
                && !column_name_has_word(column, SUBTOTAL_WORDS)
        })
        .collect();
    let mut sums: Vec<SummedColumns<'c>> = all().map(|column| vec![column]).collect();
    for part in all().filter(|(_, column)| column_name_has_word(column, SUBTOTAL_WORDS)) {
        for (position, first) in additions.iter().enumerate() {
            sums.push(vec![part, *first]);
            // `shipping` and `shipping_with_tax` are the same addition.
            let others = additions.iter().skip(position.saturating_add(1));
            let different = others.filter(|(_, second)| {
                split_name_into_words(&second.name).first()
                    != split_name_into_words(&first.1.name).first()
            });
            sums.extend(different.map(|second| vec![part, *first, *second]));
        }
    }
    sums
}

/// Scores a set of columns by how much their names suggest that they add up to an order's total. This decides between
/// sets that have the same sum in every sampled row, for example because shipping has always been free.
fn score_order_total_by_column_names(sum: &SummedColumns<'_>) -> i32 {
    let names: Vec<String> = sum
        .iter()
        .flat_map(|(_, column)| split_name_into_words(&column.name))
        .collect();
    let by_words: i32 = names
        .iter()
        .filter_map(|word| {
            ORDER_TOTAL_WORD_SCORES
                .iter()
                .find(|(known, _)| known == word)
        })
        .map(|(_, weight)| *weight)
        .sum();
    let is_full_price = matches!(sum.as_slice(), [(_, only)] if column_name_has_word(only, &["total", "amount"]) && !column_name_has_word(only, SUBTOTAL_WORDS));
    by_words
        .saturating_add(i32::from(sum.len() > 1))
        .saturating_add(if is_full_price { 10 } else { 0 })
}
