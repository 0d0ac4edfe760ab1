//! Decides whether one order id in several scopes stands for one order or for several.

use crate::case::{Payment, SupportCase};
use payments::ids::{OrderId, RecordId, Scope, Tenant};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// An order as one row names it.
pub(super) struct NamedOrder<'a> {
    pub order: &'a str,
    pub scope: Option<&'a Scope>,
}

pub(super) fn named_orders<'a>(
    case: &'a SupportCase,
    payments: &[&'a Payment],
) -> Vec<NamedOrder<'a>> {
    let mut all = Vec::new();
    for request in case.requests.iter().flatten() {
        if let Some(order) = &request.order {
            all.push(NamedOrder {
                order: order.as_str(),
                scope: request.scope.as_ref(),
            });
        }
    }
    for record in case.records.iter().flatten() {
        if let Some(order) = &record.order {
            all.push(NamedOrder {
                order: order.as_str(),
                scope: record.scope.as_ref(),
            });
        }
    }
    for payment in payments {
        if let Some(order) = payment.order_name() {
            all.push(NamedOrder {
                order,
                scope: payment.scope.as_ref(),
            });
        }
    }
    all
}

/// Whose an order is according to `purchases.sql`, which reads it across scopes.
#[derive(PartialEq, Eq, Hash)]
struct StoredOwner<'a> {
    tenant: Option<&'a Tenant>,
    buyer: Option<u32>,
}

impl<'a> StoredOwner<'a> {
    fn of(case: &SupportCase, row: &'a Payment) -> Option<Self> {
        // Bundles of earlier releases were not read across scopes.
        if case.other_scope_payments.is_none() || row.orderless || row.lacks_books {
            return None;
        }
        Some(Self {
            tenant: row.stored.tenant.as_ref(),
            buyer: row.stored.books.buyer,
        })
    }
}

/// Returns the scope that each order belongs to. A row without a scope gets its order's only scope,
/// and one customer's order is one order even if it was paid through several scopes.
pub(super) fn resolve_order_scopes<'a>(
    case: &'a SupportCase,
    payments: &[&'a Payment],
) -> HashMap<(&'a str, Option<&'a str>), Option<&'a str>> {
    let mut scopes: BTreeMap<&str, BTreeSet<Option<&str>>> = BTreeMap::new();
    let mut customers: HashMap<(&str, &str), BTreeSet<&str>> = HashMap::new();
    let mut stored_orders: HashMap<(&str, StoredOwner<'a>), BTreeSet<&str>> = HashMap::new();
    for NamedOrder { order, scope } in named_orders(case, payments) {
        scopes
            .entry(order)
            .or_default()
            .insert(scope.map(Scope::as_str));
    }
    for row in payments {
        if let (Some(order), Some(customer), Some(scope)) =
            (row.order_name(), &row.customer, &row.scope)
        {
            customers
                .entry((order, customer.as_str()))
                .or_default()
                .insert(scope.as_str());
        }
        if let (Some(order), Some(owner), Some(scope)) =
            (row.order_name(), StoredOwner::of(case, row), &row.scope)
        {
            stored_orders
                .entry((order, owner))
                .or_default()
                .insert(scope.as_str());
        }
    }
    let mut homes = HashMap::new();
    for (order, scopes) in scopes {
        let known: Vec<&str> = scopes.iter().copied().flatten().collect();
        if let ([only], true) = (known.as_slice(), scopes.contains(&None)) {
            homes.insert((order, None), Some(*only));
        }
    }
    let of_customers = customers
        .into_iter()
        .map(|((order, _), scopes)| (order, scopes));
    let of_owners = stored_orders
        .into_iter()
        .map(|((order, _), scopes)| (order, scopes));
    for (order, scopes) in of_customers.chain(of_owners) {
        let first = scopes.first().copied();
        for scope in scopes {
            homes
                .entry((order, Some(scope)))
                .and_modify(|home| *home = first.min(*home))
                .or_insert(first);
        }
    }
    // Where no link joins records and payments, a record's order is that of the payments.
    for record in case.records.iter().flatten() {
        let Some(order) = record.order.as_ref().map(OrderId::as_str) else {
            continue;
        };
        if let Some(home) = homes.get(&(order, Some(RecordId::PAYMENT_SCOPE))).copied() {
            let scope = record.scope.as_ref().map(Scope::as_str);
            homes.entry((order, scope)).or_insert(home);
        }
    }
    homes
}
