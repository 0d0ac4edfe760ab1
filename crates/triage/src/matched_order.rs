//! Groups the matches of a search by order, because a customer asks about an order and not about a payment row.

use std::cmp::Reverse;

use crate::candidates::{MAX_SEARCH_CANDIDATES, MatchDoubt, PaymentSearchMatch};

/// One row of the list of matches.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct MatchedOrder {
    /// The order's most certain match, and of those the newest.
    pub best: PaymentSearchMatch,
    pub doubt: Option<MatchDoubt>,
    /// The order's payments that matched, the oldest first.
    payments: Vec<PaymentSearchMatch>,
}

impl MatchedOrder {
    /// Returns one row for each order. The most certain comes first, and among equals the newest.
    pub fn group(matches: &[PaymentSearchMatch], asked: &str) -> Vec<Self> {
        let mut ranked: Vec<&PaymentSearchMatch> = matches.iter().collect();
        ranked.sort_by_key(|found| (found.doubt(asked), Reverse(found.at)));
        let mut orders: Vec<Self> = Vec::new();
        for found in ranked {
            match orders.iter_mut().find(|order| order.includes(found)) {
                Some(order) => order.add(found),
                None => orders.push(Self {
                    best: found.clone(),
                    doubt: found.doubt(asked),
                    payments: vec![found.clone()],
                }),
            }
        }
        orders
    }

    /// Returns the order that can be answered at once, because it is the only one and its match is exact.
    pub fn only_exact(orders: &[Self]) -> Option<&Self> {
        let [only] = orders else { return None };
        let is_whole = only.payments.len() < MAX_SEARCH_CANDIDATES;
        (only.doubt.is_none() && is_whole).then_some(only)
    }

    /// Whether a match belongs to this order. In another scope, the same order id is another client's order.
    pub fn includes(&self, found: &PaymentSearchMatch) -> bool {
        let own = &self.best;
        own.id == found.id
            || (own.id.scope == found.id.scope && own.order.is_some() && own.order == found.order)
    }

    fn add(&mut self, found: &PaymentSearchMatch) {
        let mut known = self.payments.iter();
        if known.any(|known| known.id == found.id && known.payment == found.payment) {
            return;
        }
        self.payments.push(found.clone());
        self.payments.sort_by_key(|payment| payment.at);
    }

    /// Returns the statuses of the matched payments in the shop's own words, such as `failed x2, paid`.
    pub fn status(&self) -> Option<String> {
        if self.best.is_charge_without_row() {
            return Some("no payment row".to_owned());
        }
        let statuses: Vec<&str> = (self.payments.iter())
            .filter_map(|payment| payment.names.status.as_deref())
            .collect();
        let runs = statuses.chunk_by(|status, next| status == next);
        let runs: Vec<String> = runs
            .filter_map(|run| match run {
                [] => None,
                [status] => Some((*status).to_owned()),
                [status, ..] => Some(format!("{status} x{}", run.len())),
            })
            .collect();
        (!runs.is_empty()).then(|| runs.join(", "))
    }
}
