//! Finds what an order costs, by comparing its columns with the amounts that were paid.

use mapping::ColumnRoleSource;

use super::{DiscoveredOrderTable, SampledOrder};
use crate::infer::basis::Basis::Proven;
use crate::infer::names::split_name_into_words;
use crate::infer::proposal::ProposedTableMapping;
use crate::sample::catalogue::CatalogueColumn;
use crate::sample::row::Row;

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
pub(crate) struct OrderTotal {
    columns: Vec<CatalogueColumn>,
    scale: Scale,
    /// The number of sampled rows in which the two are equal.
    matches: usize,
}

impl OrderTotal {
    /// Maps the total and its unit.
    pub(crate) fn add_to(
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

/// An order's row, and what was paid for it.
struct PaidOrder<'r> {
    row: &'r Row,
    amount: f64,
}

/// Finds the total that equals the sum of the paid payments in nearly all of the newest paid orders.
pub(crate) fn find_proven<'o>(
    order: &DiscoveredOrderTable,
    sampled: impl Iterator<Item = &'o SampledOrder<'o>>,
) -> Option<OrderTotal> {
    let paid: Vec<PaidOrder<'_>> = sampled
        .filter_map(|order| {
            Some(PaidOrder {
                row: order.row,
                amount: order.paid?,
            })
        })
        .filter(|order| order.amount > 0.0)
        .take(ORDER_TOTAL_SAMPLE_SIZE)
        .collect();
    let total = best_order_total(&price_columns(order), &paid)?;
    let exceptions = paid.len() - total.matches;
    (total.matches >= MIN_AGREEING_ORDERS
        && exceptions <= paid.len().div_ceil(ORDERS_PER_EXCEPTION))
    .then_some(total)
}

/// Returns the columns that may be an order's price, or a part of it.
fn price_columns(order: &DiscoveredOrderTable) -> Vec<&CatalogueColumn> {
    order
        .table
        .columns
        .iter()
        .filter(|column| {
            column.is_number()
                && **column != order.target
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

/// Returns the sum of columns that most often equals what was paid.
fn best_order_total(columns: &[&CatalogueColumn], orders: &[PaidOrder<'_>]) -> Option<OrderTotal> {
    let mut best: Option<((usize, i32), OrderTotal)> = None;
    for sum in candidate_order_totals(columns) {
        for scale in [Scale::Same, Scale::MajorToMinor, Scale::MinorToMajor] {
            let equals_amount = |order: &&PaidOrder<'_>| {
                let parts = sum
                    .iter()
                    .filter_map(|column| order.row.get(&column.name)?.as_f64());
                (order.amount - parts.sum::<f64>() * scale.factor()).abs() < 0.001
            };
            let matches = orders.iter().filter(equals_amount).count();
            let rank = (matches, score_order_total_by_column_names(&sum));
            if matches > 0 && best.as_ref().is_none_or(|(best, _)| rank > *best) {
                let columns = sum.iter().copied().cloned().collect();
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

/// The columns that add up to an order's total.
type SummedColumns<'c> = Vec<&'c CatalogueColumn>;

/// Returns the sums that may be an order's total: each column alone, and a subtotal with one or two additions such as
/// shipping.
fn candidate_order_totals<'c>(columns: &[&'c CatalogueColumn]) -> Vec<SummedColumns<'c>> {
    let all = || columns.iter().copied();
    let additions: SummedColumns<'c> = all()
        .filter(|column| {
            column_name_has_word(column, SURCHARGE_WORDS)
                && !column_name_has_word(column, SUBTOTAL_WORDS)
        })
        .collect();
    let mut sums: Vec<SummedColumns<'c>> = all().map(|column| vec![column]).collect();
    for part in all().filter(|column| column_name_has_word(column, SUBTOTAL_WORDS)) {
        for (position, first) in additions.iter().enumerate() {
            sums.push(vec![part, *first]);
            // `shipping` and `shipping_with_tax` are the same addition.
            let others = additions.iter().skip(position.saturating_add(1));
            let different = others.filter(|second| {
                split_name_into_words(&second.name).first()
                    != split_name_into_words(&first.name).first()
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
        .flat_map(|column| split_name_into_words(&column.name))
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
    let is_full_price = matches!(sum.as_slice(), [only] if column_name_has_word(only, &["total", "amount"]) && !column_name_has_word(only, SUBTOTAL_WORDS));
    by_words
        .saturating_add(i32::from(sum.len() > 1))
        .saturating_add(if is_full_price { 10 } else { 0 })
}
