//! Finds what an order costs, by comparing its columns with the amounts that were paid.

use super::DatabaseInspector;
use super::catalogue::{CatalogueColumn, ColumnTypeKind, Table};
use super::field::OwnOrParentTableColumn;
use super::names::split_name_into_words;
use super::order::DiscoveredOrderTable;
use super::proposal::ProposedTableMapping;
use super::values::SampledRowValues;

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

/// The factors by which the unit of an order's total may differ from the payment's, each with its SQL suffix.
const UNIT_SCALE_FACTORS: &[(f64, &str)] = &[(1.0, ""), (100.0, " * 100"), (0.01, " / 100.0")];

impl DatabaseInspector<'_> {
    /// The SQL of an order's total in the unit of the payments, for the order with the alias `o`.
    pub(super) async fn find_order_total_sql(
        &self,
        order: &DiscoveredOrderTable,
        (table, payments): (&Table, &ProposedTableMapping),
    ) -> Option<String> {
        let columns: Vec<&CatalogueColumn> = order
            .table
            .columns
            .iter()
            .filter(|column| {
                matches!(
                    column.kind(),
                    ColumnTypeKind::Whole | ColumnTypeKind::Decimal
                )
            })
            .filter(|column| {
                !order.table.is_foreign_key_column(column)
                    && !column_name_has_word(column, PAID_AMOUNT_WORDS)
            })
            .collect();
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
        best_order_total_sql(&columns, &rows)
    }
}

fn column_name_has_word(column: &CatalogueColumn, any: &[&str]) -> bool {
    split_name_into_words(&column.name)
        .iter()
        .any(|word| any.contains(&word.as_str()))
}

/// Returns the SQL of the sum of order columns that most often equals the paid amount, provided that it does so in at
/// least 80% of the rows. The paid amount is the last value of each row.
fn best_order_total_sql(columns: &[&CatalogueColumn], rows: &[SampledRowValues]) -> Option<String> {
    let number = |row: &SampledRowValues, position: usize| row.get(position)?.parse::<f64>().ok();
    let mut best: Option<((usize, i32), String)> = None;
    for sum in candidate_order_totals(columns) {
        for (factor, scale) in UNIT_SCALE_FACTORS {
            let equals_amount = |row: &&SampledRowValues| {
                let parts = sum
                    .iter()
                    .filter_map(|(position, _)| number(row, *position));
                let total = parts.sum::<f64>() * factor;
                number(row, columns.len()).is_some_and(|amount| (amount - total).abs() < 0.001)
            };
            let matches = rows.iter().filter(equals_amount).count();
            let rank = (matches, score_order_total_by_column_names(&sum));
            let is_enough =
                matches > 0 && matches.saturating_mul(5) >= rows.len().saturating_mul(4);
            if is_enough && best.as_ref().is_none_or(|(best, _)| rank > *best) {
                best = Some((rank, sum_sql(&sum, scale)));
            }
        }
    }
    best.map(|(_, sql)| sql)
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

fn sum_sql(sum: &SummedColumns<'_>, scale: &str) -> String {
    let parts: Vec<String> = sum
        .iter()
        .map(|(_, column)| {
            if column.required || sum.len() == 1 {
                format!("o.{}", column.written)
            } else {
                format!("coalesce(o.{}, 0)", column.written)
            }
        })
        .collect();
    if scale.is_empty() {
        parts.join(" + ")
    } else {
        format!("({}){scale}", parts.join(" + "))
    }
}
