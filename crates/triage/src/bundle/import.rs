//! Gives a bundle's case the facts that a live case has from the mapping and the database. After this, both are read in
//! the same way. Nothing that the file says is changed, so it can be exported again.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use crate::case::{LoggedApiRequest, Payment, SupportCase};
use payments::ids::{OrderId, ProviderKey, RecordId, Scope, Tenant};
use payments::record::{ProviderIdempotencyKeyOwner, RefundBooking};

/// Our key is near one end of a provider key, so only this many separators at each end are tried.
const MAX_SPLIT_POINTS: usize = 8;

pub(super) fn complete(case: &mut SupportCase) {
    case.key_owners = key_owners(case);
    add_orders_to_records(case);
    assume_books(case);
    if case.other_scope_payments.is_none() {
        split_orders_by_scope(case.payments.as_deref_mut().unwrap_or_default());
    }
}

/// A charge was made with the key of ours that its provider key contains.
fn key_owners(case: &SupportCase) -> Vec<ProviderIdempotencyKeyOwner> {
    let requests = case.requests.iter().flatten();
    let mut ids = case.idempotency_keys();
    ids.extend(requests.filter_map(LoggedApiRequest::record_id));
    let mut by_key: HashMap<&str, Vec<&RecordId>> = HashMap::new();
    for id in &ids {
        by_key.entry(id.key.as_str()).or_default().push(id);
    }
    let owner = |sent: &ProviderKey| {
        let pieces = pieces_of(sent.as_str());
        let mut known = pieces.iter().find_map(|piece| by_key.get(piece))?.clone();
        // A key that several scopes have needs its scope beside it.
        if known.len() > 1 {
            let words: Vec<_> = sent.as_str().split(':').chain(pieces).collect();
            known.retain(|id| words.contains(&id.scope.as_str()));
        }
        let [id] = known[..] else { return None };
        Some(ProviderIdempotencyKeyOwner {
            provider_key: sent.clone(),
            id: id.clone(),
            order: None,
        })
    };
    let charges = case.charges.iter().flatten();
    let sent = charges.filter_map(|charge| charge.observed.provider_key.as_ref());
    let sent: BTreeSet<_> = sent.collect();
    sent.into_iter().filter_map(owner).collect()
}

/// Returns the parts of a text that begin and end at a separator, the longest first.
fn pieces_of(text: &str) -> Vec<&str> {
    let separators = || text.match_indices(|sign: char| !sign.is_alphanumeric());
    let starts = separators().map(|(at, sign)| at.saturating_add(sign.len()));
    let mut pieces = Vec::new();
    for start in starts.take(MAX_SPLIT_POINTS).chain([0]) {
        let ends = separators().rev().take(MAX_SPLIT_POINTS).map(|(at, _)| at);
        let ends = ends.chain([text.len()]);
        pieces.extend(ends.filter_map(|end| text.get(start..end)));
    }
    // A key as short as `1` matches too easily, so it has to be all that follows the last colon.
    pieces.retain(|piece| piece.len() >= 3);
    pieces.extend(text.rsplit(':').next().filter(|last| !last.is_empty()));
    pieces.sort_by_key(|piece| std::cmp::Reverse(piece.len()));
    pieces
}

/// A record that no payment and no request places gets the order of its charge. Without a charge, it gets the bundle's
/// only order.
fn add_orders_to_records(case: &mut SupportCase) {
    let payments = case.payments.iter().flatten();
    let payments = payments.map(|row| (row.record_id(), &row.stored.order));
    let requests = case.requests.iter().flatten();
    let rows = payments.chain(requests.map(|row| (row.record_id(), &row.order)));
    let placed: Vec<_> = rows.filter(|(_, order)| order.is_some()).collect();
    let (keys, orders): (BTreeSet<_>, BTreeSet<&Option<OrderId>>) = placed.into_iter().unzip();
    let only_order = if orders.len() == 1 {
        orders.first().copied()
    } else {
        None
    };
    for record in case.records.iter_mut().flatten() {
        if record.order.is_some() || keys.contains(&record.record_id()) {
            continue;
        }
        let mut sent = case.key_owners.iter();
        let sent = sent.find(|owner| record.belongs_to_record(&owner.id));
        let own = case.charges.iter().flatten().filter(|charge| {
            let key = charge.observed.provider_key.as_ref();
            (record.provider_ref.as_ref()).is_some_and(|id| charge.has_id(id))
                || sent.is_some_and(|owner| key == Some(&owner.provider_key))
        });
        let of_charge = own.map(|charge| &charge.observed.order).max();
        record.order = of_charge.or(only_order).cloned().flatten();
    }
}

/// A shop whose bundle does not describe its books is taken to book only the refund of a whole purchase, by a status or
/// by importing a settlement report.
fn assume_books(case: &mut SupportCase) {
    let mut lines = case.settlements.iter().flatten();
    let mut charges = case.charges.iter().flatten();
    let needs_no_status = lines.any(|line| line.kind.as_deref() == Some("refund"))
        || charges.any(|charge| charge.observed.holds_money());
    let rows = (case.payments.iter_mut()).chain(&mut case.other_scope_payments);
    for row in rows.flatten().filter(|row| row.lacks_books) {
        row.stored.books.refund_booking = if needs_no_status {
            RefundBooking::None
        } else {
            RefundBooking::Whole
        };
    }
}

/// Makes a tenant of each scope that has an order id in common with another, unless they also share the customer.
fn split_orders_by_scope(payments: &mut [Payment]) {
    let mut by_order: BTreeMap<OrderId, Vec<&mut Payment>> = BTreeMap::new();
    for row in payments {
        if let Some(order) = row.stored.order.clone() {
            by_order.entry(order).or_default().push(row);
        }
    }
    for mut rows in by_order.into_values() {
        rows.retain(|row| row.scope.is_some() && row.stored.tenant.is_none());
        rows.sort_by_key(|row| row.scope.clone());
        // Each scope joins the first one in which it has a customer.
        let mut first_scopes: HashMap<String, Option<Scope>> = HashMap::new();
        let mut joined: HashMap<Option<Scope>, Option<Scope>> = HashMap::new();
        for row in &rows {
            let home = joined.entry(row.scope.clone()).or_insert(row.scope.clone());
            if let Some(customer) = row.customer.clone() {
                let first = first_scopes.entry(customer).or_insert(row.scope.clone());
                *home = first.clone().min(home.take());
            }
        }
        if joined.values().collect::<BTreeSet<_>>().len() < 2 {
            continue;
        }
        for row in rows {
            let home = joined.get(&row.scope).and_then(Option::as_ref);
            row.stored.tenant = home.map(|scope| Tenant::new(scope.as_str()));
        }
    }
}
