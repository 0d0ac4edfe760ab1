//! Finds what shows that an order is paid. Each service has its own statuses, so the orders' payments show what they mean.

use std::collections::BTreeMap;

use mapping::ColumnRoleSource;

use super::SampledOrder;
use crate::infer::names::lexicon::WordMeaning as S;
use crate::infer::names::scoring::{best_scoring_column, candidate_columns};
use crate::infer::names::{name_meanings, roles, split_name_into_words};
use crate::infer::payments::pairs::MAX_KINDS;
use crate::infer::states::{MappedPaymentState, classify_status_values, state_implied_by_name};
use crate::sample::catalogue::{CatalogueColumn, ColumnTypeKind, Table};
use crate::sample::row;

/// An unrecognised order status counts as paid only if its paid orders outnumber its unpaid ones by more than this
/// factor.
const MIN_PAID_TO_UNPAID_RATIO: usize = 20;

/// An order status with an unfamiliar name is treated as paid only if it has at least this many orders with a paid
/// payment, or half of all such orders.
const MIN_PAID_ORDER_COUNT: usize = 5;

pub(crate) struct OrderStates {
    pub status: Option<CatalogueColumn>,
    pub paid: Option<ColumnRoleSource>,
}

pub(crate) fn find(table: &Table, orders: &[SampledOrder<'_>]) -> OrderStates {
    let named =
        best_scoring_column(&roles::STATUS_COLUMN_RULES, table, &[]).map(|(column, _)| column);
    // An order's own status may follow the warehouse, whatever became of its payment.
    let of_payment = table.columns.iter().find(|column| {
        name_meanings(&column.name) == [Some(S::Payment), Some(S::Status)]
            && !paid_statuses(count_orders(column, orders)).is_empty()
    });
    let status = match named {
        _ if of_payment.is_some() => of_payment,
        Some(named) if has_paid_statuses(named, orders) => Some(named),
        Some(_) | None => following_column(table, orders).or(named),
    };
    let counts = status.map(|status| count_orders(status, orders));
    let paid = paid_statuses(counts.unwrap_or_default());
    OrderStates {
        status: status.cloned(),
        paid: order_is_paid_condition(table)
            .or((!paid.is_empty()).then_some(ColumnRoleSource::Many(paid))),
    }
}

/// Whether some statuses count as paid, and others do not. A status that every order has says nothing.
fn has_paid_statuses(column: &CatalogueColumn, orders: &[SampledOrder<'_>]) -> bool {
    let counts = count_orders(column, orders);
    let all = counts.len();
    (1..all).contains(&paid_statuses(counts).len())
}

/// Returns the column whose values tell the orders with a paid payment from the others. Those that are named like a
/// status come first.
pub(crate) fn following_column<'t>(
    table: &'t Table,
    orders: &[SampledOrder<'_>],
) -> Option<&'t CatalogueColumn> {
    let paid = orders.iter().filter(|order| order.paid.is_some()).count();
    let fewer = paid.min(orders.len() - paid);
    let named = candidate_columns(&roles::STATUS_COLUMN_RULES, table);
    let mut following = Vec::new();
    for column in &table.columns {
        let is_named = named.contains(&column.name);
        let may_be_status = matches!(
            column.kind(),
            ColumnTypeKind::Text | ColumnTypeKind::Enum | ColumnTypeKind::Whole
        ) && !table.is_foreign_key_column(column)
            && (is_named || (fewer > 1 && name_meanings(&column.name).iter().all(Option::is_none)));
        if !may_be_status {
            continue;
        }
        let counts = count_orders(column, orders);
        let counted: usize = counts.values().map(|count| count.paid + count.unpaid).sum();
        let mixed: usize = counts
            .values()
            .map(|count| count.paid.min(count.unpaid))
            .sum();
        let has_few_values = counts.len() <= MAX_KINDS && (is_named || counts.len() * 3 <= counted);
        if fewer > 0 && counted == orders.len() && has_few_values && mixed * 4 <= fewer {
            following.push((!is_named, mixed, column));
        }
    }
    let best = following
        .into_iter()
        .min_by_key(|(is_unnamed, mixed, _)| (*is_unnamed, *mixed));
    best.map(|(.., column)| column)
}

/// How many orders with one status have a paid payment, and how many have none.
#[derive(Default)]
struct PaidAndUnpaidOrderCount {
    paid: usize,
    unpaid: usize,
}

fn count_orders(
    status: &CatalogueColumn,
    orders: &[SampledOrder<'_>],
) -> BTreeMap<String, PaidAndUnpaidOrderCount> {
    let declared = status.known_values().into_iter();
    let mut counts: BTreeMap<_, _> = declared
        .map(|word| (word, PaidAndUnpaidOrderCount::default()))
        .collect();
    for order in orders {
        if let Some(word) = order.row.get(&status.name).and_then(row::text) {
            let count = counts.entry(word).or_default();
            count.paid += usize::from(order.paid.is_some());
            count.unpaid += usize::from(order.paid.is_none());
        }
    }
    counts
}

fn paid_statuses(counts: BTreeMap<String, PaidAndUnpaidOrderCount>) -> Vec<String> {
    let words: Vec<String> = counts.keys().cloned().collect();
    // A few stuck orders have paid payments too, and they may be the only ones with their status.
    let all_paid: usize = counts.values().map(|count| count.paid).sum();
    let least = MIN_PAID_ORDER_COUNT.min(all_paid.div_ceil(2)).max(2);
    let mut paid = Vec::new();
    for ((word, count), state) in counts.into_iter().zip(classify_status_values(&words)) {
        let is_paid = match state {
            Some(MappedPaymentState::Succeeded) => count.paid >= count.unpaid,
            Some(MappedPaymentState::Refunded) => true,
            // An order has its first status before it is paid, even if most keep it until they are shipped.
            Some(MappedPaymentState::Created | MappedPaymentState::Failed) => false,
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
    paid
}

/// Whether the name of an order status, such as `cart` or `awaiting_payment`, says that the order is not paid. Orders
/// with such a status and a paid payment are stuck, even if the status has no other orders.
pub(crate) fn is_unpaid_order_status(status: &str) -> bool {
    let parts = split_name_into_words(status);
    let has = |names: &[&str]| parts.iter().any(|part| names.contains(&part.as_str()));
    has(&["unpaid", "cart", "basket", "draft"])
        || (has(&["payment"]) && has(&["pending", "awaiting", "waiting", "arranging"]))
}

/// Returns the SQL condition that an order is paid, from a column such as `paid` or `paid_at`.
pub(crate) fn order_is_paid_condition(table: &Table) -> Option<ColumnRoleSource> {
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
        let is_time = column.is_time() && !column.required;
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
        let counts = [("verschickt", 30), ("reserviert", 1)].map(|(status, paid)| {
            (
                status.to_owned(),
                PaidAndUnpaidOrderCount { paid, unpaid: 0 },
            )
        });
        assert_eq!(paid_statuses(counts.into()), ["verschickt"]);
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
