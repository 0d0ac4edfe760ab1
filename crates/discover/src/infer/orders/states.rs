//! Finds what shows that an order is paid. Each service has its own statuses, so the orders' payments show what they mean.

use std::collections::BTreeMap;

use mapping::ColumnRoleSource;
use vocabulary::{self as names, MappedPaymentState, conventional_state};

use super::SampledOrder;
use crate::infer::basis::{Basis, Claim};
use crate::infer::conventional::mark_condition;
use crate::infer::payments::pairs::MAX_KINDS;
use crate::sample::catalogue::{CatalogueColumn, Table};
use crate::sample::row;

/// An unfamiliar status counts as paid only if its paid orders outnumber its unpaid ones by more than this factor.
const MIN_PAID_TO_UNPAID_RATIO: usize = 20;

/// An unfamiliar status counts as paid only if it has this many orders with a paid payment, or half of all such orders.
const MIN_PAID_ORDER_COUNT: usize = 5;

/// Claims `status` and `paid`.
pub(crate) fn find(table: &Table, orders: &[SampledOrder<'_>]) -> Vec<Claim> {
    let paid_orders = orders.iter().filter(|order| order.paid.is_some());
    let basis = if paid_orders.clone().next().is_some() {
        Basis::Proven
    } else {
        Basis::Guess
    };
    let named = table.columns_named(names::STATUS, CatalogueColumn::may_be_status);
    let is_telling = |column: &&CatalogueColumn| {
        let counts = count_orders(column, orders);
        let paid = paid_statuses(&counts);
        // A status that every order has says nothing, unless it is the word for that.
        paid.iter().any(|word| names::is_plainly_paid(word))
            || (1..counts.len()).contains(&paid.len())
    };
    let status = named.iter().copied().find(is_telling);
    let status = status
        .or_else(|| following_column(table, orders))
        .or(named.first().copied());
    let mut claims =
        Vec::from_iter(status.map(|status| Claim::new("status", status.source(), basis)));
    let mark = paid_mark(table).filter(|mark| {
        let marked = paid_orders
            .clone()
            .filter(|order| row::is_marked(order.row, &mark.name));
        marked.count() * 2 >= paid_orders.clone().count()
    });
    let paid = status.map_or_default(|status| paid_statuses(&count_orders(status, orders)));
    if let Some(mark) = mark {
        claims.push(Claim::new(
            "paid",
            ColumnRoleSource::Where(mark_condition(mark)),
            basis,
        ));
    } else if !paid.is_empty() {
        claims.push(Claim::new("paid", ColumnRoleSource::Many(paid), basis));
    }
    claims
}

/// An order is completed when it has been delivered, so only a mark that says "paid" counts.
fn paid_mark(table: &Table) -> Option<&CatalogueColumn> {
    let mut marks = table
        .columns_named(names::PAID_MARK, CatalogueColumn::may_be_mark)
        .into_iter();
    marks.find(|mark| mark.name.to_lowercase().contains("paid"))
}

pub(crate) fn has_conventional_state(table: &Table) -> bool {
    table.status_column().is_some() || paid_mark(table).is_some()
}

/// Whether some of the orders have a status such as `awaiting_payment`.
pub(crate) fn has_unpaid_status(table: &Table, orders: &[SampledOrder<'_>]) -> bool {
    let counts = table
        .status_column()
        .map(|status| count_orders(status, orders));
    counts
        .unwrap_or_default()
        .keys()
        .any(|word| names::UNPAID_ORDER.has(word))
}

/// Returns the column whose values best tell the orders with a paid payment from the others.
pub(crate) fn following_column<'t>(
    table: &'t Table,
    orders: &[SampledOrder<'_>],
) -> Option<&'t CatalogueColumn> {
    let paid = orders.iter().filter(|order| order.paid.is_some()).count();
    let fewer = paid.min(orders.len() - paid);
    let mut following = Vec::new();
    for column in &table.columns {
        if !column.may_be_status() || table.is_foreign_key_column(column) {
            continue;
        }
        let is_named = names::STATUS.has(&column.name);
        let counts = count_orders(column, orders);
        let counted: usize = counts.values().map(|count| count.paid + count.unpaid).sum();
        let mixed: usize = counts
            .values()
            .map(|count| count.paid.min(count.unpaid))
            .sum();
        let is_enough = if is_named {
            fewer > 0
        } else {
            fewer > 1 && counts.len() * 3 <= counted
        };
        if is_enough && counted == orders.len() && counts.len() <= MAX_KINDS && mixed * 4 <= fewer {
            following.push(((!is_named, mixed), column));
        }
    }
    following
        .into_iter()
        .min_by_key(|(rank, _)| *rank)
        .map(|(_, column)| column)
}

/// How many orders with one status have a paid payment, and how many have none.
#[derive(Default)]
struct OrderCount {
    paid: usize,
    unpaid: usize,
}

fn count_orders(
    status: &CatalogueColumn,
    orders: &[SampledOrder<'_>],
) -> BTreeMap<String, OrderCount> {
    let declared = status.known_values().into_iter();
    let mut counts: BTreeMap<_, _> = declared.map(|word| (word, OrderCount::default())).collect();
    for order in orders {
        if let Some(word) = order.row.get(&status.name).and_then(row::text) {
            let count = counts.entry(word).or_default();
            count.paid += usize::from(order.paid.is_some());
            count.unpaid += usize::from(order.paid.is_none());
        }
    }
    counts
}

fn paid_statuses(counts: &BTreeMap<String, OrderCount>) -> Vec<String> {
    // A few stuck orders have paid payments too, and they may be the only ones with their status.
    let all_paid: usize = counts.values().map(|count| count.paid).sum();
    let least = MIN_PAID_ORDER_COUNT.min(all_paid.div_ceil(2)).max(2);
    let paid = counts
        .iter()
        .filter(|(word, count)| match conventional_state(word) {
            Some(MappedPaymentState::Succeeded) => count.paid >= count.unpaid,
            Some(MappedPaymentState::Refunded) => true,
            // An order has its first status before it is paid, even if most keep it until they are shipped.
            Some(MappedPaymentState::Created | MappedPaymentState::Failed) => false,
            _ if names::UNPAID_ORDER.has(word) => false,
            None if names::names_fulfilment(word) => count.paid >= count.unpaid,
            Some(MappedPaymentState::Open | MappedPaymentState::Unknown) | None => {
                count.paid >= least
                    && count.paid > count.unpaid.saturating_mul(MIN_PAID_TO_UNPAID_RATIO)
            }
        });
    paid.map(|(word, _)| word.clone()).collect()
}
