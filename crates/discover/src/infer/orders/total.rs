//! Finds what an order costs, by comparing its columns with the amounts that were paid.

use std::cmp::Reverse;

use mapping::ColumnRoleSource;
use vocabulary::{self as names, MappedPaymentState, state_implied_by_name};

use super::SampledOrder;
use crate::infer::basis::{Basis, Candidate, Claim};
use crate::infer::payments::offers::{self, Offer};
use crate::sample::catalogue::{CatalogueColumn, Table};
use crate::sample::row;

/// The number of paid orders that have to agree with a total before it is mapped.
const MIN_AGREEING_ORDERS: usize = 5;

/// One order in this many may differ from a mapped total, and always one, because `init` may run during an incident.
const ORDERS_PER_EXCEPTION: usize = 20;

/// How often a column of the orders equals what was paid for them.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct TotalFit {
    column: CatalogueColumn,
    unit: String,
    matches: usize,
    paid_orders: usize,
    examples: String,
}

/// Returns a fit for each number of the orders, the best first. `unit` is that of the payments' amounts.
pub(crate) fn compare(table: &Table, orders: &[&SampledOrder<'_>], unit: &str) -> Vec<TotalFit> {
    let paid = orders
        .iter()
        .filter_map(|order| Some((order.row, order.paid?)));
    let paid: Vec<_> = paid.filter(|(_, amount)| *amount > 0.0).collect();
    let mut fits = Vec::new();
    for column in table.number_columns() {
        let matches = |factor: f64| {
            let equal = paid.iter().filter(|(row, amount)| {
                let total = row.get(&column.name).and_then(serde_json::Value::as_f64);
                total.is_some_and(|total| (amount - total * factor).abs() < 0.001)
            });
            equal.count()
        };
        let mut best = (unit, matches(1.0));
        for other in [("major", matches(100.0)), ("minor", matches(0.01))] {
            if other.1 > best.1 {
                best = other;
            }
        }
        let totals = paid
            .iter()
            .filter_map(|(row, _)| row::column_text(row, &column.name));
        let amounts = paid.iter().map(|(_, amount)| amount.to_string());
        fits.push(TotalFit {
            column: column.clone(),
            unit: best.0.to_owned(),
            matches: best.1,
            paid_orders: paid.len(),
            examples: format!(
                "{}; paid were {}",
                offers::examples(totals),
                offers::examples(amounts)
            ),
        });
    }
    fits.sort_by_key(|fit| {
        let position = names::TOTAL.position(&fit.column.name);
        (Reverse(fit.matches), position.is_none(), position)
    });
    fits
}

/// Claims the total that equals the sum of the paid payments in nearly all paid orders. Of two that do, such as a
/// subtotal while shipping was free, only a conventional name is taken.
pub(crate) fn claims(fits: &[TotalFit], answered: Option<&str>) -> Vec<Claim> {
    if let Some(name) = answered {
        let own = fits
            .iter()
            .filter(|fit| fit.column.name == name && fit.matches > 0);
        return own.map(TotalFit::unit_claim).collect();
    }
    let proven: Vec<&TotalFit> = fits.iter().filter(|fit| fit.is_proven()).collect();
    match proven.as_slice() {
        [best, others @ ..] if others.is_empty() || names::TOTAL.has(&best.column.name) => {
            vec![
                Claim::new("total", best.column.source(), Basis::Proven),
                best.unit_claim(),
            ]
        }
        _ => Vec::new(),
    }
}

impl TotalFit {
    /// What has been paid so far equals the total of every paid order too, but is 0 while an order is unpaid.
    fn is_proven(&self) -> bool {
        self.matches >= MIN_AGREEING_ORDERS
            && self.paid_orders - self.matches <= self.paid_orders.div_ceil(ORDERS_PER_EXCEPTION)
            && state_implied_by_name(&self.column.name) != Some(MappedPaymentState::Succeeded)
    }

    fn unit_claim(&self) -> Claim {
        Claim::proven("amount_unit", ColumnRoleSource::One(self.unit.clone()))
    }

    pub fn offer(&self) -> Offer {
        let evidence = format!(
            "equals what was paid in {} of {} orders: {}",
            self.matches, self.paid_orders, self.examples
        );
        Offer::new(
            Candidate::new(&self.column.name, evidence),
            self.column.source(),
        )
    }
}
