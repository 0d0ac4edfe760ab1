//! Finds what an order costs, by comparing its columns with the amounts that were paid.

use super::Inspector;
use super::catalogue::{Column, Kind, Table};
use super::field::Field;
use super::names::words;
use super::order::Order;
use super::proposal::Relation;
use super::values::Values;

const SAMPLE: usize = 200;

/// What the words of a name say for the full price.
const WEIGHTS: &[(&str, i32)] = &[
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

/// These are 0 while an order is unpaid, although they equal the amount of every paid one.
const SET_BY_PAYMENT: &[&str] = &[
    "paid",
    "payment",
    "captured",
    "charged",
    "authorized",
    "received",
];

const PARTS: &[&str] = &["sub", "subtotal", "item", "items"];
const ADDITIONS: &[&str] = &["shipping", "delivery", "tax"];

/// How an order's unit may differ from the payment's.
const SCALES: &[(f64, &str)] = &[(1.0, ""), (100.0, " * 100"), (0.01, " / 100.0")];

impl Inspector<'_> {
    /// The SQL of an order's total in the unit of the payments, for the order with the alias `o`.
    pub(super) async fn find_total(
        &self,
        order: &Order,
        (table, payments): (&Table, &Relation),
    ) -> Option<String> {
        let columns: Vec<&Column> = order
            .table
            .columns
            .iter()
            .filter(|column| matches!(column.kind(), Kind::Whole | Kind::Decimal))
            .filter(|column| !order.table.is_link(column) && !has_word(column, SET_BY_PAYMENT))
            .collect();
        let mut expressions: Vec<String> = columns
            .iter()
            .map(|column| order.sql_from_payment(&Field::own(column)))
            .collect();
        expressions.push(payments.sql(table, "amount")?);
        let is_paid = payments.condition(table, &["succeeded"])?;
        let rows = self
            .read_values(table, &expressions, &is_paid, SAMPLE)
            .await;
        best_sum(&columns, &rows)
    }
}

fn has_word(column: &Column, any: &[&str]) -> bool {
    words(&column.name)
        .iter()
        .any(|word| any.contains(&word.as_str()))
}

/// The sum of columns that equals the paid amount most often, and in four of five rows at least. The amount is a row's last value.
fn best_sum(columns: &[&Column], rows: &[Values]) -> Option<String> {
    let number = |row: &Values, position: usize| row.get(position)?.parse::<f64>().ok();
    let mut best: Option<((usize, i32), String)> = None;
    for sum in sums(columns) {
        for (factor, scale) in SCALES {
            let equals_amount = |row: &&Values| {
                let parts = sum
                    .iter()
                    .filter_map(|(position, _)| number(row, *position));
                let total = parts.sum::<f64>() * factor;
                number(row, columns.len()).is_some_and(|amount| (amount - total).abs() < 0.001)
            };
            let matches = rows.iter().filter(equals_amount).count();
            let rank = (matches, weigh(&sum));
            let is_enough =
                matches > 0 && matches.saturating_mul(5) >= rows.len().saturating_mul(4);
            if is_enough && best.as_ref().is_none_or(|(best, _)| rank > *best) {
                best = Some((rank, sum_sql(&sum, scale)));
            }
        }
    }
    best.map(|(_, sql)| sql)
}

/// Columns with their positions in a row.
type Sum<'c> = Vec<(usize, &'c Column)>;

/// Each column alone, and a subtotal with one or two additions such as shipping.
fn sums<'c>(columns: &[&'c Column]) -> Vec<Sum<'c>> {
    let all = || columns.iter().copied().enumerate();
    let additions: Sum<'c> = all()
        .filter(|(_, column)| has_word(column, ADDITIONS) && !has_word(column, PARTS))
        .collect();
    let mut sums: Vec<Sum<'c>> = all().map(|column| vec![column]).collect();
    for part in all().filter(|(_, column)| has_word(column, PARTS)) {
        for (position, first) in additions.iter().enumerate() {
            sums.push(vec![part, *first]);
            // `shipping` and `shipping_with_tax` are the same addition.
            let others = additions.iter().skip(position.saturating_add(1));
            let different = others
                .filter(|(_, second)| words(&second.name).first() != words(&first.1.name).first());
            sums.extend(different.map(|second| vec![part, *first, *second]));
        }
    }
    sums
}

/// Decides between sums that rows cannot tell apart, as where shipping has been free so far.
fn weigh(sum: &Sum<'_>) -> i32 {
    let names: Vec<String> = sum
        .iter()
        .flat_map(|(_, column)| words(&column.name))
        .collect();
    let by_words: i32 = names
        .iter()
        .filter_map(|word| WEIGHTS.iter().find(|(known, _)| known == word))
        .map(|(_, weight)| *weight)
        .sum();
    let is_full_price = matches!(sum.as_slice(), [(_, only)] if has_word(only, &["total", "amount"]) && !has_word(only, PARTS));
    by_words
        .saturating_add(i32::from(sum.len() > 1))
        .saturating_add(if is_full_price { 10 } else { 0 })
}

fn sum_sql(sum: &Sum<'_>, scale: &str) -> String {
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
