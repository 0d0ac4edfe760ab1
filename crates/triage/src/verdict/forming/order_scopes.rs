//! Decides whether one order id in several scopes stands for one order or for several.
//!
//! A scope is the namespace of an idempotency key, such as a tenant or a client. A row's home is the scope under which
//! it is grouped, so rows with the same order id and the same home are of one order.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use crate::case::{Payment, SupportCase};
use payments::ids::{OrderId, RecordId, Scope, Tenant};

/// Returns each order that a row names, with the scope of that row.
pub(super) fn named_orders<'a>(
    case: &'a SupportCase,
    payments: &[&'a Payment],
) -> Vec<(&'a str, Option<&'a Scope>)> {
    let mut all = Vec::new();
    for row in case.requests.iter().flatten() {
        all.push((row.order.as_ref().map(OrderId::as_str), &row.scope));
    }
    for row in case.records.iter().flatten() {
        all.push((row.order.as_ref().map(OrderId::as_str), &row.scope));
    }
    all.extend(payments.iter().map(|row| (row.order_name(), &row.scope)));
    all.into_iter()
        .filter_map(|(order, scope)| Some((order?, scope.as_ref())))
        .collect()
}

/// Whose an order is. Rows with one order id and one owner are of one order, whatever their scopes.
#[derive(PartialEq, Eq, Hash)]
enum Owner<'a> {
    Customer(&'a str),
    /// The tenant and the buyer according to `purchases.sql`, which reads an order across scopes.
    Stored(Option<&'a Tenant>, Option<u32>),
}

fn owners_of<'a>(case: &SupportCase, row: &'a Payment) -> Vec<Owner<'a>> {
    let mut all = Vec::from_iter(row.customer.as_deref().map(Owner::Customer));
    // Bundles of earlier releases were not read across scopes.
    if case.other_scope_payments.is_some() && !row.orderless && !row.lacks_books {
        let stored = &row.stored;
        all.push(Owner::Stored(stored.tenant.as_ref(), stored.books.buyer));
    }
    all
}

/// Maps a row's order id and scope to its home. A scope without an entry is its own home. A row without a scope gets
/// its order's only scope, and one customer's order is one order even if it was paid through several scopes.
pub(super) fn resolve_order_scopes<'a>(
    case: &'a SupportCase,
    payments: &[&'a Payment],
) -> HashMap<(&'a str, Option<&'a str>), Option<&'a str>> {
    let mut scopes: BTreeMap<&str, BTreeSet<Option<&str>>> = BTreeMap::new();
    for (order, scope) in named_orders(case, payments) {
        let known = scopes.entry(order).or_default();
        known.insert(scope.map(Scope::as_str));
    }
    let mut homes = HashMap::new();
    for (order, scopes) in scopes {
        // `None` sorts first, so this matches rows without a scope beside exactly one scope.
        if let [None, only] = Vec::from_iter(scopes).as_slice() {
            homes.insert((order, None), *only);
        }
    }
    let mut owned: HashMap<(&str, Owner<'a>), BTreeSet<&str>> = HashMap::new();
    for row in payments {
        let (Some(order), Some(scope)) = (row.order_name(), &row.scope) else {
            continue;
        };
        for owner in owners_of(case, row) {
            let known = owned.entry((order, owner)).or_default();
            known.insert(scope.as_str());
        }
    }
    // A scope's home is the smallest scope with which it shares an owner. Chains of owners are not followed.
    for ((order, _), scopes) in owned {
        let first = scopes.first().copied();
        for scope in scopes {
            homes
                .entry((order, Some(scope)))
                .and_modify(|home| *home = first.min(*home))
                .or_insert(first);
        }
    }
    // Where no link joins records and payments, the payments have `PAYMENT_SCOPE`, and a record takes their home.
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
