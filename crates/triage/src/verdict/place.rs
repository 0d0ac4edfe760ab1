//! Assigns each row to an order and scope, and each charge to a key and payment.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::charge_state::MergedCharge;
use super::names::{Names, name};
use crate::case::{Case, PaymentRow, is_keyless};
use payments::ids::{Key, OrderId, RecordId, Scope};
use payments::payment::PaymentStatus;
use payments::spelling::{Spelling, same_order};

/// The identity of a purchase: its order, or a substitute if it has none.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum Place {
    /// An order, with its scope if that is known.
    Order(Option<String>, String),
    Key(String, String),
    /// A payment of ours that names neither order nor key.
    Payment(String),
    /// A charge that names nothing of ours.
    Charge(String),
}

impl Place {
    /// The name used in sentences.
    pub(super) fn name(&self) -> String {
        match self {
            Self::Order(_, order) => format!("order {order}"),
            Self::Key(_, key) => format!("key {key}"),
            Self::Payment(id) => format!("payment {id}"),
            Self::Charge(name) => format!("charge {name}"),
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Owner<'a> {
    /// The purchase of the charge; absent when the charge names nothing of ours.
    pub place: Option<Place>,
    /// Our idempotency key for the charge, if it is known.
    pub key: Option<RecordId>,
    pub payment: Option<&'a PaymentRow>,
    /// The payments of other purchases that also store its provider id.
    pub claimed_by: Vec<&'a PaymentRow>,
    pub warning: Option<&'static str>,
}

/// The strength of the link between a charge's ids and our rows.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Named {
    /// A payment or key of ours.
    Ours,
    /// An order id that we have, or that the provider reports in its order field.
    Order,
    /// A text that may be anything.
    Text,
}

/// The rows of a case, indexed by their ids.
#[derive(Default)]
pub(super) struct Index<'a> {
    by_ref: HashMap<&'a str, Vec<&'a PaymentRow>>,
    by_id: HashMap<&'a str, &'a PaymentRow>,
    by_key: HashMap<RecordId, &'a PaymentRow>,
    orders: HashMap<RecordId, &'a OrderId>,
    /// The scope that each order belongs to. One customer's order is one order even if it was paid
    /// through several scopes.
    homes: HashMap<(&'a str, Option<&'a str>), Option<&'a str>>,
    keys: HashMap<&'a str, BTreeSet<RecordId>>,
    places: HashMap<&'a str, BTreeSet<Place>>,
}

impl<'a> Index<'a> {
    /// Indexes a case. `payments` must have no duplicates.
    pub(super) fn new(case: &'a Case, names: &Names<'a>, payments: &[&'a PaymentRow]) -> Self {
        let mut index = Self {
            homes: homes(case, payments),
            ..Self::default()
        };
        for payment in payments {
            if let Some(of) = name(payment.provider_ref.as_ref()) {
                index
                    .by_ref
                    .entry(names.main(of))
                    .or_default()
                    .push(payment);
            }
            if let Some(id) = &payment.id {
                index.by_id.entry(id.as_str()).or_insert(payment);
            }
            index.add_key(payment.key.as_ref(), payment.record_id());
            if let Some(id) = payment.record_id() {
                if let Some(order) = &payment.order {
                    index.orders.entry(id.clone()).or_insert(order);
                }
                let known = index.by_key.entry(id).or_insert(payment);
                if known.provider_ref.is_some() && payment.provider_ref.is_none() {
                    *known = payment;
                }
            }
        }
        for request in case.requests.as_deref().unwrap_or_default() {
            index.add_key(request.key.as_ref(), request.record_id());
            if let (Some(id), Some(order)) = (request.record_id(), &request.order) {
                // If a key has several orders, choose the smallest id, so that row order does not
                // matter.
                let known = index.orders.entry(id.clone()).or_insert(order);
                if !index.by_key.contains_key(&id) && order < *known {
                    *known = order;
                }
            }
        }
        for record in case.records.as_deref().unwrap_or_default() {
            index.add_key(record.key.as_ref(), record.record_id());
        }
        index.learn_orders(case);
        let orders = case
            .requests
            .iter()
            .flatten()
            .map(|row| (row.order.as_ref(), row.scope.as_ref()));
        let orders = orders.chain(
            payments
                .iter()
                .map(|row| (row.order.as_ref(), row.scope.as_ref())),
        );
        for (order, scope) in orders {
            if let Some(order) = order {
                let at = index.order(order, scope);
                index.places.entry(order.as_str()).or_default().insert(at);
            }
        }
        for row in payments {
            if let Some(code) = &row.order_code {
                let at = index.payment(row);
                index.places.entry(code.as_str()).or_default().insert(at);
            }
        }
        index
    }

    fn add_key(&mut self, key: Option<&'a Key>, record: Option<RecordId>) {
        if let (Some(key), Some(record)) = (key, record) {
            self.keys.entry(key.as_str()).or_default().insert(record);
        }
    }

    /// Learns a key's order from its charges, if our database does not have it.
    fn learn_orders(&mut self, case: &'a Case) {
        let mut reported: BTreeMap<RecordId, &'a OrderId> = BTreeMap::new();
        for charge in case.charges.iter().flatten() {
            let order = charge
                .order
                .as_ref()
                .filter(|order| !order.as_str().is_empty());
            let sent = charge
                .provider_key
                .as_ref()
                .and_then(|sent| self.key_within(sent.as_str()));
            if let (Some(order), Some(id)) = (order, sent) {
                let known = reported.entry(id).or_insert(order);
                *known = order.min(*known);
            }
        }
        for (id, order) in reported {
            self.orders.entry(id).or_insert(order);
        }
    }

    pub(super) fn order(&self, order: &OrderId, scope: Option<&Scope>) -> Place {
        let scope = scope.map(Scope::as_str);
        let home = self
            .homes
            .get(&(order.as_str(), scope))
            .copied()
            .unwrap_or(scope);
        Place::Order(home.map(str::to_owned), order.to_string())
    }

    /// Returns the purchase of a key, which is its order if that is known.
    pub(super) fn key(&self, id: &RecordId) -> Place {
        match self.orders.get(id) {
            Some(order) => self.order(order, Some(&id.scope)),
            None => Place::Key(id.scope.to_string(), id.key.to_string()),
        }
    }

    pub(super) fn payment(&self, payment: &PaymentRow) -> Place {
        if let Some(order) = &payment.order {
            return self.order(order, payment.scope.as_ref());
        }
        let id = || {
            payment
                .id
                .as_ref()
                .map(ToString::to_string)
                .unwrap_or_default()
        };
        payment
            .record_id()
            .map_or_else(|| Place::Payment(id()), |id| self.key(&id))
    }

    /// Returns the owner of a charge. The ids on the charge take precedence over a payment that
    /// merely stores its provider id.
    pub(super) fn charge(&self, seen: &MergedCharge<'a>) -> Owner<'a> {
        let claims = self
            .by_ref
            .get(seen.name.as_str())
            .map_or(&[][..], Vec::as_slice);
        let (sure, named) = self.named(seen);
        // If several payments store the charge, prefer the one that it names, then one of the same
        // order, then one that is marked as paid.
        let fits = |payment: &&&PaymentRow| {
            let of_key = named.key.is_some() && payment.record_id() == named.key;
            let of_order = named.place.as_ref() == Some(&self.payment(payment));
            (
                of_key,
                of_order,
                payment.status == Some(PaymentStatus::Succeeded),
            )
        };
        let mut owner = match claims.iter().rev().max_by_key(fits).copied() {
            Some(claim)
                if sure == Named::Text || named.place.as_ref() == Some(&self.payment(claim)) =>
            {
                Owner {
                    place: Some(self.payment(claim)),
                    // A payment may store another payment's charge, so prefer the key on the charge
                    // itself.
                    key: named.key.or_else(|| claim.record_id()),
                    payment: Some(claim),
                    ..Owner::default()
                }
            }
            Some(_) | None => named,
        };
        let elsewhere = |payment: &&PaymentRow| Some(self.payment(payment)) != owner.place;
        owner.claimed_by = claims.iter().copied().filter(elsewhere).collect();
        owner
    }

    /// Returns the owner that the ids on a charge name, and the strength of that link.
    fn named(&self, seen: &MergedCharge<'a>) -> (Named, Owner<'a>) {
        // A payment that stores another charge does not record this one.
        let free = |payment: &&PaymentRow| payment.provider_ref.is_none();
        let reference = seen
            .charge
            .and_then(|charge| charge.reference.as_deref())
            .map(str::trim);
        let reference = reference.filter(|text| !text.is_empty());
        if let Some(payment) = reference
            .and_then(|reference| self.by_id.get(reference))
            .copied()
        {
            let (place, key) = (Some(self.payment(payment)), payment.record_id());
            return (
                Named::Ours,
                Owner {
                    place,
                    key,
                    payment: Some(payment).filter(free),
                    ..Owner::default()
                },
            );
        }
        if let Some(id) = sent(seen).and_then(|sent| self.key_within(sent)) {
            let (place, payment) = (
                Some(self.key(&id)),
                self.by_key.get(&id).copied().filter(free),
            );
            return (
                Named::Ours,
                Owner {
                    place,
                    key: Some(id),
                    payment,
                    ..Owner::default()
                },
            );
        }
        let on_charge = seen.charge.and_then(|charge| charge.order.as_ref());
        let on_line = seen.line.and_then(|line| line.order.as_ref());
        let text =
            |order: Option<&'a OrderId>| order.map(OrderId::as_str).filter(|id| !id.is_empty());
        // A report's order column may hold any text of the shop's. It does not outweigh a stored id.
        match (text(on_charge), text(on_line).or(reference)) {
            (Some(order), _) => self.named_order(order, Named::Order),
            (None, Some(other)) => self.named_order(other, Named::Text),
            (None, None) => (Named::Text, Owner::default()),
        }
    }

    /// Finds the order that a text on a charge names, in our spelling or a similar one.
    fn named_order(&self, text: &str, sure: Named) -> (Named, Owner<'a>) {
        let unknown = || Place::Order(None, text.to_owned());
        let only = |places: &BTreeSet<Place>| places.first().filter(|_| places.len() == 1).cloned();
        let at = |place| Owner {
            place: Some(place),
            ..Owner::default()
        };
        if let Some(places) = self.places.get(text) {
            return (Named::Order, at(only(places).unwrap_or_else(unknown)));
        }
        let mut similar = self
            .places
            .iter()
            .filter(|(known, _)| same_order(known, text) == Spelling::Similar);
        if let (Some((_, places)), None) = (similar.next(), similar.next())
            && let Some(place) = only(places)
        {
            let warning = Some("the provider spells the order id differently from our database");
            return (
                Named::Text,
                Owner {
                    warning,
                    ..at(place)
                },
            );
        }
        (sure, at(unknown()))
    }

    /// Returns the idempotency key that a provider key contains: `pay:{scope}:{key}`, the key
    /// itself, or any other text with it.
    pub(super) fn key_within(&self, sent: &str) -> Option<RecordId> {
        let whole = |part: &str| {
            let ids = self.keys.get(part)?;
            // A key that exists in two scopes is ambiguous, unless the provider key contains the
            // scope too.
            let mut reported = ids.iter().filter(|id| {
                ids.len() == 1 || pieces(sent).any(|(_, piece)| piece == id.scope.as_str())
            });
            match (reported.next(), reported.next()) {
                (Some(id), None) => Some(id.clone()),
                _ => None,
            }
        };
        let mut parts: Vec<(bool, &str)> = pieces(sent).collect();
        parts.sort_by_key(|(_, part)| std::cmp::Reverse(part.len()));
        // A key as short as `1` matches too easily, so it has to be at the end, after a colon.
        parts
            .into_iter()
            .filter(|(last, part)| *last || part.len() >= 3)
            .find_map(|(_, part)| whole(part))
    }
}

/// Whether a provider key contains an idempotency key of the case.
pub(crate) fn contains_case_key(case: &Case, sent: &str) -> bool {
    let payments: Vec<&PaymentRow> = case.payments.iter().flatten().collect();
    let index = Index::new(case, &Names::new(case), &payments);
    index.key_within(sent).is_some_and(|id| !is_keyless(&id))
}

/// Returns the provider key of a charge, if it is not empty.
fn sent<'a>(seen: &MergedCharge<'a>) -> Option<&'a str> {
    seen.charge?
        .provider_key
        .as_ref()
        .map(payments::ids::ProviderKey::as_str)
        .filter(|sent| !sent.is_empty())
}

/// The maximum number of cuts at each end of a provider key. Our key is always near an end.
const CUTS: usize = 8;

/// Returns each substring between two non-alphanumeric characters, and whether it is the whole text
/// or all that follows a colon.
fn pieces(text: &str) -> impl Iterator<Item = (bool, &str)> {
    let signs = || {
        text.char_indices()
            .filter(|(_, sign)| !sign.is_alphanumeric())
    };
    let starts: Vec<(usize, bool)> = [(0, true)]
        .into_iter()
        .chain(signs().map(|(at, sign)| (at.saturating_add(sign.len_utf8()), sign == ':')))
        .take(CUTS)
        .collect();
    let mut ends: Vec<usize> = signs().map(|(at, _)| at).chain([text.len()]).collect();
    let ends = ends.split_off(ends.len().saturating_sub(CUTS));
    starts.into_iter().flat_map(move |(start, colon)| {
        ends.clone().into_iter().filter_map(move |end| {
            let piece = text.get(start..end).filter(|piece| !piece.is_empty())?;
            Some((colon && end == text.len(), piece))
        })
    })
}

/// Returns the scope that each order belongs to. A row without a scope gets its order's only scope,
/// and one customer's order is one order even if it was paid through several scopes.
fn homes<'a>(
    case: &'a Case,
    payments: &[&'a PaymentRow],
) -> HashMap<(&'a str, Option<&'a str>), Option<&'a str>> {
    let mut scopes: BTreeMap<&str, BTreeSet<Option<&str>>> = BTreeMap::new();
    let mut customers: HashMap<(&str, &str), BTreeSet<&str>> = HashMap::new();
    let mut note = |order: Option<&'a OrderId>, scope: Option<&'a Scope>| {
        if let Some(order) = order {
            scopes
                .entry(order.as_str())
                .or_default()
                .insert(scope.map(Scope::as_str));
        }
    };
    for row in case.requests.as_deref().unwrap_or_default() {
        note(row.order.as_ref(), row.scope.as_ref());
    }
    for row in payments {
        note(row.order.as_ref(), row.scope.as_ref());
        if let (Some(order), Some(customer), Some(scope)) = (&row.order, &row.customer, &row.scope)
        {
            customers
                .entry((order.as_str(), customer.as_str()))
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
    for ((order, _), scopes) in customers {
        let first = scopes.first().copied();
        for scope in scopes {
            homes
                .entry((order, Some(scope)))
                .and_modify(|home| *home = first.min(*home))
                .or_insert(first);
        }
    }
    homes
}
